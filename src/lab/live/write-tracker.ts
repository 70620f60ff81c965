/**
 * Finds the log entry of a write that was made in the dashboard's console, so that the page can
 * highlight it among all other writes.
 *
 * The recorded log tails cannot identify the entry: it may contain other commands too, and a busy
 * cluster appends more entries between two polls than a tail holds. So while the write is pending,
 * and once more afterwards, `WriteTracker` asks the leaders for their newest entry with the write's
 * key. If another client writes the same key at the same time, its entry may be found instead.
 */
import { isRaftError } from '../../base/errors.js';
import { sleep, systemClock } from '../../base/time/clock.js';
import type { EntryId, WriteEvent } from '../recording/recording.js';
import type { LiveStore, ObservedCluster } from './live-cluster.js';

const pollEveryMs = 100;
/** A leader that does not respond in this time, perhaps because it is paused, is asked again. */
const reportTimeoutMs = 1_000;

const writeMethods: ReadonlySet<unknown> = new Set(['set', 'delete', 'increment']);

interface ConsoleWrite {
  readonly command: string;
  readonly key: string;
}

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
        if (!writeMethods.has(name)) return member.bind(store);
        return (key: string, ...rest: unknown[]) =>
          this.#follow({ command: String(name), key }, () => member.call(store, key, ...rest));
      },
    });
  }

  [Symbol.dispose](): void {
    this.#ending.abort();
  }

  /** Makes a write by calling `write`, and records its progress. Settles as the write does. */
  #follow<Result>(what: ConsoleWrite, write: () => Promise<Result>): Promise<Result> {
    this.#ending.abort();
    this.#ending = new AbortController();
    const logEnds = this.#cluster
      .status()
      .nodes.map((node): EntryId => ({ index: node.lastLogIndex, term: node.lastLogTerm }));
    const writing = write();
    const outcome = writing.then((): WriteEvent['outcome'] => 'ok', outcomeOf);
    void this.#track(what, { logEnds, outcome, signal: this.#ending.signal });
    return writing;
  }

  async #track({ command, key }: ConsoleWrite, search: Search): Promise<void> {
    const { logEnds, signal } = search;
    let event: WriteEvent = {
      kind: 'write',
      text: `${command} ${key}`,
      entry: null,
      outcome: null,
    };
    let latestOutcome: WriteEvent['outcome'] = null;
    void search.outcome.then((outcome) => {
      latestOutcome = outcome;
    });
    this.#record(event);
    while (event.outcome === null) {
      if (signal.aborted) return;
      const outcome = latestOutcome;
      const found = await this.#newestEntry(key, signal);
      if (signal.aborted) return;
      // A new leader appends the write again if the client retries it.
      const isNew =
        found !== undefined &&
        logEnds.every((end) => compare(found, end) > 0) &&
        found.term > (event.entry?.term ?? 0);
      if (isNew || outcome !== null) {
        event = { ...event, entry: isNew ? found : event.entry, outcome };
        this.#record(event);
      }
      await Promise.race([search.outcome, sleep(systemClock, pollEveryMs, { signal })]);
    }
  }

  /** Asks every node that believes it leads, because a stale leader accepts writes too. */
  async #newestEntry(key: string, signal: AbortSignal): Promise<EntryId | undefined> {
    const { nodes } = this.#cluster.status();
    const leaders = nodes.filter(({ role, state }) => role === 'leader' && state === 'running');
    const query = { key: Buffer.from(key).toString('latin1') };
    const limit = { timeoutMs: reportTimeoutMs, signal };
    const reports = await Promise.all(
      // A write works without its highlight, so a node that cannot report is skipped.
      leaders.map(({ id }) =>
        this.#cluster.reports.report(id, ['write', query], limit).catch(() => undefined),
      ),
    );
    return reports
      .flatMap((report) => report?.entry ?? [])
      .sort(compare)
      .at(-1);
  }
}

interface Search {
  /** The last entry of each node before the write. The write's entry is newer than all of them. */
  readonly logEnds: readonly EntryId[];
  readonly outcome: Promise<WriteEvent['outcome']>;
  readonly signal: AbortSignal;
}

/** Orders entries as §5.4.1 orders logs: by term, and then by index. */
function compare(one: EntryId, other: EntryId): number {
  return one.term - other.term || one.index - other.index;
}

function outcomeOf(error: unknown): WriteEvent['outcome'] {
  return isRaftError(error) && error.details.outcome === 'unknown' ? 'info' : 'fail';
}
