/**
 * Exports the key range in which a store keeps its idempotency records, so that applications can
 * count or delete them. A record holds the result of a write made with the `once` option.
 * `protocol/once-keys.ts` defines the keys.
 */
import { onceStart } from '../protocol/once-keys.ts';
import { keyText } from './key-range.ts';

/**
 * The key range in which the store keeps its idempotency records. A record holds the result of a
 * write that was made with the `once` option, so that a retry is not applied twice. The records are
 * visible only through this range.
 *
 * `store.count(onceRange)` counts the records, and `store.delete(onceRange)` frees their space,
 * even in a full store. If you retry a write after its record is deleted, it is applied again.
 */
export const onceRange: { readonly prefix: string } = Object.freeze({ prefix: keyText(onceStart) });
