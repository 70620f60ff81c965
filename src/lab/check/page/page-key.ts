/** What the page of a history (`web/history/`) is given: JSON, with times in µs from the first. */

/** A row, not an object with names: a page may hold hundreds of thousands of them. */
export type PageOperation = readonly [
  client: string,
  invoked: number,
  /** `null`: never completed. */
  done: number | null,
  outcome: 'ok' | 'fail' | 'info',
  label: string,
  line: number,
  error: string | null,
  /** The value of the key once the operation has taken effect; `null`: as it was. */
  left: string | null,
];

export type PageBand = readonly [name: string, begun: number, until: number | null];
export type PageReign = readonly [
  leader: string,
  term: number,
  begun: number,
  until: number | null,
];

/** One key, or the whole store. Operations are named by their index in the list. */
export interface PageKey {
  readonly history: string;
  /** `null`: the whole store. */
  readonly key: string | null;
  readonly verdict: 'linearizable' | 'illegal' | 'unknown';
  readonly exhausted: string | null;
  readonly operations: readonly PageOperation[];
  readonly linearization: readonly number[];
  readonly stuck: readonly number[];
  /** Why the first of these has no place. */
  readonly reason: string | null;
  readonly bands: readonly PageBand[];
  readonly reigns: readonly PageReign[];
}
