/**
 * Follows the keys of all servers, including its own, and passes each message on once, in order.
 *
 * A watch brings the frames. If the store has forgotten the changes that the watch needs, the reader
 * scans the frames that their servers still keep. Serial numbers show what is repeated or missing.
 */
import type { Change, StoreEntry } from '../../../api/store.js';
import { isRaftError } from '../../../base/errors.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import { type OpenedStore, valueToJson } from '../namespace.js';
import { Inbox } from './frames.js';
import { type ServerRecord, valueToFrame } from './keys.js';
import type { Scope } from './scope.js';

export interface Listener {
  /** `revision` is that of the frame in which the message ends. */
  onMessage(from: string, message: Buffer, revision: number): void;
  onLeft(id: string): void;
}

export interface ServerState extends ServerRecord {
  /** It reads every frame that is written after this revision. */
  readonly joinedAt: number;
  /** Of its key. */
  readonly revision: number;
  /** When this server read that write, on its monotonic clock. */
  readonly seenMs: number;
}

interface Sender {
  /** Of its newest frame that was read. */
  serial: number;
  readonly inbox: Inbox;
}

/**
 * A server that has lost its lease may come back, and repeat a frame. So the serial numbers of this
 * many servers that have left are remembered.
 */
const formerSendersMax = 1_024;

/** After this time, the start of a long message of such a server is dropped. */
const comeBackMs = 60_000;

/** Between two scans, if the watch has brought nothing after the first. */
const scanPauseMs = 10;

export class Reader {
  /** The servers whose keys exist. */
  readonly servers: Map<string, ServerState> = new Map();
  /** Everything up to it has been read. Absent until the first scan has ended. */
  revision: number | undefined;
  /** Of all frames so far. */
  bytesRead = 0;
  /** The revision of the newest frame that it has read. */
  frameRevision = 0;
  /** By sender: its newest frame, while the store has that. */
  readonly newestFrames: Map<string, { serial: number; revision: number }> = new Map();
  readonly #scope: Scope;
  readonly #listener: Listener;
  readonly #senders = new Map<string, Sender>();

  constructor(scope: Scope, listener: Listener) {
    this.#scope = scope;
    this.#listener = listener;
  }

  /** The serial number of the newest frame that it has read from a server. */
  serialOf(id: string): number {
    return this.#senders.get(id)?.serial ?? 0;
  }

  get hasOthers(): boolean {
    return this.servers.size > (this.servers.has(this.#scope.id) ? 1 : 0);
  }

  /** All servers have read the frames up to this revision. */
  get confirmed(): number {
    if (!this.servers.has(this.#scope.id)) return 0;
    return Math.min(...Array.from(this.servers.values(), ({ read }) => read));
  }

  /** Resolves when the scope ends. */
  async run(opened: OpenedStore): Promise<void> {
    let mustScan = true;
    await this.#scope.retry('read messages', async (progressed) => {
      for (let scanned: number | undefined; ; ) {
        try {
          if (mustScan) {
            await this.#scan(opened);
            [scanned, mustScan] = [this.revision, false];
          }
          await this.#follow(opened, progressed);
          throw new Error('the watch has ended');
        } catch (error) {
          // The second code means that the store was replaced, and has not reached the revision.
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
    for await (const { revision, changes } of watch) {
      for (const change of changes) this.#apply(change, opened);
      this.revision = revision;
      this.#scope.changed();
      progressed();
    }
  }

  async #scan(opened: OpenedStore): Promise<void> {
    const { keys, signal } = this.#scope;
    // The scan names no revision, because a store without history could not serve it.
    let { revision } = await opened.store.atomic().commit({ signal });
    const frames: StoreEntry[] = [];
    const present = new Map<string, StoreEntry>();
    for await (const entry of opened.store.entries({ prefix: keys.prefix }, { signal })) {
      const name = keys.nameOf(entry.key);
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
    const name = this.#scope.keys.nameOf(change.key);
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
      if (!Number.isInteger(read) || !Number.isInteger(sent)) throw new Error('it is no record');
      const { createRevision: joinedAt, revision } = change;
      // A scan brings unchanged keys, too. They are no sign of life.
      const isKnown = this.servers.get(id)?.revision === revision;
      if (!isKnown)
        this.servers.set(id, { read, sent, joinedAt, revision, seenMs: systemClock.nowMs() });
    } catch (error) {
      this.#scope.reportCause('has skipped a key', error, 'RAFT_VALUE_UNREADABLE');
    }
  }

  #readFrame(id: string, serial: number, { value, revision }: StoreEntry): void {
    this.newestFrames.set(id, { serial, revision });
    // A new server skips the frames that were sent before its start.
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

  /** Gives up on the frames up to `serial` that have not come. */
  #skipTo(id: string, serial: number): Sender {
    const sender = this.#senders.get(id) ?? { serial: 0, inbox: new Inbox() };
    this.#senders.set(id, sender);
    if (serial <= sender.serial) return sender;
    sender.serial = serial;
    sender.inbox.interrupt();
    if (this.revision === undefined || id === this.#scope.id) return sender;
    const reason =
      'it has fallen behind both the history of the store and the kept frames (keptBytesMax)';
    this.#scope.report('RAFT_COMPACTED', 'has missed messages of another server', { reason });
    return sender;
  }

  #remove(id: string): void {
    this.servers.delete(id);
    const dropPieces = (): void => {
      if (!this.servers.has(id)) this.#senders.get(id)?.inbox.interrupt();
    };
    systemClock.setTimer(comeBackMs, dropPieces, { keepsAlive: false });
    for (const former of this.#senders.keys()) {
      if (this.#senders.size <= this.servers.size + formerSendersMax) break;
      if (!this.servers.has(former)) this.#senders.delete(former);
    }
    this.#listener.onLeft(id);
  }
}
