/**
 * Tracks the unsynced writes of one _incarnation_ of a simulated node (from a start until the next
 * crash), so that the simulator can tell what the node has written from what would survive a crash.
 *
 * `StorageIncarnation` patches the write methods of the node's storage. Each write takes effect
 * there immediately, and is also queued. When a sync completes, the queued writes are applied to a
 * _mirror_, which represents the durable state.
 *
 *     replica ──write──> this incarnation's storage           (what the node sees)
 *                  └───> unsynced writes ──sync──> mirror     (what is durable)
 */
import { isRaftError } from '../../../base/errors.ts';
import type { Entry } from '../../../raft/index.ts';
import type {
  Snapshot,
  SnapshotName,
  SnapshotSink,
  Storage,
  StoredLog,
} from '../../../storage/index.ts';

/** Callbacks through which the invariant checks observe a node's storage. */
export interface StorageObserver {
  /** Called before entries are appended to `log`. */
  append(entries: readonly Entry[], log: StoredLog): void;
  /** Called when a starting node has opened the log that its previous incarnation left. */
  recovered(log: StoredLog): void;
  /** Counts a rare event, so that tests can verify that some runs cover it. */
  countCoverage(what: string): void;
}

/** A model of the durable state. Writes are applied to it when they become durable. */
export interface Mirror extends Pick<Storage, 'saveHardState' | 'append' | 'trim'> {
  saveSnapshot(snapshot: Snapshot): unknown;
}

/** A queued write. Applying it to the mirror makes it durable. */
export type Write = (mirror: Mirror) => unknown;

export interface IncarnationOptions {
  /** The storage that the node uses. Its write methods are patched to track all further writes. */
  readonly live: Storage;
  /** Applies a write to the durable state. */
  readonly persist: (write: Write) => void;
  readonly watch: StorageObserver;
  /** False if writes are durable immediately, in which case `persist` is never called. */
  readonly isDelayed: boolean;
  /** Splits an append into parts that each become durable atomically. The parts must be copies. */
  readonly pieces: (entries: readonly Entry[]) => readonly (readonly Entry[])[];
  /**
   * Performs a sync, and calls `done` once everything is durable. `isClean` is true if there are no
   * unsynced writes.
   */
  readonly sync: (isClean: boolean, done: () => void) => void;
  /** Called when the incarnation has ended. */
  readonly ended: () => void;
}

export class StorageIncarnation {
  readonly #options: IncarnationOptions;
  /**
   * The unsynced writes, oldest first. They follow the first `#synced` writes of this incarnation.
   */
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
      if (live.log.firstIndex > firstIndex) watch.countCoverage('log trimmed');
    };
    live.beginSnapshot = (name) => this.#gather(name, beginSnapshot(name));
    live.sync = (done) => this.#sync(done);
  }

  /** The number of writes that are not durable yet. */
  get pending(): number {
    return this.#writes.length;
  }

  /**
   * Wraps a snapshot sink so that a snapshot written in pieces is queued as one write when
   * complete.
   */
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
        if (result === 'ok')
          watch.countCoverage(continues ? 'snapshot taken' : 'snapshot installed');
        if (result === 'ok' && isCompleting) watch.countCoverage('partial snapshot made whole');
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

  /**
   * Ends the incarnation. The first `kept` unsynced writes become durable, and the rest are lost.
   */
  end(kept: number): void {
    if (this.#isEnded) return;
    this.#write(this.#synced + kept);
    this.#isEnded = true;
    this.#writes = [];
    this.#options.ended();
  }

  /** Ends the incarnation without persisting anything, and returns the unsynced writes. */
  abort(): readonly Write[] {
    const writes = this.#writes;
    this.end(0);
    return writes;
  }

  /**
   * Performs a write on the node's storage, and queues it to become durable later. A write that
   * fails with an I/O error stays queued, because it may have been stored. A rejected write was not
   * stored and is removed from the queue.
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
    // A later sync may have completed first.
    if (count <= 0) return;
    for (const write of this.#writes.splice(0, count)) this.#options.persist(write);
    this.#synced = through;
  }
}
