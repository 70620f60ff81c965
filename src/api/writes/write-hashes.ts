/**
 * Hashes the arguments of a call that has an idempotency key, to tell a retry from a different call
 * that reuses the key. Stored records contain these hashes, so their inputs must never change.
 *
 * Most calls are retried with the same arguments. The retry of an atomic write is different: the
 * caller reads its keys again, so the checked revisions and the computed values may have changed.
 * An atomic write therefore has three hashes in one field, `parts`:
 *
 *     | outline: the written keys, their operations and amounts | checks | everything |
 *
 * A retry always has the same outline. If it has the same checks, it has read the same data, and
 * must have the same values too.
 */
import { withoutBufferMarks } from '../../protocol/encoding/tags.ts';
import { argumentsHashOf, type OnceRecord } from '../../protocol/once-record.ts';
import { type Codec, codecs } from '../codec.ts';
import type { StoreOperation } from '../operation.ts';
import type { Write } from './write.ts';

export type ArgumentHashes = Pick<OnceRecord, 'print' | 'parts'>;

/** A write, and the codec that has encoded its values. */
export type EncodedWrite = Write & { readonly codec: Codec };

/** Where the first two hashes in `parts` end. The third takes the rest of the 16 bytes. */
const [outlineEnd, checksEnd] = [6, 10];
const noValue = new Uint8Array(0);

export function hashesOfCommand(command: Uint8Array): ArgumentHashes {
  return { print: argumentsHashOf([withoutBufferMarks(command)]) };
}

export function hashesOfWrite(write: EncodedWrite): ArgumentHashes {
  if (write.method !== 'atomic') return { print: argumentsHashOf(argumentsOf(write)) };
  const hashOf = (operations: readonly StoreOperation[]): Uint8Array =>
    argumentsHashOf(argumentsOf({ ...write, operations }));
  const sorted = inKeyOrder(write.operations);
  const outline = sorted
    .filter(({ kind }) => kind !== 'check')
    .map((one) => (one.kind === 'set' ? { ...one, value: noValue } : one));
  const parts = hashOf(sorted);
  parts.set(hashOf(outline).subarray(0, outlineEnd));
  const checks = hashOf(sorted.filter(({ kind }) => kind === 'check'));
  parts.set(checks.subarray(outlineEnd, checksEnd), outlineEnd);
  return { parts };
}

/**
 * Whether a call with the hashes `own` can be a retry of the call `first` to the same method.
 * Records from before data format 8 lack the hashes for `submit` and atomic writes, and so match
 * any such call.
 */
export function mayBeRetry(first: ArgumentHashes, own: ArgumentHashes): boolean {
  if (first.print && own.print) return Buffer.compare(first.print, own.print) === 0;
  const { parts } = first;
  if (!parts || !own.parts) return true;
  // The length of the common prefix says which of the three hashes is the first to differ.
  const differsAt = own.parts.findIndex((byte, at) => byte !== parts[at]);
  return differsAt < 0 || (differsAt >= outlineEnd && differsAt < checksEnd);
}

/** Sorts by key, so that a hash does not depend on the order in which operations were added. */
export function inKeyOrder(operations: readonly StoreOperation[]): StoreOperation[] {
  return operations.toSorted((a, b) => Buffer.compare(keyOf(a), keyOf(b)));
}

function keyOf(operation: StoreOperation): Uint8Array {
  if ('key' in operation) return operation.key;
  return 'span' in operation ? operation.span.start : noValue;
}

/**
 * Returns the parts of a write that are hashed to compare calls. The numbers 1 to 6 tag the kinds
 * of operation. TTLs and leases are omitted, because a restarted application has a different lease
 * and less time left.
 */
export function argumentsOf({
  operations,
  codec,
}: EncodedWrite): (Uint8Array | number | undefined)[] {
  // A Buffer and a Uint8Array with the same bytes are the same argument.
  const unmarked = (value: Uint8Array): Uint8Array =>
    codec === codecs.balsa ? withoutBufferMarks(value) : value;
  const parts: (Uint8Array | number | undefined)[] = [];
  for (const one of operations) {
    if (one.kind === 'check') parts.push(1, one.key, one.revision);
    else if (one.kind === 'set') parts.push(2, one.key, unmarked(one.value));
    else if (one.kind === 'increment') parts.push(3, one.key, one.by);
    else if (one.kind === 'delete') parts.push(4, one.span.start, one.span.end);
    else if (one.kind === 'present') parts.push(5, one.key);
    else if (one.kind === 'move') parts.push(6, one.from, one.to, one.limit);
    else if (one.kind === 'expire') parts.push(one.key);
  }
  const [first] = operations;
  if (first?.kind === 'value') parts.push(first.expected && unmarked(first.expected));
  return parts;
}
