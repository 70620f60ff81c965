/** The public name of the keys that `protocol/once-keys.ts` describes. */
import { onceStart } from '../protocol/once-keys.js';
import { keyText } from './key-range.js';

/**
 * The range of the idempotency records (`once`), which other ranges leave out.
 * `store.count(onceRange)` counts them, and `store.delete(onceRange)` frees their space, even in a
 * full store. After that, a retry of an earlier write is applied again.
 */
export const onceRange: { readonly prefix: string } = Object.freeze({ prefix: keyText(onceStart) });
