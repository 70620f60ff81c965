/**
 * Tells the nodes which old revisions of the store this client still needs, so that they do not
 * discard them from their history. Each scan or transaction (a _reader_) takes a _hold_ on the
 * revision that it reads, and the watches need every revision after the last one that they
 * received. `Holds` combines these into one frame and sends it to every node, because any node may
 * become the next leader (`replica/watches/history-holds.ts`).
 *
 * An update that needs more history is sent immediately. One that needs less is delayed slightly,
 * so that a stream of short scans costs a few frames per second rather than six per scan.
 */

import type { Hold } from '../../api/pages.ts';
import { Link, LinkedList } from '../../base/memory/linked-list.ts';
import type { Clock, Timer } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import { clientFrame, holdHeaderBytes } from '../../protocol/frames.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ClientActor } from '../client-actor.ts';
import type { Routing } from '../routing/routing.ts';

export interface HoldParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  /** Returns a revision that the store is known to have reached. */
  readonly newestRevision: () => number;
  /**
   * Returns the revision up to which the watches need no history, or infinity if there are no
   * watches.
   */
  readonly watched: () => number;
  /**
   * Releases the holds of readers that were garbage-collected. Absent if garbage collection must
   * not influence the run, as in a simulation.
   */
  readonly collector: FinalizationRegistry<Disposable> | undefined;
  /** See `ClientBounds.heldRevisionsMax`. */
  readonly revisionsMax: number;
}

class Reader extends Link implements Disposable {
  revision: number;
  /**
   * Whether the reader needs exactly `revision`. If false, it will read that revision or a later
   * one.
   */
  isExact = false;
  listeners: readonly Disposable[] | undefined;
  readonly #end: (reader: Reader) => void;

  constructor(revision: number, end: (reader: Reader) => void) {
    super();
    this.revision = revision;
    this.#end = end;
  }

  [Symbol.dispose](): void {
    this.#end(this);
  }
}

type Keep = (hold: Hold, reader: Reader, revision: number, signals: readonly AbortSignal[]) => void;

/** The delay before the nodes are notified that history is no longer needed. */
const releaseMs = 20;
/** A frame that may have been lost is sent again after this time. */
const resendMs = 250;

/** As a lower bound, means that no history is needed. As a delay, means that no timer is set. */
const none = Number.POSITIVE_INFINITY;

export class Holds {
  readonly #parts: HoldParts;
  readonly #readers = new LinkedList<Reader>();
  /**
   * The frame body that was last sent to the nodes. `#keptFrom` is the revision from which it
   * guarantees that all history is kept.
   */
  #body: Buffer = holdBody(none, []);
  #keptFrom = none;
  /**
   * Numbers the frames, so that a node can tell which is the newest. 0 until the first broadcast.
   */
  #serial = 0;
  /**
   * For each node that is certain to have received `#body`, the incarnation (run) that received it.
   */
  readonly #deliveredTo = new Map<NodeId, number>();
  #timer: { readonly timer: Timer; readonly delayMs: number } | undefined;
  #isClosed = false;

  constructor(parts: HoldParts) {
    this.#parts = parts;
  }

  /** The number of scans and transactions that hold history. */
  get size(): number {
    return [...this.#readers].length;
  }

  /** Takes a hold on a revision. 0 means whichever revision the next read will see. */
  take(revision: number): Hold {
    const reader = new Reader(revision || this.#parts.newestRevision(), this.#end);
    reader.isExact = revision !== 0;
    this.#readers.push(reader);
    this.need(reader.revision);
    return new ReaderHold(reader, this.#keep);
  }

  /** Ensures that the nodes keep the history from this revision on, for a new reader or watch. */
  need(revision: number): void {
    if (revision < this.#keptFrom) this.#send(this.#buildBody(revision));
    this.release();
  }

  /** Schedules an update, because the client may need less history than the nodes are keeping. */
  release(): void {
    this.#updateIn(releaseMs);
  }

  /**
   * Responds to a node's request for the holds. A node that has joined or restarted keeps all of
   * its history until it gets this response.
   */
  handleHoldRequest(nodeId: NodeId): void {
    this.#deliveredTo.delete(nodeId);
    this.#broadcast();
  }

  /** Sends the holds to nodes that have joined, and forgets nodes that were removed. */
  nodesChanged(): void {
    for (const id of this.#deliveredTo.keys())
      if (!this.#parts.routing.has(id)) this.#deliveredTo.delete(id);
    if (this.#serial > 0) this.#broadcast();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.timer[Symbol.dispose]();
    for (const reader of [...this.#readers]) reader.unlink();
  }

  /**
   * Narrows a reader's hold to exactly `revision`, until a signal aborts or `hold` is disposed or
   * garbage-collected. Only the first call for a reader has an effect.
   */
  readonly #keep: Keep = (hold, reader, revision, signals) => {
    if (reader.listeners !== undefined || !reader.isListed) return;
    reader.revision = revision;
    reader.isExact = true;
    this.need(revision);
    this.#parts.collector?.register(hold, reader, reader);
    reader.listeners = listen(signals, reader);
    if (signals.some(({ aborted }) => aborted)) this.#end(reader);
  };

  readonly #end = (reader: Reader): void => {
    if (reader.isListed) this.release();
    reader.unlink();
    if (reader.listeners === undefined) return;
    this.#parts.collector?.unregister(reader);
    for (const listener of reader.listeners) listener[Symbol.dispose]();
  };

  /**
   * Builds the frame body for the current readers and watches, and updates `#keptFrom`. `fresh` is
   * an additional revision that a new reader may need.
   */
  #buildBody(fresh: number = none): Buffer {
    let lowerBound = Math.min(fresh, this.#parts.watched());
    const exact = new Set<number>();
    for (const { revision, isExact } of this.#readers) {
      if (isExact) exact.add(revision);
      else lowerBound = Math.min(lowerBound, revision);
    }
    const { revisionsMax } = this.#parts;
    const revisions = [...exact].sort((a, b) => a - b);
    // Only the lower bound is certain to stay in force: a node drops the hold on an exact revision
    // once its history has moved past it.
    this.#keptFrom = Math.min(lowerBound, revisions[revisionsMax] ?? none);
    return holdBody(this.#keptFrom, revisions.slice(0, revisionsMax));
  }

  #send(body: Buffer): void {
    if (!body.subarray(8).equals(this.#body.subarray(8))) {
      this.#body = body;
      this.#deliveredTo.clear();
    }
    this.#broadcast();
  }

  /** Sends `#body` to every live node that is not certain to have it. */
  #broadcast(): void {
    const { actor, routing } = this.#parts;
    if (this.#isClosed) return;
    this.#serial += 1;
    this.#body.writeDoubleLE(this.#serial, 0);
    for (const id of routing.ids) {
      if (!routing.isAlive(id) || this.#deliveredTo.get(id) === routing.incarnation(id)) continue;
      const link = actor.link(routing.actorOf(id));
      const isSent = link?.send('control', clientFrame.hold, this.#body, 0);
      if (isSent && link?.isDetoured === false)
        this.#deliveredTo.set(id, link.destinationIncarnation);
      else this.#updateIn(resendMs);
    }
  }

  #updateIn(delayMs: number): void {
    if (this.#isClosed || (this.#timer?.delayMs ?? none) <= delayMs) return;
    this.#timer?.timer[Symbol.dispose]();
    const timer = this.#parts.clock.setTimer(delayMs, this.#update, { keepsAlive: false });
    this.#timer = { timer, delayMs };
  }

  readonly #update = (): void => {
    this.#timer = undefined;
    this.#send(this.#buildBody());
  };
}

/**
 * The hold object given to a scan or transaction. Nothing else references it, so its garbage
 * collection shows that the application has dropped the scan or transaction.
 */
class ReaderHold implements Hold {
  readonly #reader: Reader;
  readonly #keep: Keep;

  constructor(reader: Reader, keep: Keep) {
    this.#reader = reader;
    this.#keep = keep;
  }

  keep(revision: number, signals: readonly AbortSignal[]): void {
    this.#keep(this, this.#reader, revision, signals);
  }

  [Symbol.dispose](): void {
    this.#reader[Symbol.dispose]();
  }
}

function listen(signals: readonly AbortSignal[], reader: Reader): Disposable[] {
  return signals.map((signal) => onAbort(signal, () => reader[Symbol.dispose]()));
}

/** Encodes the body of a `hold` frame. The first 8 bytes are left for the serial number. */
export function holdBody(lowerBound: number, revisions: readonly number[]): Buffer {
  const body = Buffer.alloc(holdHeaderBytes + 8 * revisions.length);
  let at = body.writeDoubleLE(lowerBound, 8);
  for (const revision of revisions) at = body.writeDoubleLE(revision, at);
  return body;
}
