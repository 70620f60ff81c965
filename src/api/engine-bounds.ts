/** The internal bounds of the methods of a store, on every engine. Tests make them tiny. */

export interface EngineBounds {
  /** Entries of one page. An engine may return fewer. */
  readonly pageEntriesMax: number;
  /** Keys that `getMany` asks for at the same time, unless the engine has its own. */
  readonly parallelReadsMax: number;
  /** In a larger burst each task would take so long that it is repeated, and leases would end. */
  readonly runningMax: number;
  /** Keys of which a client remembers how it has fared (`contention.ts`). */
  readonly contendedKeysMax: number;
  /** How far behind the first keys of a move their reads end (`writes/head-reader.ts`). */
  readonly windowKeys: number;
  /** Many keys may have come into a window, so it is not used for ever. */
  readonly windowReads: number;
  /** Prefixes that have a window. */
  readonly windowsMax: number;
}

export const engineBounds: EngineBounds = {
  pageEntriesMax: 1_000,
  parallelReadsMax: 256,
  runningMax: 512,
  contendedKeysMax: 1_024,
  windowKeys: 1_000,
  windowReads: 1_000,
  windowsMax: 256,
};
