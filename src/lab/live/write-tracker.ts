/**
 * Finds the log entry of a write that was made in the dashboard's console, so that the page can
 * highlight it among all other writes.
 *
 * The dashboard polls the last few entries of each log, but those cannot identify the write. Its
 * entry may contain other commands too, and a busy cluster appends more entries between two polls
 * than a poll returns. So while the write is pending, and once more afterwards, `WriteTracker` asks
 * the leaders which entry has the write's client id and serial number.
 */
import { isRaftError } from '../../base/errors.ts';
import { sleep, systemClock } from '../../base/time/clock.ts';
import { type BatchId, watchSerial } from '../../client/batches/serial-watch.ts';
import type { EntryId, WriteEvent } from '../recording/recording.ts';
import type { LiveStore, ObservedCluster } from './live-cluster.ts';

const pollEveryMs = 100;
/** A leader that does not respond in this time, perhaps because it is paused, is asked again. */
const reportTimeoutMs = 1_000;

/**
 * The methods that write, each with the position of its options among the arguments after the key.
 */
const writeMethods: ReadonlyMap<unknown, number> = new Map([
  ['set', 1],
  ['delete', 0],
  ['increment', 1],
]);

export class WriteTracker implements Disposable {
  readonly #cluster: ObservedCluster;
  readonly #record: (event: WriteEvent) => void;
  /** Ends the search for the previous write, because only the latest one is shown. */
  #ending = new AbortController();

  constructor(cluster: ObservedCluster, record: (event: WriteEvent) => void) {
    this.#cluster = cluster;
    this.#record = record;
  }

  /** Returns a view of the store that records the progress of the writes made through it. */
  tracking<Store extends LiveStore>(store: Store): Store {
    return new Proxy(store, {
      get: (_, name) => {
        const member: unknown = Reflect.get(store, name);
        if (typeof member !== 'function') return member;
        const at = writeMethods.get(name);
        if (at === undefined) return member.bind(store);
        return (key: string, ...rest: unknown[]) =>
          this.#follow(`${String(name)} ${key}`, (signal) =>
            member.call(store, key, ...rest.slice(0, at), { ...(rest[at] as object), signal }),
          );
      },
    });
  }

  [Symbol.dispose](): void {
    this.#ending.abort();
  }

  /**
   * Makes a write by calling `write`, which must pass the signal to the store, and records its
   * progress. Settles as the write does.
   */
  #follow<Result>(text: string, write: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    this.#ending.abort();
    this.#ending = new AbortController();
    const commitIndexes = this.#cluster.status().nodes.map(({ commitIndex }) => commitIndex);
    const search: Search = {
      afterIndex: Math.max(0, ...commitIndexes),
      batch: undefined,
      signal: this.#ending.signal,
    };
    const writing = write(
      watchSerial((batch) => {
        search.batch = batch;
      }),
    );
    const outcome = writing.then((): WriteEvent['outcome'] => 'ok', outcomeOf);
    void this.#track(text, search, outcome);
    return writing;
  }

  async #track(
    text: string,
    search: Search,
    ending: Promise<WriteEvent['outcome']>,
  ): Promise<void> {
    const { signal } = search;
    let event: WriteEvent = { kind: 'write', text, entry: null, outcome: null };
    let latestOutcome: WriteEvent['outcome'] = null;
    void ending.then((outcome) => {
      latestOutcome = outcome;
    });
    this.#record(event);
    while (event.outcome === null && !signal.aborted) {
      const outcome = latestOutcome;
      const entry: EntryId | null = (await this.#findEntry(search)) ?? event.entry;
      if (signal.aborted) return;
      // The entry changes if the client resends the write to a new leader.
      const hasMoved = entry?.index !== event.entry?.index || entry?.term !== event.entry?.term;
      if (hasMoved || outcome !== null) {
        event = { ...event, entry, outcome };
        this.#record(event);
      }
      await sleep(systemClock, pollEveryMs, { signal, until: ending });
    }
  }

  /**
   * Asks every node that believes it leads, because a stale leader accepts writes too. The leader
   * with the highest term takes precedence.
   */
  async #findEntry({ batch, afterIndex, signal }: Search): Promise<EntryId | undefined> {
    if (batch === undefined) return undefined;
    const leaders = this.#cluster
      .status()
      .nodes.filter(({ role, state }) => role === 'leader' && state === 'running')
      .sort((one, other) => other.currentTerm - one.currentTerm);
    const call = ['write', { ...batch, afterIndex }] as const;
    const limit = { timeoutMs: reportTimeoutMs, signal };
    const reports = await Promise.all(
      // A write works without its highlight, so a node that cannot report is skipped.
      leaders.map(({ id }) => this.#cluster.reports.report(id, call, limit).catch(() => undefined)),
    );
    return reports.find((report) => report?.entry)?.entry;
  }
}

interface Search {
  /** An index that was committed before the write began. The write's entry comes after it. */
  readonly afterIndex: number;
  /** The batch that carries the write, once the client has numbered it. */
  batch: BatchId | undefined;
  readonly signal: AbortSignal;
}

function outcomeOf(error: unknown): WriteEvent['outcome'] {
  return isRaftError(error) && error.details.outcome === 'unknown' ? 'info' : 'fail';
}
