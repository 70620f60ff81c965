/**
 * The interface between a transaction and the _engine_ that stores its data, which is balsa's own
 * cluster or etcd. `RunEngine` is what one run (attempt) of the transaction's callback needs from
 * the engine. The functions read one key through it, as an `Observation`: the key's value and the
 * interval of revisions over which that value is known to be valid.
 */

import type { RaftError } from '../../base/errors.ts';
import { optionError } from '../../base/options/options.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { CheckedCall } from '../call-options.ts';
import type { EngineLimits } from '../engine-limits.ts';
import { keyBytes, spanOfKey } from '../key-range.ts';
import type { MethodOptions } from '../method-options.ts';
import type { RawEntry } from '../operation.ts';
import { type Holder, oneEntry, type ReadPage } from '../pages.ts';
import type { ReadBudget } from '../read-budget.ts';
import type { Key, StoreInfo } from '../store.ts';
import type { WriteLimits } from '../write-limits.ts';
import { type KeyLocker, type Observation, observationOf } from './key-locks.ts';

/** What a run (one attempt of a transaction's callback) needs from its store. */
export interface RunEngine extends Pick<Holder, 'hold'>, WriteLimits {
  readonly info: StoreInfo;
  readonly bounds: EngineLimits;
  readonly readBudget?: ReadBudget;
  readonly keyBytesMax: number;
  readonly options: MethodOptions;
  readonly readPage: ReadPage;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Reads a key synchronously, if the engine can. Revision 0 means the latest. */
  readonly observe: (key: Key, revision: number, call: CheckedCall) => Observation | undefined;
}

/** The extra field that a transaction's reads pass to the engine along with their options. */
export interface InTransaction {
  /**
   * When the transaction was called. A read at a past revision rejects with `RAFT_COMPACTED` if it
   * finds a key that had expired by then. The next run gets a revision without that key.
   */
  readonly beganMs?: number;
}

/** What all runs of a transaction share. */
export interface RunOwner extends Required<InTransaction> {
  readonly engine: RunEngine;
  readonly call: CheckedCall;
  readonly locker: KeyLocker;
}

/** What a run inherits from the previous run. */
export interface RunHints {
  /** The current state of each checked key, from the response to the failed commit. */
  readonly observations: ReadonlyMap<string, Observation>;
  /** The lowest revision that the run may read at. Anything observed only before it is stale. */
  readonly from: number;
  /** Whether to trust only the store, and ignore the observations of other transactions. */
  readonly trustsOnlyStore: boolean;
}

/** Reads the latest state of a key, outside any run. */
export async function observeLatest(
  engine: RunEngine,
  key: string,
  call: CheckedCall,
): Promise<Observation> {
  return (
    engine.observe(key, 0, call) ??
    (await fetchKey(engine.readPage, keyBytes(key, engine), 0, call))
  );
}

/** Reads a key with a linearizable request. Revision 0 means the latest. */
export async function fetchKey(
  readPage: ReadPage,
  key: Uint8Array,
  revision: number,
  call: CheckedCall,
): Promise<Observation> {
  const query = { ...oneEntry(spanOfKey(key), revision), isRaw: true };
  const page = await readPage(query, { ...call, consistency: 'linearizable' });
  const entry = page.entries[0] as RawEntry | undefined;
  return observationOf(entry?.value, entry?.revision ?? 0, revision || page.revision);
}

export function tooMany(
  what: 'reads' | 'writes',
  count: string,
  limits: { readonly operationsMax: number; readonly countReason?: string | undefined },
): RaftError {
  return optionError(
    what,
    `The transaction ${what} ${count}, but this store allows at most ${limits.operationsMax} per ` +
      `transaction${limits.countReason ?? ''}. Split it into smaller transactions.`,
  );
}
