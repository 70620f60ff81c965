/**
 * Combines a transaction's buffered writes. A commit may contain only one operation per key, so
 * `mergeWrites` merges each new write with the earlier write to that key. `valueAfter` computes the
 * value that the transaction's own reads see.
 */
import { exactSum, exactSumOf } from '../../protocol/number.ts';
import { finiteTtl } from '../call-options.ts';
import { type Codec, codecs } from '../codec.ts';
import { keyText } from '../key-range.ts';
import type { KeySpan, StoreOperation } from '../operation.ts';
import { noTtlToKeep, notANumber } from '../store-errors.ts';

type OperationOf<Kind> = Extract<StoreOperation, { readonly kind: Kind }>;

/**
 * A buffered write. A `set` with `keepTtl` that follows an increment also has `ttlMs`, which the key
 * gets if the increment creates it. No engine supports that form, so `withResolvedTtl` removes it
 * before the commit.
 */
export type Write = OperationOf<'set' | 'delete' | 'increment'>;

/** What a run has written so far. */
export interface Writes {
  readonly byKey: ReadonlyMap<string, Write>;
  /** The deleted ranges. A key in `byKey` that is in one of them was written later. */
  readonly deletedSpans: readonly KeySpan[];
}

export function keyOfWrite(write: Write): Uint8Array {
  return write.kind === 'delete' ? write.span.start : write.key;
}

/**
 * Returns one write with the same effect as `earlier` followed by `write`. Throws
 * `RAFT_NOT_A_NUMBER`.
 */
export function mergeWrites(earlier: Write | undefined, write: Write, codec: Codec): Write {
  if (earlier === undefined || write.kind === 'delete') return write;
  if (write.kind === 'set') {
    if (!write.keepTtl) return write;
    if (earlier.kind === 'set') return { ...earlier, value: write.value };
    if (earlier.kind === 'delete') throw noTtlToKeep(keyText(write.key));
    return { ...write, ttlMs: earlier.ttlMs ?? Infinity };
  }
  if (earlier.kind === 'increment')
    return { ...earlier, by: accepted(exactSum(earlier.by, write.by), write) };
  if (earlier.kind === 'set') return { ...earlier, value: added(earlier.value, write, codec) };
  const { key, ttlMs } = write;
  return { kind: 'set', key, value: added(undefined, write, codec), ttlMs, leaseId: undefined };
}

/** Returns the form in which a `set` with `keepTtl` is committed. */
export function withResolvedTtl(write: OperationOf<'set'>, { exists }: { exists: boolean }): Write {
  if (exists) return { ...write, ttlMs: undefined };
  return { ...write, ttlMs: finiteTtl(write.ttlMs), keepTtl: false };
}

/**
 * Returns the encoded value of a key after applying `write` to `stored`. Throws
 * `RAFT_NOT_A_NUMBER`.
 */
export function valueAfter(
  write: Write | undefined,
  stored: Uint8Array | undefined,
  codec: Codec,
): Uint8Array | undefined {
  if (write === undefined) return stored;
  if (write.kind === 'increment') return added(stored, write, codec);
  return write.kind === 'set' ? write.value : undefined;
}

function added(
  value: Uint8Array | undefined,
  increment: OperationOf<'increment'>,
  codec: Codec,
): Uint8Array {
  const total = accepted(exactSumOf(value, increment.by), increment);
  // The other codecs store numbers as text.
  return codec === codecs.balsa ? codec.encode(total) : Buffer.from(`${total}`);
}

function accepted(total: number | undefined, { key }: OperationOf<'increment'>): number {
  if (total === undefined) throw notANumber(keyText(key));
  return total;
}
