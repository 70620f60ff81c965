/**
 * Coordinates all watches (subscriptions to key changes) of one store client. `ClientWatches` opens
 * each watch and assigns it to a `WatchTable`, which talks to the nodes. There is one table for the
 * leader, and one for each node that a watch is pinned to. Incoming changes wait in each watch's
 * `Backlog` until the application reads them.
 *
 * This class also limits the memory of all backlogs by aborting the watches that lag furthest
 * behind, and detects watches that wait for a revision that the store has not reached. It owns the
 * client's `Holds`, which ask the nodes to keep the old revisions that watches, scans and
 * transactions need.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import { tooManyWatches } from '../../api/client-limits.ts';
import { codecs } from '../../api/codec.ts';
import { compacted, futureRevision, revisionRolledBack, stopped } from '../../api/store-errors.ts';
import { holdThread } from '../../base/runtime/keep-alive.ts';
import { type Cancel, nextTick } from '../../base/time/clock.ts';
import type { KeySpan } from '../../protocol/batch-writer.ts';
import { bufferOf } from '../../protocol/bytes.ts';
import { EntryReader } from '../../protocol/entry.ts';
import { clientFrame } from '../../protocol/frames.ts';
import { topicOf } from '../../protocol/ordered-channel.ts';
import { visiblePartsOf } from '../../protocol/reserved-keys.ts';
import type { ReportHead } from '../../protocol/watch-message.ts';
import type { NodeId } from '../../raft/index.ts';
import type { StoreReader } from '../../state-machine/reader.ts';
import type { Background } from '../batches/background.ts';
import { Batch, type BatchOptions } from '../batches/batch.ts';
import { traceReport } from '../batches/batcher.ts';
import type { Requests } from '../batches/requests.ts';
import { majorityLost, nodeDown } from '../failure.ts';
import type { ClientSetup, PeerSetup } from '../setup.ts';
import { Backlog, type BacklogMemory } from './backlog.ts';
import { Holds } from './history-holds.ts';
import { type CheckParts, requestRevision } from './revision-check.ts';
import { ClientWatch } from './watch.ts';
import { type TableParts, WatchTable } from './watch-table.ts';

export interface WatchTarget {
  readonly span: KeySpan;
  /**
   * The watch receives the changes after this revision. Default: changes that begin after this
   * call.
   */
  readonly since: number | undefined;
  /** The only node to use, or `undefined` to follow the leader. */
  readonly pin: NodeId | undefined;
  /** Signals that abort the watch with their reason. */
  readonly signals: readonly AbortSignal[];
}

export interface WatchesParts extends CheckParts {
  readonly setup: ClientSetup;
  readonly requests: Requests;
  readonly reader: StoreReader | undefined;
  /**
   * The batch options of a read, used to give a failed watch the same error message as a failed
   * read.
   */
  readonly readOptions: BatchOptions;
}

/** The minimum interval between report requests to a node that is behind. */
const reportRequestMs = 20;

export class ClientWatches implements Background {
  readonly holds: Holds;
  readonly #parts: WatchesParts;
  readonly #tableParts: TableParts;
  /**
   * The tables, by the node that they are pinned to. The key `undefined` is the table that follows
   * the leader.
   */
  readonly #tables = new Map<NodeId | undefined, WatchTable>();
  /** The active watches, and the finished ones that still have unread changes. */
  readonly #watches = new Set<ClientWatch>();
  readonly #memory: BacklogMemory = { byteLength: 0, reader: new EntryReader() };
  readonly #collector: FinalizationRegistry<Disposable> | undefined;
  #lagBytesMax = 0;
  #lastId = 0;
  #lastLinkId = 0;
  /** The newest revision of the store when a `next` call last had to wait. */
  #awaitedRevision = 0;
  #requestedAtMs = Number.NEGATIVE_INFINITY;
  #isCheckingStore = false;
  /** The number of watches that the application is waiting for. They keep the thread alive. */
  #awaitedCount = 0;
  #releaseThread: Cancel | undefined;

  constructor(parts: WatchesParts) {
    const { setup, requests } = parts;
    const { actor, whenTickEnds = nextTick } = setup;
    const { routing, clock, limits, bounds } = requests;
    this.#parts = parts;
    // A caller that supplies its own tick scheduler, such as the simulator, needs a reproducible
    // run, which garbage collection must not influence.
    if (setup.whenTickEnds === undefined) this.#collector = new FinalizationRegistry(dispose);
    this.holds = new Holds({
      actor,
      routing,
      clock,
      newestRevision: () => this.newestRevision,
      watched: () => Math.min(...Array.from(this.#tables.values(), ({ floor }) => floor)),
      collector: this.#collector,
      revisionsMax: bounds.heldRevisionsMax,
    });
    this.#tableParts = {
      actor,
      routing,
      clock,
      whenTickEnds,
      partBytesMax: limits.batchBytesMax,
      requestBytesMax: bounds.watchRequestBytesMax,
      holds: this.holds,
      nextLinkId: () => ++this.#lastLinkId,
      onWaiting: (table) => this.#wait(table),
      countAwaited: (change) => this.#countAwaited(change),
      onReport: (head, hasChanges) => this.#handleReport(head, hasChanges),
      onBehind: () => this.#checkStore(),
      onForget: (watch) => {
        this.#watches.delete(watch);
        this.#collector?.unregister(watch);
      },
      failureOf: (pin) => this.#failureOf(pin),
    };
  }

  /** The number of open watches, scans and transactions. */
  get size(): number {
    return this.#watches.size + this.holds.size;
  }

  /** Opens a watch. The watch closes automatically when `iterator` is garbage-collected. */
  open({ span, since, pin, signals }: WatchTarget, iterator: object): ClientWatch {
    for (const signal of signals) signal.throwIfAborted();
    const { watchesMax } = this.#parts.requests.limits;
    if (this.#watches.size >= watchesMax) throw tooManyWatches(watchesMax);
    const table = this.#tables.getOrInsertComputed(
      pin,
      () => new WatchTable(this.#tableParts, pin),
    );
    const watch = new ClientWatch({
      id: 0,
      since: since ?? this.newestRevision,
      start: bufferOf(span.start).toString('latin1'),
      end: span.end && bufferOf(span.end).toString('latin1'),
      skipsFrom: visiblePartsOf(span)[0] === span ? undefined : span.start,
      codec: codecs[this.#parts.requests.limits.codec],
      backlog: new Backlog(this.#memory),
      owner: table,
    });
    this.#watches.add(watch);
    this.#collector?.register(iterator, watch, watch);
    watch.listen(signals);
    const { peer } = this.#parts.setup;
    if (since !== undefined || peer === undefined || peer.reader.isOpen) this.#add(watch, table);
    else this.#addAtPresent(watch, table, peer);
    if (since !== undefined && since > this.newestRevision) this.#checkStart(watch, since);
    return watch;
  }

  /**
   * Aborts the watch if the store has not reached `since`. Called when that revision is newer than
   * any that this client has seen.
   */
  #checkStart(watch: ClientWatch, since: number): void {
    requestRevision(this.#parts, {
      isWanted: () => !watch.isOver,
      onResponse: (present) => {
        if (since > present && !watch.isOver) watch.abort(futureRevision(since, present, 'since'));
      },
    });
  }

  /**
   * Aborts all watches if the store's revision has gone backwards. This can happen to a client of a
   * shared store, because it outlives the process that runs the nodes, and the next such process
   * may have opened an older copy of the files.
   */
  #checkStore(): void {
    const { setup, requests } = this.#parts;
    if (setup.peer === undefined || this.#isCheckingStore) return;
    this.#isCheckingStore = true;
    const known = requests.newestRevision;
    requestRevision(this.#parts, {
      isWanted: () => {
        this.#isCheckingStore = this.#watches.size > 0;
        return this.#isCheckingStore;
      },
      onResponse: (present) => {
        this.#isCheckingStore = false;
        if (present >= known) return;
        requests.newestRevision = present;
        this.#awaitedRevision = 0;
        this.#endAll(revisionRolledBack(present));
      },
    });
  }

  #add(watch: ClientWatch, table: WatchTable): void {
    this.#lastId += 1;
    watch.id = this.#lastId;
    table.add(watch);
  }

  /**
   * Adds a watch once the host has reported the current revision, which only the process that runs
   * the nodes knows.
   */
  #addAtPresent(watch: ClientWatch, table: WatchTable, { findRevision }: PeerSetup): void {
    const hold = this.holds.take(0);
    findRevision((revision) => {
      watch.seen = Math.max(watch.seen, revision);
      if (!watch.isOver) this.#add(watch, table);
      hold[Symbol.dispose]();
    });
  }

  receive(nodeId: NodeId, frame: Frame): void {
    if (frame.kind === clientFrame.hold) this.holds.handleHoldRequest(nodeId);
    else this.#tables.get(topicOf(frame) === 0 ? undefined : nodeId)?.receive(nodeId, frame);
  }

  review(): void {
    for (const table of this.#tables.values()) table.review();
  }

  nodesChanged(): void {
    this.holds.nodesChanged();
    for (const [pin, table] of this.#tables) {
      if (pin === undefined || this.#parts.requests.routing.has(pin)) continue;
      // The node was removed, so the review fails the table's watches.
      table.review();
      table.close();
      this.#tables.delete(pin);
    }
  }

  pollPendingChanges(nowMs: number): boolean {
    const revision = Math.max(this.#awaitedRevision, this.#parts.requests.newestRevision);
    const behind = [...this.#tables.values()].filter((table) => table.isBehind(revision));
    if (behind.length > 0 && nowMs - this.#requestedAtMs >= reportRequestMs) {
      this.#requestedAtMs = nowMs;
      for (const table of behind) table.requestReport();
    }
    return behind.length > 0;
  }

  close(): void {
    this.holds.close();
    this.#endAll(stopped('rejected'));
  }

  #endAll(reason: unknown): void {
    for (const watch of this.#watches) watch.abort(reason);
    for (const table of this.#tables.values()) table.close();
    this.#tables.clear();
  }

  /** A revision that precedes every change that begins from now on. */
  get newestRevision(): number {
    const { reader, requests, setup } = this.#parts;
    if (reader?.isOpen) return reader.newestRevision;
    return setup.newestRevision?.() ?? requests.newestRevision;
  }

  #countAwaited(change: 1 | -1): void {
    // A client with its own tick scheduler is simulated, and has no dedicated thread to keep alive.
    if (this.#parts.setup.whenTickEnds !== undefined) return;
    this.#awaitedCount += change;
    if (this.#awaitedCount === 0) this.#releaseThread?.();
    else if (this.#awaitedCount === 1 && change > 0) this.#releaseThread = holdThread();
  }

  /**
   * Called when a `next` call starts waiting. Asks the nodes for changes that have already happened
   * until they are delivered.
   */
  #wait(table: WatchTable): void {
    const { requests } = this.#parts;
    this.#awaitedRevision = this.newestRevision;
    if (table.isBehind(this.#awaitedRevision)) requests.schedulePass();
  }

  #handleReport(head: ReportHead, hasChanges: boolean): void {
    const { requests } = this.#parts;
    requests.newestRevision = Math.max(requests.newestRevision, head.covered);
    if (hasChanges) traceReport();
    const { arrivalBytesMax } = requests.bounds;
    // Do not lower the lag limit while the backlogs are large: the node may have discarded a huge
    // revision that a backlog still contains.
    const isLong = this.#memory.byteLength > arrivalBytesMax;
    this.#lagBytesMax = Math.max(head.lagBytesMax, isLong ? this.#lagBytesMax : 0);
    if (this.#memory.byteLength > this.#lagBytesMax + arrivalBytesMax) this.#abortLagging(head);
  }

  /**
   * Aborts the watches with the largest backlogs. It frees somewhat more than necessary, so that it
   * does not have to run again immediately.
   */
  #abortLagging({ oldest }: ReportHead): void {
    const { arrivalBytesMax } = this.#parts.requests.bounds;
    const lagging = [...this.#watches].filter(({ backlog }) => backlog.hasRevision);
    lagging.sort((a, b) => b.backlog.byteLength - a.backlog.byteLength);
    for (const watch of lagging) {
      if (this.#memory.byteLength <= this.#lagBytesMax * 0.875 + arrivalBytesMax) return;
      const { firstRevision } = watch.backlog;
      watch.abort(compacted(firstRevision - 1, Math.max(oldest, firstRevision)));
    }
  }

  #failureOf(pin: NodeId | undefined): unknown {
    const { setup, requests, readOptions } = this.#parts;
    const { routing } = requests;
    const read = new Batch(readOptions, Buffer.alloc(0), 0);
    if (pin !== undefined) return nodeDown(read, pin, routing);
    const lost = setup.failures?.lostMajority();
    return lost?.length === routing.ids.length ? majorityLost(read, lost) : undefined;
  }
}

function dispose(ended: Disposable): void {
  ended[Symbol.dispose]();
}
