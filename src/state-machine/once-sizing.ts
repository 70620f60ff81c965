/**
 * Sizing advice for idempotency records, shared by the process warning and the full-store error. An
 * idempotency record is a key in which the store keeps the result of a write that used the `once`
 * option, so that a retry is not applied again.
 */
import { keyMemoryBytes, keyOverheadOf } from './capacity.ts';
import type { OnceUsage } from './keys/once-usage.ts';

/** The memory overhead of `count` records. Every record is a key with a TTL. */
export function recordOverheadOf(keyBytes: number, count: number): number {
  return keyOverheadOf(keyBytes, { size: count, leased: { size: count } });
}

/** Returns the sizing formula, with the average size of the stored records, and the remedy. */
export function onceSizingAdvice(records: Pick<OnceUsage, 'count' | 'byteLength'>): string {
  const recordBytes = Math.round(records.byteLength / records.count);
  return (
    'The space for idempotency records is calls per second × TTL in seconds × bytes per record ' +
    `(currently about ${recordBytes}, plus ${recordOverheadOf(keyMemoryBytes, 1)} if 'storeBytesMax' is derived ` +
    'from a tight memory limit). The default TTL is one day. Set a shorter one with ' +
    "once: { key, ttlMs }, or raise 'storeBytesMax' or the process's memory limit. Each record " +
    'also counts toward the limit on keys, which cannot be raised.'
  );
}
