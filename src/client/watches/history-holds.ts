/**
 * Tells all nodes which history the readers of this client still need. Any node may be the next
 * leader, so each one keeps it (`replica/watches/history-holds.ts`).
 *
 * A hold that asks for more goes out at once. One that asks for less goes out a little later, so a
 * stream of short scans costs a few frames a second, and not six for each scan.
 */

import type { Hold } from '../../api/pages.js';
import { Link, LinkedList } from '../../base/memory/linked-list.js';
import type { Clock, Timer } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';
import { clientFrame, holdHeaderBytes } from '../../protocol/frames.js';
import type { NodeId } from '../../raft/index.js';
import type { ClientActor } from '../client-actor.js';
import type { Routing } from '../routing/routing.js';

export interface HoldParts {
  readonly actor: ClientActor;
  readonly routing: Routing;
  readonly clock: Clock;
  /** A revision that the store has reached. */
  readonly newestRevision: () => number;
  /** The watches need nothing up to this revision; infinite if there are none. */
  readonly watched: () => number;
  /** Absent where the garbage collector must not influence a run. */
  readonly collector: FinalizationRegistry<Disposable> | undefined;
  /** See `ClientBounds.heldRevisionsMax`. */
  readonly revisionsMax: number;
}

class Reader extends Link implements Disposable {
  revision: number;
  /** If not, it will read this revision or a later one. */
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

/** A node hears so much later that history is no longer needed. */
const releaseMs = 20;
/** A frame that may have been lost is sent again after this time. */
const repeatMs = 250;

const none = Number.POSITIVE_INFINITY;

export class Holds {
  readonly #parts: HoldParts;
  readonly #readers = new LinkedList<Reader>();
  /** What the nodes were told last, and the revision from which that surely keeps everything. */
  #body: Buffer = holdBody(none, []);
  #keptFrom = none;
  #serial = 0;
  /** The incarnation of each node that surely has `#body`. */
  readonly #told = new Map<NodeId, number>();
  #timer: { readonly timer: Timer; readonly delayMs: number } | undefined;
  #isClosed = false;

  constructor(parts: HoldParts) {
    this.#parts = parts;
  }

  /** Scans and transactions that hold history. */
  get size(): number {
    return [...this.#readers].length;
  }

  /** Holds a revision; 0 stands for the one that the next read will see. */
  take(revision: number): Hold {
    const reader = new Reader(revision || this.#parts.newestRevision(), this.#end);
    reader.isExact = revision !== 0;
    this.#readers.push(reader);
    this.need(reader.revision);
    return new ReaderHold(reader, this.#keep);
  }

  /** A reader or a watch has begun to need what follows this revision. */
  need(revision: number): void {
    if (revision < this.#keptFrom) this.#send(this.#wanted(revision));
    this.release();
  }

  /** Less may be needed than the nodes keep. */
  release(): void {
    this.#updateIn(releaseMs);
  }

  /** A node has joined or restarted, and keeps all its history until it gets an answer. */
  answer(nodeId: NodeId): void {
    this.#told.delete(nodeId);
    this.#tell();
  }

  /** Tells the nodes that have joined, and forgets those that were removed. */
  nodesChanged(): void {
    for (const id of this.#told.keys()) if (!this.#parts.routing.has(id)) this.#told.delete(id);
    if (this.#serial > 0) this.#tell();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.timer[Symbol.dispose]();
    for (const reader of [...this.#readers]) reader.unlink();
  }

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

  /** `fresh` is a revision that new readers may need. */
  #wanted(fresh: number = none): Buffer {
    let lowerBound = Math.min(fresh, this.#parts.watched());
    const exact = new Set<number>();
    for (const { revision, isExact } of this.#readers) {
      if (isExact) exact.add(revision);
      else lowerBound = Math.min(lowerBound, revision);
    }
    const { revisionsMax } = this.#parts;
    const revisions = [...exact].sort((a, b) => a - b);
    // Only the lower bound is sure to stay: a node drops a revision that its history has passed.
    this.#keptFrom = Math.min(lowerBound, revisions[revisionsMax] ?? none);
    return holdBody(this.#keptFrom, revisions.slice(0, revisionsMax));
  }

  #send(body: Buffer): void {
    if (!body.subarray(8).equals(this.#body.subarray(8))) {
      this.#body = body;
      this.#told.clear();
    }
    this.#tell();
  }

  #tell(): void {
    const { actor, routing } = this.#parts;
    if (this.#isClosed) return;
    this.#serial += 1;
    this.#body.writeDoubleLE(this.#serial, 0);
    for (const id of routing.ids) {
      if (!routing.isAlive(id) || this.#told.get(id) === routing.incarnation(id)) continue;
      const link = actor.link(routing.actorOf(id));
      const isSent = link?.send('control', clientFrame.hold, this.#body, 0);
      if (isSent && link?.isDetoured === false) this.#told.set(id, link.destinationIncarnation);
      else this.#updateIn(repeatMs);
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
    this.#send(this.#wanted());
  };
}

/** Only the reader refers to it, so the garbage collector can tell when that was dropped. */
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

/** The body of a `hold`, without its serial. */
export function holdBody(lowerBound: number, revisions: readonly number[]): Buffer {
  const body = Buffer.alloc(holdHeaderBytes + 8 * revisions.length);
  let at = body.writeDoubleLE(lowerBound, 8);
  for (const revision of revisions) at = body.writeDoubleLE(revision, at);
  return body;
}
