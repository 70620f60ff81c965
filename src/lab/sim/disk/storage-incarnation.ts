/**
 * What one incarnation of a node has written and not synced: what the node believes is kept apart
 * from what a crash would leave.
 *
 *     replica ──change──> the storage of this incarnation          (what the node believes)
 *                  └────> writes not synced ──sync──> mirror (what is durable)
 */
import { isRaftError } from '../../../base/errors.js';
import type { Entry } from '../../../raft/index.js';
import type {
  Snapshot,
  SnapshotName,
  SnapshotSink,
  Storage,
  StoredLog,
} from '../../../storage/index.js';

/** Sees what a node does with its storage. */
export interface StorageWatch {
  /** Entries are about to be written. */
  append(entries: readonly Entry[], log: StoredLog): void;
  /** A new incarnation has opened what an earlier one left. */
  recovered(log: StoredLog): void;
  /** A rare event happened that some runs should have. */
  reached(what: string): void;
}

/** What changes when something becomes durable. */
export interface Mirror extends Pick<Storage, 'saveHardState' | 'append' | 'trim'> {
  saveSnapshot(snapshot: Snapshot): unknown;
}

/** A change that is durable once it was done to the mirror. */
export type Write = (mirror: Mirror) => unknown;

export interface IncarnationOptions {
  /** The storage that the node uses. Its changes are noted from now on. */
  readonly live: Storage;
  /** Does a change to what is durable. */
  readonly persist: (write: Write) => void;
  readonly watch: StorageWatch;
  /** False if what is written is durable at once; `persist` is not called then. */
  readonly isDelayed: boolean;
  /** Splits an append into parts that become durable whole. They are copies. */
  readonly pieces: (entries: readonly Entry[]) => readonly (readonly Entry[])[];
  /** Calls `done` once everything is durable; `isClean`: nothing was written since. */
  readonly sync: (isClean: boolean, done: () => void) => void;
  readonly ended: () => void;
}

export class StorageIncarnation {
  readonly #options: IncarnationOptions;
  /** Oldest first; the first one is number `#synced` of this incarnation. */
  #writes: Write[] = [];
  #synced = 0;
  #isEnded = false;

  constructor(options: IncarnationOptions) {
    const { live, watch, isDelayed, pieces } = options;
    this.#options = options;
    const saveHardState = live.saveHardState.bind(live);
    const append = live.append.bind(live);
    const trim = live.trim.bind(live);
    const beginSnapshot = live.beginSnapshot.bind(live);
    live.saveHardState = (hardState) =>
      this.#change([(mirror) => mirror.saveHardState(hardState)], () => saveHardState(hardState));
    live.append = (entries) => {
      watch.append(entries, live.log);
      const writes = isDelayed ? pieces(entries) : [];
      return this.#change(
        writes.map((piece) => (mirror) => mirror.append(piece)),
        () => append(entries),
      );
    };
    live.trim = (index) => {
      const { firstIndex } = live.log;
      this.#change([(mirror) => mirror.trim(index)], () => trim(index));
      if (live.log.firstIndex > firstIndex) watch.reached('log trimmed');
    };
    live.beginSnapshot = (name) => this.#gather(name, beginSnapshot(name));
    live.sync = (done) => this.#sync(done);
  }

  /** Writes that are not durable. */
  get pending(): number {
    return this.#writes.length;
  }

  /** Notes a snapshot that comes piece by piece as one write, once it is whole. */
  #gather({ index, term }: SnapshotName, sink: SnapshotSink): SnapshotSink {
    const { live, watch, isDelayed } = this.#options;
    const isCompleting = live.snapshots.partial !== undefined && live.log.snapshotIndex === index;
    const gathered: Uint8Array[] = [];
    return {
      get isAbandoned(): boolean {
        return sink.isAbandoned;
      },
      write: (bytes) => {
        if (isDelayed) gathered.push(Uint8Array.from(bytes));
        return sink.write(bytes);
      },
      finish: () => {
        const continues = live.log.termAt(index) === term;
        const bytes = Buffer.concat(gathered);
        const result = this.#change([(mirror) => mirror.saveSnapshot({ index, term, bytes })], () =>
          sink.finish(),
        );
        if (result === 'ok') watch.reached(continues ? 'snapshot taken' : 'snapshot installed');
        if (result === 'ok' && isCompleting) watch.reached('partial snapshot made whole');
        return result;
      },
      abandon: () => sink.abandon(),
    };
  }

  #sync(done: () => void): void {
    const through = this.#synced + this.#writes.length;
    this.#options.sync(this.#writes.length === 0, () => {
      if (this.#isEnded) return;
      this.#write(through);
      done();
    });
  }

  /** Ends the incarnation. The first `kept` of the writes that were not synced survive. */
  end(kept: number): void {
    if (this.#isEnded) return;
    this.#write(this.#synced + kept);
    this.#isEnded = true;
    this.#writes = [];
    this.#options.ended();
  }

  /** Ends the incarnation, and returns what was not synced. */
  abort(): readonly Write[] {
    const writes = this.#writes;
    this.end(0);
    return writes;
  }

  /**
   * Makes a change that will be durable later. If it fails half way, it may have been stored. If it
   * is refused, it was not.
   */
  #change<T>(writes: readonly Write[], act: () => T): T {
    if (!this.#options.isDelayed) return act();
    const before = this.#writes.length;
    this.#writes.push(...writes);
    try {
      const result = act();
      if (result === 'full') this.#writes.length = before;
      return result;
    } catch (error) {
      if (!isRaftError(error, 'RAFT_STORAGE_FAILED')) this.#writes.length = before;
      throw error;
    }
  }

  #write(through: number): void {
    const count = through - this.#synced;
    // A later sync may have been quicker.
    if (count <= 0) return;
    for (const write of this.#writes.splice(0, count)) this.#options.persist(write);
    this.#synced = through;
  }
}
