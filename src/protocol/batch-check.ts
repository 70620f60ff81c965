/**
 * Validates the structure of a command batch received from a client (see `command.ts` for the
 * layout). The leader does this before appending the batch to its log, because a malformed batch
 * would halt every replica at that index permanently.
 *
 * The check accepts exactly the bytes that a `BatchReader` can read to the end. It is faster than
 * reading them, because it inspects only each command's header, stores no fields and never throws.
 */
import {
  type BatchStamp,
  batchAlignment,
  batchField,
  batchHeaderBytes,
  commandFlag,
  op,
  roundUp,
} from './command.ts';

const { isSafeInteger } = Number;

const commandHeaderBytes = 8;
const longHeaderBytes = 12;

/**
 * `copying` means that the batch contains `op.expire` or `op.move`. These commands copy existing
 * values, so the batch may store far more bytes than it contains.
 */
export type BatchKind = 'malformed' | 'usual' | 'copying';

/** Whether the bytes of `view` from `start` to `end` are exactly one well-formed batch. */
export function isOneBatch(view: DataView, start: number, end: number): boolean {
  return kindOfBatch(view, start, end) !== 'malformed';
}

export function kindOfBatch(view: DataView, start: number, end: number): BatchKind {
  const byteLength = end - start;
  if (byteLength < batchHeaderBytes || byteLength % batchAlignment !== 0) return 'malformed';
  if (view.getUint32(start + batchField.byteLength, true) !== byteLength) return 'malformed';
  const count = view.getUint32(start + batchField.count, true);
  const serials = {
    clientId: view.getFloat64(start + batchField.clientId, true),
    firstSerial: view.getFloat64(start + batchField.firstSerial, true),
    lowestSerial: view.getFloat64(start + batchField.lowestSerial, true),
    count,
  };
  if (problemOfSerials(serials) !== undefined) return 'malformed';
  return kindOfCommands(view, start + batchHeaderBytes, end, count);
}

/**
 * Returns what is wrong with the serial numbers in a batch's header, or `undefined` if they are
 * valid. A batch without a session (client id 0) needs none.
 *
 * An uninitialized field may be NaN, which makes every comparison false. The serial numbers are
 * therefore validated before anything is compared with them.
 */
export function problemOfSerials(
  header: BatchStamp & { readonly count: number },
): string | undefined {
  const { clientId, firstSerial, lowestSerial, count } = header;
  if (clientId === 0) return undefined;
  if (!isSafeInteger(clientId) || clientId < 0) return `the client id ${clientId} is invalid`;
  if (!isSafeInteger(firstSerial) || firstSerial < 1 || !isSafeInteger(firstSerial + count)) {
    return `the first serial number ${firstSerial} is invalid for a command count of ${count}`;
  }
  if (!isSafeInteger(lowestSerial) || lowestSerial < 0) {
    return `the lowest serial number ${lowestSerial} is invalid`;
  }
  return undefined;
}

function kindOfCommands(view: DataView, start: number, end: number, count: number): BatchKind {
  let kind: BatchKind = 'usual';
  let at = start;
  for (let left = count; left > 0; left--) {
    if (at + commandHeaderBytes > end) return 'malformed';
    // The low byte is the opcode, the next holds the flags, and the upper half is the key length.
    const head = view.getUint32(at, true);
    let length = commandHeaderBytes + (head >>> 16) + view.getUint32(at + 4, true);
    if (((head >>> 8) & commandFlag.hasArguments) !== 0) {
      if (at + longHeaderBytes > end) return 'malformed';
      length += longHeaderBytes - commandHeaderBytes + view.getUint32(at + 8, true);
    }
    // Compare before rounding, because `roundUp` would turn a length of 2^31 or more negative.
    if (at + length > end) return 'malformed';
    if ((head & 0xff) === op.expire || (head & 0xff) === op.move) kind = 'copying';
    at += roundUp(length, 4);
  }
  return kind;
}
