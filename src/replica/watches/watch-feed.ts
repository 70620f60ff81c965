/**
 * The watches of one client at one node, and the position in the history up to which they are
 * served.
 *
 *     history   ……………│…………………………│……………………│
 *                 rewindTo     position      end
 *
 * All watches of a feed share one position. A new watch that begins earlier makes the feed go back,
 * and the others skip what they have had.
 *
 * A feed sends while it serves and its client confirms. Otherwise it stays where it is, until the
 * history wants to forget that position. Then it moves on, and notes which watches miss a change.
 * So a watch whose range is quiet misses nothing, however long its client is silent.
 */
import type { OrderedChannel } from '../../protocol/ordered-channel.js';
import { PieceBuffer, pieceBytes } from '../../protocol/snapshot-format.js';
import {
  addIds,
  addMissed,
  type ReportHead,
  reportHeadBytes,
  type WatchRequest,
  type WatchRow,
  writeReportHead,
} from '../../protocol/watch-message.js';
import type { ChangeNumber, History } from '../../state-machine/keys/history.js';
import { firstRevision, type Records } from '../../state-machine/keys/records.js';
import { addEntry } from '../../state-machine/queries/range-read.js';
import type { NodeBounds } from '../bounds.js';
import type { WatchIndex } from './watch-index.js';

export interface FedWatch extends WatchRow {
  readonly feed: WatchFeed;
  /** It has had all earlier changes, or has missed them. */
  next: ChangeNumber;
}

const none = Number.POSITIVE_INFINITY;

export class WatchFeed {
  readonly channel: OrderedChannel;
  readonly watches: Map<number, FedWatch> = new Map();
  /** The next change to look at. */
  position: ChangeNumber = 0;
  isServing = false;
  readonly #index: WatchIndex<FedWatch>;
  readonly #bounds: NodeBounds;
  /** Watches after `#admittedId` wait until the feed goes back to `#rewindTo`. */
  #rewindTo: ChangeNumber = none;
  #admittedId = 0;
  #lastId = 0;
  /** The feed does not go back before it has come here, or new watches could starve the others. */
  #passEnd: ChangeNumber = 0;
  /** The newest revision that a watch has missed, by its id, until the client is told. */
  readonly #missed = new Map<number, number>();
  /** The gaps of the history that the watches were compared with. */
  #gapCount = 0;
  /** The watches that the present change concerns. */
  #hits: number[] = [];
  #report: PieceBuffer | undefined;
  #isReportWanted = false;
  #milestone = { lastId: 0, covered: 0, offset: 0 };

  constructor(channel: OrderedChannel, index: WatchIndex<FedWatch>, bounds: NodeBounds) {
    this.#bounds = bounds;
    this.channel = channel;
    this.#index = index;
  }

  get maySend(): boolean {
    return this.isServing && this.channel.unconfirmedBytes < this.#bounds.reportWindowBytes;
  }

  /** The history must keep this change and all later ones. */
  get unread(): ChangeNumber {
    return this.watches.size === 0 ? none : Math.min(this.position, this.#rewindTo);
  }

  /** Does what the client asks for. */
  take(request: WatchRequest, history: History): void {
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

  /** Goes back for new watches if it is time. Returns the change before which it should stop. */
  begin(history: History): ChangeNumber {
    if (this.watches.size === 0) return this.position;
    if (this.#gapCount < history.gaps.length) {
      // A watch may come before the node has applied the gap.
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

  /** A change is in the range of a watch. True if the feed has to `add` this change. */
  hit(watch: FedWatch, change: ChangeNumber, revision: number): boolean {
    if (watch.id > this.#admittedId || change < watch.next || revision <= watch.since) return false;
    watch.next = change + 1;
    if (this.maySend) return this.#hits.push(watch.id) === 1;
    this.#missed.set(watch.id, revision);
    return false;
  }

  /** Adds a change to the report, for the watches that it has hit. True if the report is full. */
  add(records: Records, change: ChangeNumber): boolean {
    const report = this.#openReport();
    addIds(report, this.#hits);
    addEntry(report, records, records.history.keyOf(change), records.history.versionOf(change));
    this.#hits = [];
    return report.at >= this.#bounds.reportBytesWanted;
  }

  /** Posts the report, if there is something to say. */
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
    // The client must hear when its last revision is whole.
    this.#isReportWanted = !isAtEnd;
    if (isMilestone) this.#milestone = { lastId: this.#admittedId, covered, offset };
    this.#post(history, { isMilestone, isAtEnd, isReset: false, covered });
  }

  /** Tells the client that it has to name its watches again. */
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

  /** Whoever knows a revision in a gap knows changes that this store has lost. */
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
    this.#report = spare ?? new PieceBuffer(2 ** 12);
    this.#report.at = reportHeadBytes;
    spare = undefined;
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
    const wantsAnswer = this.channel.unconfirmedBytes + report.at > this.#bounds.confirmBytes;
    this.channel.post(report.take(), { wantsAnswer });
    this.#report = undefined;
    if (report.bytes.length <= 2 * pieceBytes) spare = report;
  }
}

/** The buffer of the last report, for the next one of any feed. */
let spare: PieceBuffer | undefined;
