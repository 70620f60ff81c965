/**
 * Tracks the newest revision that any store in this thread has seen of an etcd cluster.
 *
 * `watch()` returns before etcd has received the request, so a watch that let etcd choose its start
 * could miss a write made just after the call. A watch without an explicit start revision therefore
 * begins right after this newest revision. It receives every change that any client starts later,
 * and no write that a store in this thread has already awaited.
 *
 * Restoring etcd from a backup rewinds its revisions, so the revision belongs to a timeline
 * (`EtcdTimeline`). When `restore-check.ts` detects a restore, the timeline is replaced, and the
 * watches and lock waiters of the old one fail.
 */
import { RaftError } from '../base/errors.ts';
import { WatchStarts } from './watches/watch-starts.ts';

/**
 * One continuous history of an etcd cluster. A restore from a backup ends it and starts a new one.
 */
export class EtcdTimeline {
  revision = 0;
  /** The cluster id, or '0' until a member has reported it. */
  clusterId = '0';
  /** The newest revision that was seen in any earlier timeline. */
  readonly lostRevision: number;
  /** Aborted when a restore ends this timeline. */
  readonly end: AbortController = new AbortController();
  readonly starts: WatchStarts = new WatchStarts();

  constructor(lostRevision: number) {
    this.lostRevision = lostRevision;
  }

  recordRevision(revision: number): void {
    if (revision > this.revision) this.revision = revision;
  }
}

/** Holds the current timeline of one etcd cluster. Shared between stores and reference-counted. */
export class NewestRevision implements Disposable {
  readonly #all: Map<string, NewestRevision>;
  readonly #name: string;
  #users = 0;
  #timeline = new EtcdTimeline(0);

  private constructor(name: string, all: Map<string, NewestRevision>) {
    this.#all = all;
    this.#name = name;
  }

  /**
   * Returns the instance for these addresses. All callers that pass the same addresses share it
   * until the last of them disposes of it.
   */
  static of(addresses: readonly string[], all: Map<string, NewestRevision>): NewestRevision {
    const name = addresses.toSorted().join();
    const newest = all.getOrInsertComputed(name, () => new NewestRevision(name, all));
    newest.#users += 1;
    return newest;
  }

  get timeline(): EtcdTimeline {
    return this.#timeline;
  }

  /** Records that etcd no longer has the timeline `lost`, and is at `revision` of a new one. */
  replaceTimeline(lost: EtcdTimeline, revision: number): void {
    if (lost !== this.#timeline) return;
    this.#timeline = new EtcdTimeline(Math.max(lost.revision, lost.lostRevision));
    this.#timeline.recordRevision(revision);
    lost.end.abort(restoredError(revision));
  }

  /**
   * Releases one reference. The last release discards the state, because the next etcd at these
   * addresses may be a new cluster whose revisions start from 1.
   */
  [Symbol.dispose](): void {
    this.#users -= 1;
    if (this.#users === 0) this.#all.delete(this.#name);
  }
}

/** Creates the error for a watch whose history was lost. `revision` is etcd's current revision. */
export function restoredError(revision: number): RaftError {
  const message =
    'etcd has lost revisions that this client had already seen, because it was restored from a ' +
    `backup or replaced. Read the range again, and continue from revision ${revision}.`;
  const details = { outcome: 'rejected', revision, isRestored: true } as const;
  return new RaftError('RAFT_COMPACTED', message, { details });
}
