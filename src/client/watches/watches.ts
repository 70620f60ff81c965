/** The watches of a client, and the history that its readers hold at the nodes. */

import type { Frame } from '../../actor/mailbox/mailbox.js';
import { tooManyWatches } from '../../api/client-limits.js';
import { codecs } from '../../api/codec.js';
import { compacted, notYet, stopped, wentBack } from '../../api/refusal.js';
import { nextTick } from '../../base/time/clock.js';
import type { KeySpan } from '../../protocol/batch-writer.js';
import { bufferOf } from '../../protocol/bytes.js';
import { EntryReader } from '../../protocol/entry.js';
import { clientFrame } from '../../protocol/frames.js';
import { topicOf } from '../../protocol/ordered-channel.js';
import type { ReportHead } from '../../protocol/watch-message.js';
import type { NodeId } from '../../raft/index.js';
import type { StoreReader } from '../../state-machine/reader.js';
import type { Background } from '../batches/background.js';
import { Batch, type BatchOptions } from '../batches/batch.js';
import { traceReport } from '../batches/batcher.js';
import type { Requests } from '../batches/requests.js';
import { majorityLost, nodeDown } from '../failure.js';
import type { ClientSetup, PeerSetup } from '../setup.js';
import { Backlog, type BacklogMemory } from './backlog.js';
import { Holds } from './history-holds.js';
import { askForRevision, type CheckParts } from './revision-check.js';
import { ClientWatch } from './watch.js';
import { type TableParts, WatchTable } from './watch-table.js';

export interface WatchTarget {
  readonly span: KeySpan;
  /** Default: changes that begin after this call. */
  readonly since: number | undefined;
  /** The only node to ask. */
  readonly pin: NodeId | undefined;
  /** They end the watch with their reason. */
  readonly signals: readonly AbortSignal[];
}

export interface WatchesParts extends CheckParts {
  readonly setup: ClientSetup;
  readonly requests: Requests;
  readonly reader: StoreReader | undefined;
  /** The options of a read. A watch fails in the same words. */
  readonly readOptions: BatchOptions;
}

/** The time between two questions to a node that is behind. */
const askAgainMs = 20;

export class ClientWatches implements Background {
  readonly holds: Holds;
  readonly #parts: WatchesParts;
  readonly #tableParts: TableParts;
  /** By the only node that they ask; `undefined` stands for the leader. */
  readonly #tables = new Map<NodeId | undefined, WatchTable>();
  /** Those that are in a table, and those that have ended with changes left to read. */
  readonly #watches = new Set<ClientWatch>();
  readonly #memory: BacklogMemory = { byteLength: 0, reader: new EntryReader() };
  readonly #collector: FinalizationRegistry<Disposable> | undefined;
  #lagBytesMax = 0;
  #lastId = 0;
  #lastLinkId = 0;
  /** The newest revision of the store when `next` last had to wait. */
  #awaitedRevision = 0;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #isCheckingStore = false;

  constructor(parts: WatchesParts) {
    const { setup, requests } = parts;
    const { actor, whenTickEnds = nextTick } = setup;
    const { routing, clock, limits, bounds } = requests;
    this.#parts = parts;
    // A caller with its own ticks wants a run that can be repeated.
    if (setup.whenTickEnds === undefined) this.#collector = new FinalizationRegistry(dispose);
    this.holds = new Holds({
      actor,
      routing,
      clock,
      newestRevision: () => this.#newestRevision,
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
      onReport: (head, hasChanges) => this.#reported(head, hasChanges),
      onBehind: () => this.#checkStore(),
      onForget: (watch) => {
        this.#watches.delete(watch);
        this.#collector?.unregister(watch);
      },
      failureOf: (pin) => this.#failureOf(pin),
    };
  }

  /** Watches, scans and transactions that have not ended. */
  get size(): number {
    return this.#watches.size + this.holds.size;
  }

  /** Begins a watch. It ends by itself when `iterator` is garbage. */
  open({ span, since, pin, signals }: WatchTarget, iterator: object): ClientWatch {
    for (const signal of signals) signal.throwIfAborted();
    const { watchesMax } = this.#parts.requests.limits;
    if (this.#watches.size >= watchesMax) throw tooManyWatches(watchesMax);
    const table = this.#tables.get(pin) ?? new WatchTable(this.#tableParts, pin);
    this.#tables.set(pin, table);
    const watch = new ClientWatch({
      id: 0,
      since: since ?? this.#newestRevision,
      start: bufferOf(span.start).toString('latin1'),
      end: span.end && bufferOf(span.end).toString('latin1'),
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
    if (since !== undefined && since > this.#newestRevision) this.#checkStart(watch, since);
    return watch;
  }

  /** This client has not heard of the revision, so the store may not have reached it. */
  #checkStart(watch: ClientWatch, since: number): void {
    askForRevision(this.#parts, {
      isWanted: () => !watch.isOver,
      onAnswer: (present) => {
        if (since > present && !watch.isOver) watch.abort(notYet(since, present, 'since'));
      },
    });
  }

  /** A peer outlives its hosts, and the next one may have opened an older copy of the files. */
  #checkStore(): void {
    const { setup, requests } = this.#parts;
    if (setup.peer === undefined || this.#isCheckingStore) return;
    this.#isCheckingStore = true;
    const known = requests.newestRevision;
    askForRevision(this.#parts, {
      isWanted: () => {
        this.#isCheckingStore = this.#watches.size > 0;
        return this.#isCheckingStore;
      },
      onAnswer: (present) => {
        this.#isCheckingStore = false;
        if (present >= known) return;
        requests.newestRevision = present;
        this.#awaitedRevision = 0;
        this.#endAll(wentBack(present));
      },
    });
  }

  #add(watch: ClientWatch, table: WatchTable): void {
    this.#lastId += 1;
    watch.id = this.#lastId;
    table.add(watch);
  }

  /** Only the process of the nodes knows the present revision. */
  #addAtPresent(watch: ClientWatch, table: WatchTable, { findRevision }: PeerSetup): void {
    const hold = this.holds.take(0);
    findRevision((revision) => {
      watch.seen = Math.max(watch.seen, revision);
      if (!watch.isOver) this.#add(watch, table);
      hold[Symbol.dispose]();
    });
  }

  receive(nodeId: NodeId, frame: Frame): void {
    if (frame.kind === clientFrame.hold) this.holds.answer(nodeId);
    else this.#tables.get(topicOf(frame) === 0 ? undefined : nodeId)?.receive(nodeId, frame);
  }

  review(): void {
    for (const table of this.#tables.values()) table.review();
  }

  nodesChanged(): void {
    this.holds.nodesChanged();
    for (const [pin, table] of this.#tables) {
      if (pin === undefined || this.#parts.requests.routing.has(pin)) continue;
      // This ends its watches.
      table.review();
      table.close();
      this.#tables.delete(pin);
    }
  }

  pursue(nowMs: number): boolean {
    const revision = Math.max(this.#awaitedRevision, this.#parts.requests.newestRevision);
    const behind = [...this.#tables.values()].filter((table) => table.isBehind(revision));
    if (behind.length > 0 && nowMs - this.#askedAtMs >= askAgainMs) {
      this.#askedAtMs = nowMs;
      for (const table of behind) table.askForReport();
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

  /** Every change that begins later has a higher revision. */
  get #newestRevision(): number {
    const { reader, requests, setup } = this.#parts;
    if (reader?.isOpen) return reader.newestRevision;
    return setup.newestRevision?.() ?? requests.newestRevision;
  }

  /** The process must live until the changes that have happened are read. */
  #wait(table: WatchTable): void {
    const { requests } = this.#parts;
    this.#awaitedRevision = this.#newestRevision;
    if (table.isBehind(this.#awaitedRevision)) requests.passSoon();
  }

  #reported(head: ReportHead, hasChanges: boolean): void {
    const { requests } = this.#parts;
    requests.newestRevision = Math.max(requests.newestRevision, head.covered);
    if (hasChanges) traceReport();
    const { arrivalBytesMax } = requests.bounds;
    // The node may have forgotten a huge revision that a backlog still has.
    const isLong = this.#memory.byteLength > arrivalBytesMax;
    this.#lagBytesMax = Math.max(head.lagBytesMax, isLong ? this.#lagBytesMax : 0);
    if (this.#memory.byteLength > this.#lagBytesMax + arrivalBytesMax) this.#shed(head);
  }

  /** Ends the watches that lag most. It makes some room, so that it is not needed again at once. */
  #shed({ oldest }: ReportHead): void {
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
