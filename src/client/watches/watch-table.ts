/**
 * Manages a client's watches (subscriptions to key changes) that share a destination: either the
 * leader, or one specific node. `WatchTable` registers the watches with the nodes, distributes
 * incoming changes to them, and fails over to another node when necessary.
 *
 * Watches that follow the leader are registered with every node, through one `WatchLink` each, but
 * only one node _serves_ them by sending changes. If that node fails, the watches resume at
 * another. The standby nodes discard old changes, so a watch on a quiet range could be too far
 * behind to resume there. Registering the watches in advance prevents that: the new node can tell
 * which key ranges had no changes, even if its history no longer reaches back far enough.
 *
 * The serving node sends _reports_. Each contains changes, and the revision up to which all watches
 * are _covered_ (have received everything). A change therefore costs nothing here for the watches
 * that it does not affect.
 */

import type { Frame } from '../../actor/mailbox/mailbox.ts';
import { compacted } from '../../api/store-errors.ts';
import type { Timer } from '../../base/time/clock.ts';
import { type ReportHead, readRecords, readReportHead } from '../../protocol/watch-message.ts';
import type { NodeId } from '../../raft/index.ts';
import type { ReportedChange, SharedReport } from './backlog.ts';
import type { Holds } from './history-holds.ts';
import type { ClientWatch, WatchOwner } from './watch.ts';
import { idleProbeMs, type LinkOwner, type LinkParts, probeMs, WatchLink } from './watch-link.ts';

export interface TableParts extends LinkParts {
  readonly holds: Holds;
  readonly whenTickEnds: (callback: () => void) => void;
  /** Returns an id for a new link, higher than all previous ones. */
  readonly nextLinkId: () => number;
  /** Called when a watch's `next` starts waiting for changes. */
  readonly onWaiting: (table: WatchTable) => void;
  /** Counts the waiting watches that keep the thread alive. */
  readonly countAwaited: (change: 1 | -1) => void;
  /** Called after a report has been distributed to the watches. */
  readonly onReport: (head: ReportHead, hasChanges: boolean) => void;
  /**
   * Called when the serving node has nothing more to report, but is behind a revision that a watch
   * has already seen.
   */
  readonly onBehind: () => void;
  readonly onForget: (watch: ClientWatch) => void;
  /** Returns the error if no eligible node will ever respond, or `undefined` if one still may. */
  readonly failureOf: (pin: NodeId | undefined) => unknown;
}

/**
 * The delay before standby nodes are told about a watch. Many watches have already closed by then.
 */
const standbyMs = 20;

const none = Number.POSITIVE_INFINITY;

export class WatchTable implements WatchOwner, LinkOwner {
  readonly topic: number;
  readonly #parts: TableParts;
  /** The only node that may serve these watches, or `undefined` if they follow the leader. */
  readonly #pin: NodeId | undefined;
  readonly #watches = new Map<number, ClientWatch>();
  readonly #links = new Map<NodeId, WatchLink>();
  #serving: WatchLink | undefined;
  /** All watches except those in `#new` have received their changes up to this revision. */
  #covered = 0;
  /**
   * Links with a higher id were opened after the watches were last up to date, so their nodes may
   * not know what the watches missed.
   */
  #lastTrustedId = 0;
  #lastLinkId = 0;
  /**
   * The watches that no report has covered yet. `#newFloor` is a revision that all of them have
   * seen.
   */
  readonly #new = new Set<ClientWatch>();
  #newFloor = none;
  /** The watches that have received only part of a revision. */
  readonly #unfinished = new Set<ClientWatch>();
  /** The number of watches with a pending `next` call. */
  #waiting = 0;
  #isFlushDue = false;
  #timer: { readonly timer: Timer; readonly delayMs: number } | undefined;

  constructor(parts: TableParts, pin: NodeId | undefined) {
    this.#parts = parts;
    this.#pin = pin;
    this.topic = pin === undefined ? 0 : 1;
  }

  /**
   * The revision up to which all watches have received their changes. Infinite if there are no
   * watches.
   */
  get floor(): number {
    const hasOld = this.#watches.size > this.#new.size;
    return Math.min(hasOld ? this.#covered : none, this.#new.size > 0 ? this.#newFloor : none);
  }

  /** Returns the revision up to which this watch has received its changes. */
  seenBy(watch: ClientWatch): number {
    return this.#new.has(watch) ? watch.seen : Math.max(watch.seen, this.#covered);
  }

  add(watch: ClientWatch): void {
    // Process an earlier node death first, so that it does not fail a watch that starts after it.
    if (this.#serving?.isAlive === false) this.review();
    this.#watches.set(watch.id, watch);
    this.#newFloor = Math.min(this.#new.size > 0 ? this.#newFloor : none, watch.seen);
    this.#new.add(watch);
    this.#parts.holds.need(watch.seen);
    for (const link of this.#links.values()) link.open(watch);
    // The first watch of a tick is sent immediately, because the thread may block before the tick
    // ends.
    if (this.#isFlushDue) return;
    this.review();
    this.#serving?.flush();
    this.#flushSoon();
  }

  /** Stops delivering changes to a watch. `forget` follows once its backlog is empty too. */
  remove(watch: ClientWatch): void {
    // A watch may be closed before it was added.
    if (!this.#watches.delete(watch.id)) return;
    this.#new.delete(watch);
    this.#unfinished.delete(watch);
    for (const link of this.#links.values()) link.close(watch);
    if (this.#watches.size === this.#new.size) this.#parts.holds.release();
    this.#flushSoon();
  }

  forget(watch: ClientWatch): void {
    this.#parts.onForget(watch);
  }

  countWaiting(change: 1 | -1, watch: ClientWatch): void {
    this.#waiting += change;
    if (watch.keepsAlive) this.#parts.countAwaited(change);
    if (change > 0) this.#parts.onWaiting(this);
  }

  /** Whether a `next` call is waiting, and changes up to this revision may still be in transit. */
  isBehind(revision: number): boolean {
    return this.#waiting > 0 && (this.#new.size > 0 || this.#covered < revision || !this.#serving);
  }

  requestReport(): void {
    this.#serving?.requestReport();
    this.#serving?.flush();
    this.#setTimer();
  }

  receive(nodeId: NodeId, frame: Frame): void {
    const link = this.#links.get(nodeId);
    if (link?.id !== frame.correlationId) return;
    const bytes = link.receive(frame);
    if (link !== this.#serving) link.flush();
    // A frame from a standby node may mean that the leader is responsive again, so review which
    // node should serve.
    if (link.hasWork || !link.isServing) this.#flushSoon();
    if (bytes === undefined) return;
    const head = readReportHead(bytes);
    if (head.isReset) this.#replace(link);
    else if (link === this.#serving) this.#distribute({ bytes, users: 0 }, head, link);
  }

  /**
   * Drops the links to dead nodes, opens links to new or restarted ones, and chooses the serving
   * node.
   */
  review(): void {
    const { routing } = this.#parts;
    for (const link of this.#links.values()) {
      if (link.isAlive) continue;
      this.#drop(link);
      // A watch that is pinned to a node fails when that incarnation (run) of the node exits.
      if (this.#pin !== undefined) this.#failAll();
    }
    if (this.#watches.size === 0) return;
    const ids = this.#pin === undefined ? routing.ids : [this.#pin];
    for (const nodeId of ids)
      if (!this.#links.has(nodeId) && routing.isAlive(nodeId)) this.#open(nodeId);
    this.#resumeAtBestNode();
    // The link to a new node may not have arrived yet.
    const mayCome = this.#pin !== undefined && routing.incarnation(this.#pin) !== 0;
    if (this.#serving === undefined && !mayCome) this.#failAll();
    this.#setTimer();
  }

  /** Drops all links and stops the timer. */
  close(): void {
    this.#links.clear();
    this.#serving = undefined;
    this.#timer?.timer[Symbol.dispose]();
  }

  /** Fails all watches, unless a node may still come back to serve them. */
  #failAll(): void {
    const failure = this.#parts.failureOf(this.#pin);
    if (failure !== undefined) for (const watch of this.#watches.values()) watch.fail(failure);
  }

  /**
   * Distributes the changes in a report to the watches' backlogs, and wakes their pending `next`
   * calls.
   */
  #distribute(report: SharedReport, head: ReportHead, link: WatchLink): void {
    let change: ReportedChange | undefined;
    readRecords(report.bytes, {
      changed: (id, entry, at) => {
        const { revision } = entry;
        const watch = this.#watches.get(id);
        // Skip the change if the watch is closed, or if another node has already reported it.
        if (watch === undefined || revision <= this.seenBy(watch) || watch.skips(entry)) return;
        if (change?.at !== at) change = { report, at, revision };
        watch.backlog.add(change);
        this.#unfinished.add(watch);
      },
      missed: (id, revision) => {
        const watch = this.#watches.get(id);
        const seen = watch === undefined ? none : this.seenBy(watch);
        if (seen < revision) watch?.fail(compacted(seen, Math.max(revision, head.oldest)));
      },
    });
    for (const watch of this.#unfinished) {
      watch.seen = Math.max(watch.seen, watch.backlog.complete(head.covered));
      if (!watch.backlog.hasIncompleteRevision) this.#unfinished.delete(watch);
      watch.serve();
    }
    if (link.coversStandbyWatches(head.lastId)) this.#cover(head);
    if (head.isMilestone) this.#releaseHistory();
    this.#parts.onReport(head, change !== undefined);
  }

  /**
   * Advances `#covered` to a report's revision, and removes the watches that the report covers from
   * `#new`.
   */
  #cover({ covered, lastId, isAtEnd }: ReportHead): void {
    if (isAtEnd && this.#lastTrustedId < this.#lastLinkId) {
      this.#lastTrustedId = this.#lastLinkId;
      this.#flushSoon();
    }
    if (isAtEnd && covered < this.#covered) this.#parts.onBehind();
    if (covered < this.#covered) return;
    this.#covered = covered;
    if (this.#new.size === 0) return;
    this.#newFloor = none;
    for (const watch of this.#new) {
      if (isAtEnd && covered < watch.seen) this.#parts.onBehind();
      if (watch.id <= lastId) this.#new.delete(watch);
      else this.#newFloor = Math.min(this.#newFloor, watch.seen);
    }
  }

  /** Lets the nodes discard the history that all watches have received. */
  #releaseHistory(): void {
    this.#parts.holds.release();
    for (const link of this.#links.values()) if (!link.isServing) link.scheduleFloorUpdate();
    this.#setTimer();
  }

  /**
   * Chooses the node that serves the watches. This is where they resume after a leader change.
   *
   * The leader is preferred, because only the leader is known to see all changes; any other node
   * may be partitioned. However, a node that has only just learned of the watches cannot tell what
   * they missed, so a _trusted_ node (see `#lastTrustedId`) takes precedence over it.
   */
  #resumeAtBestNode(): void {
    const old = this.#serving;
    const { leaderId } = this.#parts.routing;
    const leader = leaderId === undefined ? undefined : this.#links.get(leaderId);
    const all = [leader, old, ...this.#links.values()].filter((one) => one !== undefined);
    const responsive = all.filter(({ isUnresponsive }) => !isUnresponsive);
    const hasOld = this.#watches.size > this.#new.size;
    const trusted = hasOld ? responsive.find(({ id }) => id <= this.#lastTrustedId) : undefined;
    const link = trusted ?? responsive[0] ?? old ?? all[0];
    // Only a report can make the leader's link trusted, and a partitioned serving node has no
    // reason to send one, so request it.
    if (link === old && link !== leader && leader?.isUnresponsive === false) link?.requestReport();
    if (link === old || link === undefined) return;
    if (old !== undefined) {
      this.#drop(old);
      this.#open(old.nodeId).requestedAtMs = old.requestedAtMs;
    }
    this.#serving = link;
    link.startServing();
    link.flush();
  }

  #open(nodeId: NodeId): WatchLink {
    this.#lastLinkId = this.#parts.nextLinkId();
    const link = new WatchLink(this.#parts, this, { id: this.#lastLinkId, nodeId });
    for (const watch of this.#watches.values()) link.open(watch);
    // The node must learn of the new link even if the watches close first, or it would keep the
    // previous link.
    link.scheduleFloorUpdate();
    this.#links.set(nodeId, link);
    return link;
  }

  /**
   * Replaces the link to a node that has forgotten the watches, so that they are registered again.
   */
  #replace(link: WatchLink): void {
    this.#drop(link);
    this.#open(link.nodeId);
    this.review();
    this.#setTimer();
  }

  #drop(link: WatchLink): void {
    this.#links.delete(link.nodeId);
    if (link !== this.#serving) return;
    this.#serving = undefined;
    for (const watch of this.#unfinished) watch.backlog.dropIncomplete();
    this.#unfinished.clear();
  }

  /**
   * Flushes at the end of the tick. This delays acknowledging a report until the application has
   * had a chance to read its changes.
   */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#parts.whenTickEnds(() => {
      this.#isFlushDue = false;
      this.review();
      this.#serving?.flush();
      this.#setTimer();
    });
  }

  #setTimer(): void {
    let delayMs = this.#watches.size > 0 ? idleProbeMs : none;
    for (const link of this.#links.values()) {
      if (link.hasWork) delayMs = standbyMs;
      else if (link.isInDoubt) delayMs = Math.min(delayMs, probeMs);
    }
    if (delayMs >= (this.#timer?.delayMs ?? none)) return;
    this.#timer?.timer[Symbol.dispose]();
    const options = { keepsAlive: false, isPoll: delayMs === idleProbeMs };
    const timer = this.#parts.clock.setTimer(delayMs, this.#pass, options);
    this.#timer = { timer, delayMs };
  }

  readonly #pass = (): void => {
    this.#timer = undefined;
    this.review();
    for (const link of this.#links.values()) {
      link.check();
      link.flush();
    }
    this.#setTimer();
  };
}
