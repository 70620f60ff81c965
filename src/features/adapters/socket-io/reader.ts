/**
 * The receiving side of the socket.io adapter. It follows the store keys of all servers, including
 * its own, and delivers each message once and in order.
 *
 * Each server writes its messages as numbered frames, and has a presence key that says how far it
 * has read. The reader gets both from a store watch. If the store has compacted the history that
 * the watch needs, the reader scans the frames that still exist instead. Serial numbers reveal
 * duplicate frames, which are skipped, and missing ones, which are reported.
 */

import { isRaftError } from '../../../base/errors.ts';
import { sleep, systemClock } from '../../../base/time/clock.ts';
import type { Change, StoreEntry } from '../../../for-features.ts';
import { type OpenedStore, valueToJson } from '../namespace.ts';
import { Inbox } from './frames.ts';
import { type ServerRecord, valueToFrame } from './keys.ts';
import type { Scope } from './scope.ts';

export interface Listener {
  /** Receives a complete message. `revision` is that of the frame with its last piece. */
  onMessage(from: string, message: Buffer, revision: number): void;
  onLeft(id: string): void;
}

/** What the reader knows about a server from its presence key. */
export interface ServerState extends ServerRecord {
  /** The revision at which the server joined. It reads every frame written after that. */
  readonly joinedAt: number;
  /** The revision of the latest write to the presence key. */
  readonly revision: number;
  /** When we saw that write, on our monotonic clock. */
  readonly seenMs: number;
}

interface Sender {
  /** The serial number of the newest frame read from this sender. */
  serial: number;
  readonly inbox: Inbox;
}

/**
 * How many departed servers' serial numbers are remembered. A server that lost its lease may come
 * back and write a frame again, which must be recognized as a duplicate.
 */
const formerSendersMax = 1_024;

/** How long an incomplete message from a departed server is kept, in case the server comes back. */
const rejoinWaitMs = 60_000;

/** The pause between two scans if the watch delivered nothing after the first. */
const scanPauseMs = 10;

export class Reader {
  /** The servers whose presence keys exist, by id. */
  readonly servers: Map<string, ServerState> = new Map();
  /** All changes up to this revision have been read. `undefined` until the first scan finishes. */
  revision: number | undefined;
  /** The total size of all frames read so far. */
  bytesRead = 0;
  /** The revision of the newest frame read so far. */
  frameRevision = 0;
  /** Each sender's newest frame, for as long as it exists in the store. */
  readonly newestFrames: Map<string, { serial: number; revision: number }> = new Map();
  readonly #scope: Scope;
  readonly #listener: Listener;
  readonly #senders = new Map<string, Sender>();

  constructor(scope: Scope, listener: Listener) {
    this.#scope = scope;
    this.#listener = listener;
  }

  /** Returns the serial number of the newest frame read from a server, or 0. */
  serialOf(id: string): number {
    return this.#senders.get(id)?.serial ?? 0;
  }

  get hasOthers(): boolean {
    return this.servers.size > (this.servers.has(this.#scope.id) ? 1 : 0);
  }

  /** The revision up to which all servers have read the frames. 0 while our own key is missing. */
  get acknowledgedRevision(): number {
    if (!this.servers.has(this.#scope.id)) return 0;
    return Math.min(...Array.from(this.servers.values(), ({ read }) => read));
  }

  /** Reads until the server's scope is stopped. */
  async run(opened: OpenedStore): Promise<void> {
    let mustScan = true;
    await this.#scope.retry('read messages from the store', async (progressed) => {
      for (let scanned: number | undefined; ;) {
        try {
          if (mustScan) {
            await this.#scan(opened);
            [scanned, mustScan] = [this.revision, false];
          }
          await this.#follow(opened, progressed);
          throw new Error('The watch for new messages ended unexpectedly.');
        } catch (error) {
          // `RAFT_INVALID_OPTION` means that the store was replaced by one that has not reached our
          // revision.
          const hasGap =
            isRaftError(error, 'RAFT_COMPACTED') || isRaftError(error, 'RAFT_INVALID_OPTION');
          if (!hasGap || mustScan) throw error;
          mustScan = true;
          if (this.revision === scanned) await sleep(systemClock, scanPauseMs);
        }
      }
    });
  }

  async #follow(opened: OpenedStore, progressed: () => void): Promise<void> {
    const { keys, signal } = this.#scope;
    const watch = opened.store.watch(
      { prefix: keys.prefix },
      { since: this.revision ?? 0, signal },
    );
    // The application is not waiting for this watch, so it must not keep the process alive.
    (watch as { unref?(): void }).unref?.();
    for await (const { revision, changes } of watch) {
      for (const change of changes) this.#apply(change, opened);
      this.revision = revision;
      this.#scope.changed();
      progressed();
    }
  }

  /** Catches up by listing the keys that exist now, at startup or when the watch cannot resume. */
  async #scan(opened: OpenedStore): Promise<void> {
    const { keys, signal } = this.#scope;
    // The scan is not pinned to a revision, because a store without history could not serve that.
    let { revision } = await opened.store.atomic().commit({ signal });
    const frames: StoreEntry[] = [];
    const present = new Map<string, StoreEntry>();
    for await (const entry of opened.store.entries({ prefix: keys.prefix }, { signal })) {
      const name = keys.parse(entry.key);
      if (name?.serial !== undefined) frames.push(entry);
      else if (name) present.set(name.id, entry);
      revision = Math.max(revision, entry.revision);
    }
    for (const entry of present.values()) this.#apply({ type: 'set', ...entry }, opened);
    frames.sort((a, b) => a.revision - b.revision);
    for (const entry of frames) this.#apply({ type: 'set', ...entry }, opened);
    for (const [id, { sent }] of this.servers) {
      if (present.has(id)) this.#skipTo(id, sent);
      else this.#remove(id);
    }
    this.revision = revision;
    this.#scope.changed();
  }

  #apply(change: Change, { codec }: OpenedStore): void {
    const name = this.#scope.keys.parse(change.key);
    if (name === undefined) return;
    const { id, serial } = name;
    if (change.type === 'delete') {
      if (serial === undefined) this.#remove(id);
      else if (this.newestFrames.get(id)?.serial === serial) this.newestFrames.delete(id);
      return;
    }
    try {
      if (serial !== undefined) {
        this.#readFrame(id, serial, change);
        return;
      }
      const { read, sent } = valueToJson(change.value, codec) as ServerRecord;
      if (!Number.isInteger(read) || !Number.isInteger(sent))
        throw new Error(
          'The value is not a valid server registration. ' +
            "Check that no other code writes to the adapter's keys.",
        );
      const { createRevision: joinedAt, revision } = change;
      // A scan also returns unchanged keys, which must not count as activity of their server.
      const isKnown = this.servers.get(id)?.revision === revision;
      if (!isKnown)
        this.servers.set(id, { read, sent, joinedAt, revision, seenMs: systemClock.nowMs() });
    } catch (error) {
      this.#scope.reportCause(
        'skipped a key in the store that it could not read',
        error,
        'RAFT_VALUE_UNREADABLE',
      );
    }
  }

  #readFrame(id: string, serial: number, { value, revision }: StoreEntry): void {
    this.newestFrames.set(id, { serial, revision });
    // A new server skips the frames that were sent before it started.
    if (this.revision === undefined) {
      this.#skipTo(id, serial);
      return;
    }
    const frame = valueToFrame(value);
    this.bytesRead += frame.length;
    this.frameRevision = revision;
    const sender = this.#skipTo(id, serial - 1);
    if (serial <= sender.serial) return;
    sender.serial = serial;
    for (const message of sender.inbox.messagesOf(frame)) {
      this.#listener.onMessage(id, message, revision);
    }
  }

  /** Gives up on any frames up to `serial` that have not arrived, and reports the loss. */
  #skipTo(id: string, serial: number): Sender {
    const sender = this.#senders.getOrInsertComputed(id, () => ({ serial: 0, inbox: new Inbox() }));
    if (serial <= sender.serial) return sender;
    sender.serial = serial;
    sender.inbox.discardPartial();
    if (this.revision === undefined || id === this.#scope.id) return sender;
    const reason =
      'This server fell so far behind that the messages are no longer in the store or its ' +
      "history. Raise 'keptBytesMax' to keep them longer.";
    this.#scope.report('RAFT_COMPACTED', 'missed messages from another server', { reason });
    return sender;
  }

  #remove(id: string): void {
    this.servers.delete(id);
    const dropPieces = (): void => {
      if (!this.servers.has(id)) this.#senders.get(id)?.inbox.discardPartial();
    };
    systemClock.setTimer(rejoinWaitMs, dropPieces, { keepsAlive: false });
    for (const former of this.#senders.keys()) {
      if (this.#senders.size <= this.servers.size + formerSendersMax) break;
      if (!this.servers.has(former)) this.#senders.delete(former);
    }
    this.#listener.onLeft(id);
  }
}
