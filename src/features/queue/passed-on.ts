/**
 * Re-exports `PassedOn`, an alias of `any` that the job queue's public types use in hidden
 * overloads.
 *
 * A method whose `options` parameter was added in a later release has three signatures, so that
 * code written for the earlier release still compiles:
 *
 *     retry(id: never, options?: PassedOn)            for wrappers; no call matches it
 *     retry(id: string, options?: JobChangeOptions)   for ordinary calls
 *     retry(id: string)                               for `ids.map(queue.retry, queue)`
 *
 * TypeScript types the arguments of a wrapper such as `(...args) => queue.retry(...args)` as the
 * union of all signatures. A missing parameter counts as `unknown` in that union, which the wrapper
 * could not forward. The `any` of the first signature absorbs the `unknown`.
 */
export type { PassedOn } from '../../base/options/callback-options.js';
