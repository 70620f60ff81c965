/**
 * What a custom machine has thrown, on its way to the caller. A stack has the paths of one process,
 * so it is no part of an answer, which sessions keep. The causes follow the answer and its note:
 *
 *     | 0xff | position of the outcome | `ErrorRecord` in JSON, padded with spaces |
 *     | u8   | u32                     |                                           |
 *
 * All have the same length, so that no path changes the course of a simulation.
 */
import { type ErrorRecord, orNothing, packError, unpackError } from '../base/errors.js';

/** No note has this byte, because a note is UTF-8. */
export const causeMark = 0xff;
const causeBytes = 2_048;
const textStart = 5;
/** Where the frames of balsa begin. */
const ownFrames = /\n +at \w*MachineHost\..*/s;

/** Never throws, whatever was thrown. */
export function encodeCause(position: number, thrown: unknown): Buffer {
  const bytes = Buffer.alloc(causeBytes, ' ');
  bytes[0] = causeMark;
  bytes.writeUInt32LE(position, 1);
  bytes.write(orNothing(() => textOf(packError(thrown))) ?? '', textStart);
  return bytes;
}

/** The cause of the outcome at a position, if there is one. */
export function causeIn(causes: Buffer, position: number): Error | undefined {
  for (let at = 0; at + causeBytes <= causes.length; at += causeBytes) {
    if (causes.readUInt32LE(at + 1) !== position) continue;
    const text = causes.toString('utf8', at + textStart, at + causeBytes);
    return orNothing(() => unpackError(JSON.parse(text)));
  }
  return undefined;
}

/** A thrown value without a stack has no more to say than the message of the answer. */
function textOf(record: ErrorRecord): string {
  if (record.stack === undefined) return '';
  for (let chars = causeBytes; chars > 0; chars = Math.floor(0.75 * chars)) {
    const text = JSON.stringify(shortened(record, chars));
    if (textStart + Buffer.byteLength(text) <= causeBytes) return text;
  }
  return '';
}

/** A stack begins with the message, which must leave room for the frames. */
function shortened({ name, message, code, stack, cause }: ErrorRecord, chars: number): ErrorRecord {
  const short = message.slice(0, chars / 4);
  const own = stack?.replace(message, () => short).replace(ownFrames, '');
  return {
    name,
    message: short,
    ...(code && { code }),
    ...(own && { stack: own.slice(0, chars) }),
    ...(cause && { cause: shortened(cause, chars / 2) }),
  };
}
