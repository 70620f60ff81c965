/**
 * Encodes an error thrown by a custom state machine, so that the client can attach it as the
 * `cause` of its own error.
 *
 * A stack trace contains file paths that are specific to one process, so it cannot be part of the
 * response, which is cached in the replicated session state. Causes are instead appended after the
 * response and its optional hint text (`response.ts`), one record per failed command:
 *
 *     | 0xff | position of the outcome | `ErrorRecord` in JSON, padded with spaces |
 *     | u8   | u32                     |                                           |
 *
 * Every record has the same length, so that the length of a file path cannot change the course of a
 * deterministic simulation.
 */
import { type ErrorRecord, packError, tryOrUndefined, unpackError } from '../base/errors.ts';

/** The first byte of a cause record. It cannot occur in the preceding hint text, which is UTF-8. */
export const causeMark = 0xff;
const causeBytes = 2_048;
const textStart = 5;
/** Matches the end of a stack trace, starting at balsa's own frames. */
const ownFrames = /\n +at \w*MachineHost\..*/s;

/** Encodes a cause record for the outcome at `position`. Never throws, whatever `thrown` is. */
export function encodeCause(position: number, thrown: unknown): Buffer {
  const bytes = Buffer.alloc(causeBytes, ' ');
  bytes[0] = causeMark;
  bytes.writeUInt32LE(position, 1);
  bytes.write(tryOrUndefined(() => textOf(packError(thrown))) ?? '', textStart);
  return bytes;
}

/** Decodes the cause for the outcome at `position`, if there is one. */
export function causeIn(causes: Buffer, position: number): Error | undefined {
  for (let at = 0; at + causeBytes <= causes.length; at += causeBytes) {
    if (causes.readUInt32LE(at + 1) !== position) continue;
    const text = causes.toString('utf8', at + textStart, at + causeBytes);
    return tryOrUndefined(() => unpackError(JSON.parse(text)));
  }
  return undefined;
}

/**
 * Returns the error as JSON, truncated to fit a record. A thrown value without a stack is omitted,
 * because it adds nothing to the message in the response.
 */
function textOf(record: ErrorRecord): string {
  if (record.stack === undefined) return '';
  for (let chars = causeBytes; chars > 0; chars = Math.floor(0.75 * chars)) {
    const text = JSON.stringify(shortened(record, chars));
    if (textStart + Buffer.byteLength(text) <= causeBytes) return text;
  }
  return '';
}

/**
 * Truncates an error to about `chars` characters. A stack begins with the message, so the message
 * is shortened further to leave space for the frames.
 */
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
