/**
 * A function whose last parameter came with a later release has three signatures:
 *
 *     retry(id: never, options?: PassedOn)            for wrappers; no call matches it
 *     retry(id: string, options?: JobChangeOptions)
 *     retry(id: string)                               for `ids.map(queue.retry, queue)`
 *
 * The compiler gives a wrapper such as `(...words) => queue.retry(...words)` the union of all
 * signatures. A missing parameter counts as `unknown` there, which the wrapper could not pass on.
 */
export type { PassedOn } from '../../base/options/callback-options.js';
