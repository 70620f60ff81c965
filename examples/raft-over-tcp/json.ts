/** The format of the sockets and of the log file: one JSON value a line, with bytes in base64. */
import type { Socket } from 'node:net';

/** The largest message is an append of 1 MiB (`appendBytesMax`), which grows in base64. */
const lineLengthMax = 4 * 1024 * 1024;

export function encode(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, field) {
    const original = this[name];
    return original instanceof Uint8Array ? Buffer.from(original).toString('base64') : field;
  });
}

export function decode(line: string): unknown {
  return JSON.parse(line, (name, field) => {
    const isBytes = (name === 'payload' || name === 'bytes') && typeof field === 'string';
    return isBytes ? Buffer.from(field, 'base64') : field;
  });
}

/** What arrives on a socket. A line that is too long or is no JSON ends the connection. */
export async function* receive(socket: Socket): AsyncGenerator<unknown> {
  let rest = '';
  try {
    for await (const chunk of socket.setEncoding('utf8')) {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) yield decode(line);
      if (rest.length > lineLengthMax) return;
    }
  } catch {
    // To the reader, bad input and a broken connection both mean that nothing more arrives.
  }
}
