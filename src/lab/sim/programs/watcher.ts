/**
 * A self-checking watch for the simulator's workloads. A `Watcher` continuously reads the changes
 * under a key prefix, and reopens its watch where it left off if its thread restarts.
 *
 * It reports a violation if revisions arrive out of order, if a key's version skips a number, or if
 * an acknowledged write is never delivered.
 */
import type { Change, RevisionChanges } from '../../../api/store.ts';
import { isRaftError, type RaftError } from '../../../base/errors.ts';
import type { SimClient } from '../client.ts';
import { markOf, type Program } from './program.ts';

/** An acknowledged write. `mark` is the unique number in its value. */
export interface Acknowledged {
  readonly key: string;
  readonly mark: number;
  readonly revision: number;
}

export interface WatcherOptions {
  readonly prefix: string;
  /** The longest pause after each revision, to simulate a slow consumer. Default: no pause. */
  readonly pauseMs?: number;
  readonly onChanges?: (changes: RevisionChanges) => void;
}

const everyChange = 'a watch tells every change';

export class Watcher {
  readonly #program: Program;
  readonly #options: WatcherOptions;
  readonly #thread: SimClient;
  readonly #stopping = new AbortController();
  readonly #reading: Promise<void>;
  /** The `revision key mark` of every set that the watch has delivered. */
  readonly #delivered = new Set<string>();
  readonly #versions = new Map<string, number>();
  /** The last revision delivered. An empty store has revision 1. */
  #position = 1;
  /** Whether the watch could not continue because its revision had been compacted. */
  #isLost = false;

  constructor(program: Program, options: WatcherOptions) {
    this.#program = program;
    this.#options = options;
    this.#thread = program.anyThread();
    this.#reading = this.#read().catch((error: unknown) => {
      program.report(everyChange, `The watch of ${options.prefix} failed: ${error}`);
    });
  }

  /**
   * Waits for the watch to catch up, checks that it delivered all of `writes` that are in its
   * range, and closes it.
   */
  async finish(writes: readonly Acknowledged[] = []): Promise<void> {
    const { prefix } = this.#options;
    const own = writes.filter(({ key }) => key.startsWith(prefix));
    const last = own.reduce((newest, { revision }) => Math.max(newest, revision), 0);
    const program = this.#program;
    for (let before = 0; before < this.#position;) {
      before = this.#position;
      await program.until(() => this.#isLost || this.#position >= last || this.#position > before);
    }
    const missed = own.find(({ revision, key, mark }) => {
      const isDue = !this.#isLost || revision <= this.#position;
      return isDue && !this.#delivered.has(`${revision} ${key} ${mark}`);
    });
    if (missed !== undefined) {
      const where = `The watch of ${prefix} reached revision ${this.#position}`;
      program.report(
        everyChange,
        `${where}, but missed the change to ${missed.key} at revision ${missed.revision}.`,
      );
    }
    this.#stopping.abort();
    await this.#reading;
  }

  async #read(): Promise<void> {
    const { signal } = this.#stopping;
    const { prefix, pauseMs = 0 } = this.#options;
    const program = this.#program;
    for (let isFirst = true; !signal.aborted && !this.#isLost; isFirst = false) {
      const since = this.#position;
      try {
        for await (const changes of this.#thread.store.watch({ prefix }, { since, signal })) {
          this.#checkRevision(changes);
          if (pauseMs > 0) await program.sleep(this.#thread, pauseMs * program.prng.next());
        }
      } catch (error) {
        if (signal.aborted) return;
        if (isRaftError(error, 'RAFT_STOPPED')) await program.sleep(this.#thread, 20);
        else if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
        else {
          this.#isLost = true;
          // Only the first watch is checked. After a restart, compaction is legitimate, because
          // nothing kept the history from being discarded while the thread was gone.
          if (isFirst) checkCompaction(program, `the watch of ${prefix}`, this.#position, error);
        }
      }
    }
  }

  #checkRevision(update: RevisionChanges): void {
    const { revision, changes } = update;
    if (revision <= this.#position) {
      this.#program.report(
        everyChange,
        `A watch delivered revision ${revision} out of order, after revision ${this.#position}.`,
      );
    }
    this.#position = revision;
    for (const change of changes) this.#checkChange(change);
    this.#options.onChanges?.(update);
  }

  /**
   * Checks that a key's versions are consecutive. This also detects a missed write that was never
   * acknowledged.
   */
  #checkChange(change: Change): void {
    const { key, revision } = change;
    const before = this.#versions.get(key) ?? 0;
    const version = change.type === 'set' ? change.version : 0;
    this.#versions.set(key, version);
    if (change.type === 'set') this.#delivered.add(`${revision} ${key} ${markOf(change.value)}`);
    const isNext = change.type === 'set' ? version === before + 1 : before > 0;
    if (isNext && key.startsWith(this.#options.prefix)) return;
    const text =
      `At revision ${revision}, a watch unexpectedly delivered ` +
      `version ${version} of ${key} after version ${before}.`;
    this.#program.report(everyChange, text);
  }
}

/**
 * Checks whether a `RAFT_COMPACTED` error for an active reader at `revision` is legitimate.
 *
 * The nodes retain history for active readers, and no run writes enough to exceed that allowance.
 * The only valid cause is a node that restored a snapshot, which contains just the most recent
 * changes.
 */
export function checkCompaction(
  program: Program,
  reader: string,
  revision: number,
  error: RaftError,
): void {
  const { world } = program;
  if (revision < world.invariants.restoredFrom) world.countCoverage('reader behind a snapshot');
  else
    program.report(
      'a reader that keeps reading holds its history',
      `The store compacted history that ${reader} still needed: ${error}`,
    );
}
