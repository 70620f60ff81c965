/**
 * Checkpoint: saves the state from time to time, a piece in each turn, and trims the part of the
 * log that nobody needs any more.
 *
 *      1, 2, …       trimmed │ trailing log, for followers that lag │ not in a snapshot yet
 *                                                            snapshotIndex
 */

import type { StateImage } from '../machine/state-image.js';
import type { SnapshotSink } from '../storage/storage.js';
import type { ReplicaParts } from './replica.js';
import { type SnapshotOrder, stateTooLarge } from './snapshot-order.js';

/**
 * Room that is kept free in the log, in entries of the largest size and in rows. A proposal leaves
 * more room than a follower that stores it: equal logs may take different room, and what was
 * proposed must fit everywhere. The no-op of a new leader must always fit.
 */
const reserves = {
  propose: { entryBytes: 8, entries: 2048 },
  store: { entryBytes: 3, entries: 1024 },
} as const;

/** A state that is being saved. */
interface Saving {
  readonly index: number;
  readonly term: number;
  /** Undefined if this is only an export. An export must work when the node's disk is full. */
  readonly sink: SnapshotSink | undefined;
  readonly image: StateImage;
  readonly orders: readonly SnapshotOrder[];
  /** The value of `#bytesSince` when saving began. */
  readonly bytesBefore: number;
  byteLength: number;
}

/** A log of this size is read and applied in a few ms. */
const hastenBytes = 2 ** 20;
/** Most pieces that one turn saves: each takes up to a few ms. */
const piecesMax = 4;

export class Checkpoint {
  readonly #parts: ReplicaParts;
  /** What of the log proposals may fill: all but the reserve. */
  readonly #room: { readonly bytes: number; readonly entries: number };
  #bytesSince = 0;
  #entriesSince = 0;
  #saving: Saving | undefined;
  #orders: SnapshotOrder[] = [];

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    const { logBytesMax, entriesMax } = parts.storage.usage;
    const { entryBytesMax } = parts.limits;
    const reserve = reserves.propose;
    this.#room = {
      bytes: Math.max(entryBytesMax, logBytesMax - reserve.entryBytes * entryBytesMax),
      entries: Math.max(1, entriesMax - reserve.entries),
    };
  }

  /** Whether the log can take `byteLength` more and still has the reserve for this purpose. */
  hasRoomFor(byteLength: number, purpose: keyof typeof reserves): boolean {
    const { storage, limits } = this.#parts;
    const { logBytes, logBytesMax, entries, entriesMax } = storage.usage;
    const reserve = reserves[purpose];
    const bytesWanted = logBytes + byteLength + reserve.entryBytes * limits.entryBytesMax;
    return bytesWanted <= logBytesMax && entries + reserve.entries <= entriesMax;
  }

  /** Whether the state is being saved. */
  get isSaving(): boolean {
    return this.#saving !== undefined;
  }

  /** An entry was applied. */
  note(byteLength: number): void {
    this.#bytesSince += byteLength;
    this.#entriesSince += 1;
  }

  /** The state was replaced by a snapshot that the leader sent. */
  forget(): void {
    this.#saving?.sink?.abandon();
    this.#giveUp();
    this.#bytesSince = 0;
    this.#entriesSince = 0;
  }

  /** Queues an export. It starts once `minIndex` is applied. */
  order(order: SnapshotOrder): void {
    this.#orders.push(order);
  }

  /** Nobody waits any longer for these orders. */
  cancelOrders(reason: Error, isMeant: (order: SnapshotOrder) => boolean = () => true): void {
    for (const order of [...this.#orders, ...(this.#saving?.orders ?? [])]) {
      if (isMeant(order)) order.fail(reason);
    }
    this.#orders = this.#orders.filter((order) => !isMeant(order));
  }

  /** Does a piece of the work that is due at `lastApplied`; true when there is more. */
  step(lastApplied: number): boolean {
    const { raft, storage } = this.#parts;
    // A snapshot on its way to a follower is kept while newer ones are taken. If each of them made
    // the transfer start again, a follower of a node with a short log might never catch up.
    storage.snapshots.keep(raft.transfer);
    if (this.#saving === undefined && (this.#isDue() || this.#isOrdered(lastApplied))) {
      this.#begin(lastApplied, this.#isDue() ? 'checkpoint' : 'export');
    }
    if (this.#saving === undefined) return false;
    if (this.#write(this.#saving)) return true;
    // Asks for another turn if an export or a checkpoint is now due.
    return this.#isOrdered(lastApplied) || this.#isDue();
  }

  /**
   * As `step`, but without waiting until a checkpoint is due: for a node that is about to close, so
   * that its next life need not apply a long log.
   */
  hasten(lastApplied: number): boolean {
    if (this.#saving === undefined && this.#bytesSince >= hastenBytes) {
      this.#begin(lastApplied, 'checkpoint');
    }
    if (this.#saving === undefined) return false;
    return this.#write(this.#saving) || this.#bytesSince >= hastenBytes;
  }

  /**
   * Trims entries that are in a snapshot and that all followers hold. A log that fills more than a
   * quarter of the room is trimmed further: a follower that lags behind that gets a snapshot.
   */
  trim(): void {
    const { raft, storage } = this.#parts;
    const index = Math.min(
      storage.log.snapshotIndex,
      raft.stableIndex,
      Math.max(raft.replicatedByAll, this.#trailingIndex()),
      this.#neededIndex(),
    );
    if (index < storage.log.firstIndex) return;
    storage.trim(index);
    raft.compact(index);
  }

  #trailingIndex(): number {
    const { raft, storage } = this.#parts;
    const room = this.#room;
    const byCount = storage.log.lastIndex - Math.floor(room.entries / 4);
    return Math.max(raft.indexLeaving(Math.floor(room.bytes / 4)), byCount);
  }

  /** A follower that gets a snapshot needs the entries behind it next; kept while there is room. */
  #neededIndex(): number {
    const { transfer } = this.#parts.raft;
    return transfer === undefined || this.#isCrowded ? Number.POSITIVE_INFINITY : transfer.index;
  }

  get #isCrowded(): boolean {
    const { storage } = this.#parts;
    const room = this.#room;
    const { logBytes, entries } = storage.usage;
    return logBytes > room.bytes / 2 || entries > room.entries / 2;
  }

  /**
   * The larger the state, the longer saving takes. So a state larger than the interval is saved
   * less often, and the work for each applied byte stays constant. A log that fills up cannot wait:
   * once it is full, nothing is applied that would make a checkpoint due.
   */
  #isDue(): boolean {
    const { raft, storage, limits } = this.#parts;
    const room = this.#room;
    const patience = Math.min(2 * storage.usage.snapshotBytes, room.bytes / 4);
    const isDue =
      this.#bytesSince >= Math.max(limits.checkpointBytes, patience) ||
      this.#entriesSince >= room.entries / 4;
    const relieves = this.#bytesSince >= room.bytes / 8 || this.#entriesSince >= room.entries / 8;
    // While a snapshot is under way to a follower, a new one needs room beside it.
    return this.#isCrowded ? relieves : isDue && raft.transfer === undefined;
  }

  #isOrdered(lastApplied: number): boolean {
    for (const { options } of this.#orders) if (options.minIndex <= lastApplied) return true;
    return false;
  }

  #begin(index: number, purpose: 'checkpoint' | 'export'): void {
    const { storage, machine } = this.#parts;
    const term = storage.log.termAt(index) ?? 0;
    const sink = purpose === 'checkpoint' ? storage.beginSnapshot({ index, term }) : undefined;
    if (sink !== undefined) {
      this.#bytesSince = 0;
      this.#entriesSince = 0;
    }
    const orders = this.#orders.filter(({ options }) => options.minIndex <= index);
    this.#orders = this.#orders.filter((order) => !orders.includes(order));
    const image = machine.snapshot(storage.usage.snapshotBytesMax);
    const bytesBefore = this.#bytesSince;
    this.#saving = { index, term, sink, image, orders, bytesBefore, byteLength: 0 };
    for (const order of orders) order.begin({ index, term });
  }

  #write(saving: Saving): boolean {
    const { image, sink } = saving;
    if (sink?.isAbandoned) return this.#giveUp();
    const { snapshotBytesMax } = this.#parts.storage.usage;
    const appliedBytes = this.#bytesSince - saving.bytesBefore;
    // Saves as many bytes as were applied meanwhile: else the log could fill up before the end.
    for (let pieces = 1; ; pieces += 1) {
      const piece = image.next();
      if (piece === undefined) break;
      saving.byteLength += piece.byteLength;
      // A state that is too large is not saved. Nothing is lost: the log keeps it, and fills up.
      if (sink?.write(piece) === 'full' || saving.byteLength > snapshotBytesMax) {
        for (const order of saving.orders) order.fail(stateTooLarge());
        return this.#end();
      }
      for (const order of saving.orders) order.write(piece);
      if (saving.byteLength >= appliedBytes || pieces === piecesMax) return true;
    }
    const { index, term, orders } = saving;
    if (sink?.finish() === 'ok') this.#parts.raft.snapshotTaken(index, term);
    for (const order of orders) order.finish({ index, term });
    this.#end();
    this.trim();
    return false;
  }

  /** Another snapshot has taken the place of this one. Its orders get the next one. */
  #giveUp(): false {
    this.#orders.push(...(this.#saving?.orders ?? []));
    return this.#end();
  }

  #end(): false {
    this.#saving?.image.close();
    this.#saving = undefined;
    return false;
  }
}
