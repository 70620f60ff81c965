/**
 * The newest revision of an etcd that anybody in this thread has seen.
 *
 * A new watch starts after it. So it has every change that begins later, whoever makes it, and none
 * that another store of this thread has waited for.
 */
import { RaftError } from '../base/errors.js';
import { WatchStarts } from './watches/watch-starts.js';

/** One history of an etcd. A restore from a backup ends it, and begins another. */
export class EtcdTimeline {
  revision = 0;
  /** '0' until a member has named it. */
  clusterId = '0';
  /** The newest revision that was seen of the histories before. */
  readonly lostRevision: number;
  readonly end: AbortController = new AbortController();
  readonly starts: WatchStarts = new WatchStarts();

  constructor(lostRevision: number) {
    this.lostRevision = lostRevision;
  }

  see(revision: number): void {
    if (revision > this.revision) this.revision = revision;
  }
}

export class Newest implements Disposable {
  readonly #all: Map<string, Newest>;
  readonly #name: string;
  #users = 0;
  #timeline = new EtcdTimeline(0);

  private constructor(name: string, all: Map<string, Newest>) {
    this.#all = all;
    this.#name = name;
  }

  /** All who give the same addresses share it, until the last one has disposed of it. */
  static of(addresses: readonly string[], all: Map<string, Newest>): Newest {
    const name = addresses.toSorted().join();
    const newest = all.get(name) ?? new Newest(name, all);
    all.set(name, newest);
    newest.#users += 1;
    return newest;
  }

  get timeline(): EtcdTimeline {
    return this.#timeline;
  }

  /** etcd no longer has this history. It is at `revision` of another one. */
  lose(lost: EtcdTimeline, revision: number): void {
    if (lost !== this.#timeline) return;
    this.#timeline = new EtcdTimeline(Math.max(lost.revision, lost.lostRevision));
    this.#timeline.see(revision);
    lost.end.abort(restored(revision));
  }

  /** The next etcd at these addresses may be a new one, which counts from 1. */
  [Symbol.dispose](): void {
    this.#users -= 1;
    if (this.#users === 0) this.#all.delete(this.#name);
  }
}

/** What ends a watch whose history is gone. `revision`: the one that etcd is at. */
export function restored(revision: number): RaftError {
  const message =
    'etcd has lost revisions that this client has seen: it was restored from a backup, or ' +
    `replaced; read the range again, and go on from revision ${revision}`;
  const details = { outcome: 'rejected', revision, isRestored: true } as const;
  return new RaftError('RAFT_COMPACTED', message, { details });
}
