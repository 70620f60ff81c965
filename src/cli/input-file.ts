/** Reads files that a user names. Opening a FIFO, or reading from a device, could last for ever. */
import { readFile, stat } from 'node:fs/promises';
import { decodeText } from '../lab/text/line-reader.js';

/** What this process has open already: whoever redirects it means it. */
const ownDescriptor = /^\/dev\/(?:stdin|fd\/\d+)$/;

/**
 * All of a file, as text whose lines end in `\n`. Rejects with a `TextError`, with the error of the
 * system, or as `refuseEndless` does.
 */
export async function readInput(path: string): Promise<string> {
  await refuseEndless(path);
  return decodeText(await readFile(path));
}

/**
 * The same for a file that balsa has written, and that may end in the middle of a character. Only
 * its line ends may have changed, as git does that.
 */
export async function readWritten(path: string): Promise<string> {
  await refuseEndless(path);
  return (await readFile(path, 'utf8')).replaceAll('\r\n', '\n');
}

/** Rejects with an error whose code is `EINVAL` for a FIFO, a socket or a device. */
export async function refuseEndless(path: string): Promise<void> {
  if (ownDescriptor.test(path)) return;
  const found = await stat(path);
  if (found.isFile() || found.isDirectory()) return;
  throw Object.assign(new Error(`EINVAL: no regular file, open '${path}'`), { code: 'EINVAL' });
}
