/**
 * The watches of a client that go the same way: to the leader, or to one node and to no other.
 *
 * Every node on that way knows them, but only one serves them. If that one fails, they resume at
 * the next one. It can say which ranges were quiet, even if its history no longer reaches back so
 * far.
 *
 * A report says up to which revision all watches are served. So a change costs nothing here for the
 * watches that it does not concern.
 */

import type { Frame } from '../../actor/mailbox/mailbox.js';
import { compacted } from '../../api/refusal.js';
import type { Timer } from '../../base/time/clock.js';
import { type ReportHead, readRecords, readReportHead } from '../../protocol/watch-message.js';
import type { NodeId } from '../../raft/index.js';
import type { ReportedChange, SharedReport } from './backlog.js';
import type { Holds } from './history-holds.js';
import type { ClientWatch, WatchOwner } from './watch.js';
import { calmMs, type LinkOwner, type LinkParts, repeatMs, WatchLink } from './watch-link.js';

export interface TableParts extends LinkParts {
  readonly holds: Holds;
  readonly whenTickEnds: (callback: () => void) => void;
  /** A number for a new link, higher than all before it. */
  readonly nextLinkId: () => number;
  /** A call of `next` has begun to wait. */
  readonly onWaiting: (table: WatchTable) => void;
  /** A report has been handed out. */
  readonly onReport: (head: ReportHead, hasChanges: boolean) => void;
  /** The node has nothing more to report, but is behind a revision that a watch has seen. */
  readonly onBehind: () => void;
  readonly onForget: (watch: ClientWatch) => void;
  /** Why no node on the way will ever answer; `undefined` if one may. */
  readonly failureOf: (pin: NodeId | undefined) => unknown;
}

/** Nodes that stand by hear of a watch after this time. Many watches have ended by then. */
const standbyMs = 20;

const none = Number.POSITIVE_INFINITY;

export class WatchTable implements WatchOwner, LinkOwner {
  readonly topic: number;
  readonly #parts: TableParts;
  readonly #pin: NodeId | undefined;
  readonly #watches = new Map<number, ClientWatch>();
  readonly #links = new Map<NodeId, WatchLink>();
  #serving: WatchLink | undefined;
  /** All watches but the new ones have got their changes up to this revision. */
  #covered = 0;
  /** Links with a higher id were opened since the watches were last up to date. */
  #lastTrustedId = 0;
  #lastLinkId = 0;
  /** Watches that no report has covered yet, and a revision that all of them have seen. */
  readonly #new = new Set<ClientWatch>();
  #newFloor = none;
  /** Watches that have a part of a revision. */
  readonly #unfinished = new Set<ClientWatch>();
  /** Watches for which a call of `next` waits. */
  #waiting = 0;
  #isFlushDue = false;
  #timer: { readonly timer: Timer; readonly delayMs: number } | undefined;

  constructor(parts: TableParts, pin: NodeId | undefined) {
    this.#parts = parts;
    this.#pin = pin;
    this.topic = pin === undefined ? 0 : 1;
  }

  get floor(): number {
    const hasOld = this.#watches.size > this.#new.size;
    return Math.min(hasOld ? this.#covered : none, this.#new.size > 0 ? this.#newFloor : none);
  }

  seenBy(watch: ClientWatch): number {
    return this.#new.has(watch) ? watch.seen : Math.max(watch.seen, this.#covered);
  }

  add(watch: ClientWatch): void {
    // The death of a node must not end a watch that begins after it.
    if (this.#serving?.isAlive === false) this.review();
    this.#watches.set(watch.id, watch);
    this.#newFloor = Math.min(this.#new.size > 0 ? this.#newFloor : none, watch.seen);
    this.#new.add(watch);
    this.#parts.holds.need(watch.seen);
    for (const link of this.#links.values()) link.open(watch);
    // The first one goes at once, because the thread may block before its tick ends.
    if (this.#isFlushDue) return;
    this.review();
    this.#serving?.flush();
    this.#flushSoon();
  }

  remove(watch: ClientWatch): void {
    // It may end before it was added.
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

  countWaiting(change: 1 | -1): void {
    this.#waiting += change;
    if (change > 0) this.#parts.onWaiting(this);
  }

  /** Whether a call of `next` waits, and changes up to this revision may still be on their way. */
  isBehind(revision: number): boolean {
    return this.#waiting > 0 && (this.#new.size > 0 || this.#covered < revision || !this.#serving);
  }

  askForReport(): void {
    this.#serving?.askForReport();
    this.#serving?.flush();
    this.#setTimer();
  }

  receive(nodeId: NodeId, frame: Frame): void {
    const link = this.#links.get(nodeId);
    if (link?.id !== frame.correlationId) return;
    const bytes = link.receive(frame);
    if (link !== this.#serving) link.flush();
    // The leader may have been silent until now.
    if (link.hasWork || !link.isServing) this.#flushSoon();
    if (bytes === undefined) return;
    const head = readReportHead(bytes);
    if (head.isReset) this.#replace(link);
    else if (link === this.#serving) this.#handOut({ bytes, users: 0 }, head, link);
  }

  /** Makes up for nodes that have died or come back, and lets the right one serve. */
  review(): void {
    const { routing } = this.#parts;
    for (const link of this.#links.values()) {
      if (link.isAlive) continue;
      this.#drop(link);
      // A watch at one node ends with that incarnation of the node.
      if (this.#pin !== undefined) this.#failAll();
    }
    if (this.#watches.size === 0) return;
    const ids = this.#pin === undefined ? routing.ids : [this.#pin];
    for (const nodeId of ids)
      if (!this.#links.has(nodeId) && routing.isAlive(nodeId)) this.#open(nodeId);
    this.#resumeAtBestNode();
    // The link to a new node may still be on its way.
    const mayCome = this.#pin !== undefined && routing.incarnation(this.#pin) !== 0;
    if (this.#serving === undefined && !mayCome) this.#failAll();
    this.#setTimer();
  }

  /** The client has stopped. */
  close(): void {
    this.#links.clear();
    this.#serving = undefined;
    this.#timer?.timer[Symbol.dispose]();
  }

  /** Ends all watches, unless a node may still come back for them. */
  #failAll(): void {
    const failure = this.#parts.failureOf(this.#pin);
    if (failure !== undefined) for (const watch of this.#watches.values()) watch.fail(failure);
  }

  #handOut(report: SharedReport, head: ReportHead, link: WatchLink): void {
    let change: ReportedChange | undefined;
    readRecords(report.bytes, {
      changed: (id, { revision }, at) => {
        const watch = this.#watches.get(id);
        // Another node has reported it already.
        if (watch === undefined || revision <= this.seenBy(watch)) return;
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
      if (!watch.backlog.hasPart) this.#unfinished.delete(watch);
      watch.serve();
    }
    if (head.lastId >= link.lastStandbyId) this.#cover(head);
    if (head.isMilestone) this.#letGo();
    this.#parts.onReport(head, change !== undefined);
  }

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

  /** The nodes need not keep what all watches have got. */
  #letGo(): void {
    this.#parts.holds.release();
    for (const link of this.#links.values()) if (!link.isServing) link.tellFloor();
    this.#setTimer();
  }

  /**
   * Chooses the node that serves the watches: after a change of leader, they resume here.
   *
   * Only the leader is known to hear of all changes: any other node may be cut off. But a node that
   * has just learnt of the watches cannot say what they have missed, so another one is first.
   */
  #resumeAtBestNode(): void {
    const old = this.#serving;
    const { leaderId } = this.#parts.routing;
    const leader = leaderId === undefined ? undefined : this.#links.get(leaderId);
    const all = [leader, old, ...this.#links.values()].filter((one) => one !== undefined);
    const answering = all.filter(({ isSilent }) => !isSilent);
    const hasOld = this.#watches.size > this.#new.size;
    const trusted = hasOld ? answering.find(({ id }) => id <= this.#lastTrustedId) : undefined;
    const link = trusted ?? answering[0] ?? old ?? all[0];
    // Only a report makes the leader trusted, and a node that is cut off has no reason for one.
    if (link === old && link !== leader && leader?.isSilent === false) link?.askForReport();
    if (link === old || link === undefined) return;
    if (old !== undefined) {
      this.#drop(old);
      this.#open(old.nodeId).askedAtMs = old.askedAtMs;
    }
    this.#serving = link;
    link.isServing = true;
    link.flush();
  }

  #open(nodeId: NodeId): WatchLink {
    this.#lastLinkId = this.#parts.nextLinkId();
    const link = new WatchLink(this.#parts, this, { id: this.#lastLinkId, nodeId });
    for (const watch of this.#watches.values()) link.open(watch);
    // The node must hear of it even if the watches end first, or it would keep the link before it.
    link.tellFloor();
    this.#links.set(nodeId, link);
    return link;
  }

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
    for (const watch of this.#unfinished) watch.backlog.dropPart();
    this.#unfinished.clear();
  }

  /** A confirmation waits for the end of the tick, so that the program can read in between. */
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
    let delayMs = this.#watches.size > 0 ? calmMs : none;
    for (const link of this.#links.values()) {
      if (link.hasWork) delayMs = standbyMs;
      else if (link.isInDoubt) delayMs = Math.min(delayMs, repeatMs);
    }
    if (delayMs >= (this.#timer?.delayMs ?? none)) return;
    this.#timer?.timer[Symbol.dispose]();
    const options = { keepsAlive: false, isPoll: delayMs === calmMs };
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
