/**
 * Streams changes to one client's watches at one node. A feed is a cursor in the store's change
 * history, and it collects the matching changes into messages called reports. `watches.ts` drives
 * each feed: it calls `begin`, then `recordMatch` and `add` for each matching change, and then
 * `finish`.
 *
 *     history   ……………│…………………………│……………………│
 *                 rewindTo     position      end
 *
 * All watches of a feed share one position. A new watch that starts earlier rewinds the feed, and
 * the other watches skip the changes that they have already received.
 *
 * A client registers its watches at every node, but only one node serves them. A feed sends only at
 * the serving node, and only while the client keeps acknowledging reports. Otherwise the feed stays
 * in place until the history needs to discard that position. The feed then advances, and records
 * which watches missed a change. A watch on a range without changes therefore misses nothing,
 * however long its client is unresponsive.
 */
import type { OrderedChannel } from '../../protocol/ordered-channel.ts';
import { PieceBuffer, pieceBytes } from '../../protocol/snapshot-format.ts';
import {
  addIds,
  addMissed,
  type ReportHead,
  reportHeadBytes,
  type WatchRequest,
  type WatchRow,
  writeReportHead,
} from '../../protocol/watch-message.ts';
import type { ChangeNumber, History } from '../../state-machine/keys/history.ts';
import { firstRevision, type Records } from '../../state-machine/keys/records.ts';
import { addEntry } from '../../state-machine/queries/range-read.ts';
import type { NodeBounds } from '../bounds.ts';
import type { WatchIndex } from './watch-index.ts';

export interface FedWatch extends WatchRow {
  readonly feed: WatchFeed;
  /** The first change that this watch has neither received nor missed. */
  next: ChangeNumber;
}

const none = Number.POSITIVE_INFINITY;

export class WatchFeed {
  readonly channel: OrderedChannel;
  readonly watches: Map<number, FedWatch> = new Map();
  /** The next change to examine. */
  position: ChangeNumber = 0;
  /** Whether the client has chosen this node to send it the changes. */
  isServing = false;
  readonly #index: WatchIndex<FedWatch>;
  readonly #bounds: NodeBounds;
  /**
   * The position that the feed has to rewind to for new watches. Those with an id above
   * `#admittedId` are inactive until then.
   */
  #rewindTo: ChangeNumber = none;
  #admittedId = 0;
  #lastId = 0;
  /**
   * The feed does not rewind before it has reached this change. Otherwise new watches could starve
   * the others.
   */
  #passEnd: ChangeNumber = 0;
  /**
   * The newest revision that each watch has missed, by watch id. Kept until the client is notified.
   */
  readonly #missed = new Map<number, number>();
  /**
   * The number of history gaps (revisions skipped by a restore) that the watches were checked
   * against.
   */
  #gapCount = 0;
  /** The ids of the watches that match the current change. */
  #matchedIds: number[] = [];
  #report: PieceBuffer | undefined;
  #isReportWanted = false;
  /**
   * The last progress update: the newest watch id and the revision that it covered, and the feed's
   * position in bytes of history.
   */
  #milestone = { lastId: 0, covered: 0, offset: 0 };

  constructor(channel: OrderedChannel, index: WatchIndex<FedWatch>, bounds: NodeBounds) {
    this.#bounds = bounds;
    this.channel = channel;
    this.#index = index;
  }

  get maySend(): boolean {
    return this.isServing && this.channel.unconfirmedBytes < this.#bounds.reportWindowBytes;
  }

  /** The oldest change that the history must keep for this feed. */
  get oldestUnread(): ChangeNumber {
    return this.watches.size === 0 ? none : Math.min(this.position, this.#rewindTo);
  }

  /**
   * Applies a client's request: closes and opens watches, and skips changes that the client already
   * has.
   */
  handleRequest(request: WatchRequest, history: History): void {
    for (const id of request.closed) this.close(id);
    const covered = history.after(request.covered);
    this.position = Math.max(this.position, covered);
    this.#rewindTo = Math.max(this.#rewindTo, covered);
    for (const row of request.opened) if (row.id > this.#lastId) this.#open(row, history);
    this.isServing ||= request.isServing;
    this.#isReportWanted ||= request.wantsReport;
  }

  close(id: number): void {
    const watch = this.watches.get(id);
    if (watch === undefined) return;
    this.watches.delete(id);
    this.#missed.delete(id);
    this.#index.remove(watch);
  }

  /**
   * Starts a pass over the history, rewinding for new watches if that is due. Returns the change
   * before which the pass should stop.
   */
  begin(history: History): ChangeNumber {
    if (this.watches.size === 0) return this.position;
    if (this.#gapCount < history.gaps.length) {
      // A watch may have been opened before the node applied the gap, so check all watches again.
      this.#gapCount = history.gaps.length;
      for (const watch of this.watches.values()) this.#checkStart(watch, history);
    }
    const { position } = this;
    const mayWait = this.isServing && position < this.#passEnd && this.#rewindTo < position;
    if (this.#rewindTo < none && !(mayWait && this.#rewindTo >= history.firstKept)) {
      this.position = Math.min(position, this.#rewindTo);
      this.#passEnd = history.end;
      this.#rewindTo = none;
      this.#admittedId = this.#lastId;
    }
    if (!this.maySend) return history.firstKept;
    if (this.#missed.size > 0) this.#addMissed();
    return history.end;
  }

  /**
   * Records that a change is in a watch's range. Returns true if the caller must then call `add`
   * for this change, which happens at most once per change.
   */
  recordMatch(watch: FedWatch, change: ChangeNumber, revision: number): boolean {
    if (watch.id > this.#admittedId || change < watch.next || revision <= watch.since) return false;
    watch.next = change + 1;
    if (this.maySend) return this.#matchedIds.push(watch.id) === 1;
    this.#missed.set(watch.id, revision);
    return false;
  }

  /**
   * Adds a change to the report, with the ids of the watches that it matched. Returns true if the
   * report is full.
   */
  add(records: Records, change: ChangeNumber): boolean {
    const report = this.#openReport();
    addIds(report, this.#matchedIds);
    addEntry(report, records, records.history.keyOf(change), records.history.versionOf(change));
    this.#matchedIds = [];
    return report.at >= this.#bounds.reportBytesWanted;
  }

  /**
   * Sends the report if it has contents, if the client requested one, or if a progress update (a
   * milestone) is due.
   */
  finish({ history, revision }: Records): void {
    if (this.watches.size === 0 || !this.maySend) return;
    const { position } = this;
    const isAtEnd = position >= history.end;
    const covered = isAtEnd ? revision : history.revisionOf(position) - 1;
    const offset = history.bytesWritten - history.bytesFrom(position);
    const last = this.#milestone;
    const isMilestone =
      offset - last.offset >= this.#bounds.milestoneBytes ||
      (isAtEnd && (this.#admittedId > last.lastId || last.covered < history.available));
    if (this.#report === undefined && !isMilestone && !(isAtEnd && this.#isReportWanted)) return;
    // If the feed stopped early, send another report later: the client must learn when its last
    // revision is complete.
    this.#isReportWanted = !isAtEnd;
    if (isMilestone) this.#milestone = { lastId: this.#admittedId, covered, offset };
    this.#post(history, { isMilestone, isAtEnd, isReset: false, covered });
  }

  /** Notifies the client that it has to register its watches again. */
  reset(history: History): void {
    this.#post(history, { isMilestone: false, isAtEnd: false, isReset: true, covered: 0 });
  }

  #open({ id, since, start, end }: WatchRow, history: History): void {
    const { available } = history;
    const next = history.after(Math.max(since, available));
    if (this.watches.size === 0) {
      this.position = next;
      this.#rewindTo = none;
      this.#passEnd = 0;
    }
    const watch: FedWatch = { id, since, start, end, feed: this, next };
    if (Math.max(since, firstRevision) < available) this.#missed.set(id, available);
    this.#checkStart(watch, history);
    this.watches.set(id, watch);
    this.#index.add(watch);
    this.#lastId = id;
    this.#rewindTo = Math.min(this.#rewindTo, next);
  }

  /**
   * Marks a watch as having missed changes if it starts in a history gap. Its client has then seen
   * changes that were lost in a restore, or that belong to a store that was wiped.
   */
  #checkStart({ id, since }: WatchRow, history: History): void {
    const after = history.pastGap(since);
    if (after > since) this.#missed.set(id, after);
  }

  #addMissed(): void {
    const report = this.#openReport();
    for (const [id, revision] of this.#missed) addMissed(report, id, revision);
    this.#missed.clear();
  }

  #openReport(): PieceBuffer {
    if (this.#report !== undefined) return this.#report;
    this.#report = spareBuffer ?? new PieceBuffer(2 ** 12);
    this.#report.at = reportHeadBytes;
    spareBuffer = undefined;
    return this.#report;
  }

  #post(history: History, head: Omit<ReportHead, 'lastId' | 'oldest' | 'lagBytesMax'>): void {
    const report = this.#openReport();
    const { available: oldest, lagBytesMax } = history;
    const { isMilestone, isAtEnd, isReset, covered } = head;
    const lastId = this.#admittedId;
    writeReportHead(report, {
      isMilestone,
      isAtEnd,
      isReset,
      covered,
      lastId,
      oldest,
      lagBytesMax,
    });
    const wantsResponse = this.channel.unconfirmedBytes + report.at > this.#bounds.confirmBytes;
    this.channel.post(report.take(), { wantsResponse });
    this.#report = undefined;
    if (report.bytes.length <= 2 * pieceBytes) spareBuffer = report;
  }
}

/** The buffer of the last report, which the next report of any feed reuses. */
let spareBuffer: PieceBuffer | undefined;
