/**
 * Reads the input files that a user passes to a CLI command. FIFOs, sockets and devices are
 * rejected, because opening a FIFO or reading from a device could block forever.
 */
import { readFile, stat } from 'node:fs/promises';
import { decodeText } from '../lab/text/line-reader.ts';

/**
 * Paths of descriptors that this process already has open. These are always allowed, because the
 * user redirected them deliberately.
 */
const ownDescriptor = /^\/dev\/(?:stdin|fd\/\d+)$/;

/**
 * Reads a whole text file and normalizes its line endings to `\n`. Rejects with a `TextError` if
 * the file cannot be decoded, with the file system's error, or as `rejectSpecialFile` does.
 */
export async function readInput(path: string): Promise<string> {
  await rejectSpecialFile(path);
  return decodeText(await readFile(path));
}

/**
 * Like `readInput`, for a file that balsa wrote itself and that may be truncated in the middle of a
 * character. The only modification expected is a conversion to CRLF line endings, as git may do.
 */
export async function readGeneratedFile(path: string): Promise<string> {
  await rejectSpecialFile(path);
  return (await readFile(path, 'utf8')).replaceAll('\r\n', '\n');
}

/** Rejects with an error whose code is `EINVAL` for a FIFO, a socket or a device. */
export async function rejectSpecialFile(path: string): Promise<void> {
  if (ownDescriptor.test(path)) return;
  const found = await stat(path);
  if (found.isFile() || found.isDirectory()) return;
  throw Object.assign(new Error(`EINVAL: not a regular file, open '${path}'`), { code: 'EINVAL' });
}
