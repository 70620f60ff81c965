/**
 * The input log of a node: everything that it received in one incarnation, in order, and what it
 * became then. Played back, the input log makes the same node again, turn by turn.
 *
 *     begin   what it was started with, and what its storage held then
 *     turn    the frames of a drain, the ticks that passed, which frames found no space; and then
 *             what the node was: term, role, leader, commit and applied index, now and then the
 *             digest of its state
 *     call    something that was asked of it between two turns
 *     end     it was closed; an incarnation that was cut off has none
 *
 * What the node draws follows from its seed, so it is not in the input log. input-log-file.ts has
 * the lines. The names of the fields of a record are a stored format.
 */

import type { Lane } from '../../actor/mailbox/link.js';
import type { Frame } from '../../actor/mailbox/mailbox.js';
import type { ActorId } from '../../actor/space.js';
import type { Member } from '../../base/memory/member-table.js';
import type { Entry, HardState, NodeId } from '../../raft/index.js';
import { loadSnapshot, type Storage, saveSnapshot } from '../../storage/storage.js';
import type { BootedReplica, ReplicaRecord } from '../boot.js';
import type { Channel, Exchange } from '../channel.js';
import type { TurnTime } from '../node/timekeeper.js';

/** What a storage held. Bytes are base64. */
export interface StorageContents {
  readonly hardState: HardState;
  readonly firstIndex: number;
  readonly termBeforeFirst: number;
  readonly entries: readonly (Omit<Entry, 'payload'> & { readonly payload: string })[];
  readonly snapshot?: { readonly index: number; readonly term: number; readonly bytes: string };
}

export interface LoggedFrame {
  readonly source: ActorId;
  readonly sourceIncarnation: number;
  readonly kind: number;
  readonly lane: Lane;
  readonly correlationId: number;
  readonly body: string;
  readonly lateTicks: number;
  /** See `NodeClock.restMs`. */
  readonly restMs: number;
}

/** What was asked of a node between two turns. */
export type LoggedCall =
  | { readonly kind: 'attach'; readonly peer: ActorId; readonly incarnation: number }
  | { readonly kind: 'detach'; readonly peer: ActorId }
  | { readonly kind: 'transfer'; readonly to: NodeId }
  | {
      readonly kind: 'leader-ended';
      readonly term: number;
      readonly campaigns: boolean;
      readonly committed?: number;
    };

/** A letter for each attempt to send: `.` sent, `f` full, `d` dead, `t` too large, `u` unknown. */
export type SendAttempts = string;

export type InputRecord =
  | {
      readonly kind: 'begin';
      readonly format: typeof inputLogFormat;
      /** Names the run of the cluster: input logs of two runs do not fit together. */
      readonly run: string;
      readonly atMs: number;
      readonly record: ReplicaRecord & { readonly members: readonly Member[] };
      readonly incarnation: number;
      readonly clients: readonly (readonly [actor: ActorId, incarnation: number])[];
      readonly sizes: StorageLimits;
      readonly image: StorageContents;
      readonly attempts: SendAttempts;
    }
  | { readonly kind: 'call'; readonly deed: LoggedCall; readonly attempts: SendAttempts }
  | {
      readonly kind: 'turn';
      readonly atMs: number;
      readonly frames: readonly LoggedFrame[];
      readonly time: TurnTime;
      readonly attempts: SendAttempts;
      readonly state: string;
      /** Of the state machine. */
      readonly digest?: string;
    }
  | { readonly kind: 'end'; readonly atMs: number };

/** Raise this when the records change, or what a node does with them. Other formats are rejected. */
export const inputLogFormat = 10;

export type BeginRecord = Extract<InputRecord, { kind: 'begin' }>;

/** Limits of the storage that the input log was made on. */
export interface StorageLimits {
  readonly logBytesMax: number;
  readonly entryBytesMax: number;
  readonly entriesMax: number;
  readonly snapshotBytesMax: number;
}

/** Turns between two digests: a digest takes longer the larger the state is. */
const turnsPerDigest = 16;

const letters = { full: 'f', dead: 'd', 'too-large': 't' } as const;

/** What a node is, in one line. */
export function stateOf({ raft, replica }: BootedReplica): string {
  const { currentTerm, role, leaderId = '-', commitIndex, lastLogIndex } = raft;
  return `${currentTerm} ${role} ${leaderId} ${commitIndex} ${lastLogIndex} ${replica.lastApplied}`;
}

/** Writes the input log of one incarnation. */
export class InputLog {
  readonly #write: (record: InputRecord) => void;
  readonly #nowMs: () => number;
  #frames: LoggedFrame[] = [];
  #attempts = '';
  #turns = 0;
  #state = '';

  constructor(write: (record: InputRecord) => void, nowMs: () => number) {
    this.#write = write;
    this.#nowMs = nowMs;
  }

  /** The same exchange; the input log notes which frames found room. */
  exchange(exchange: Exchange): Exchange {
    return {
      channel: (to) => {
        const channel = exchange.channel(to);
        if (channel !== undefined) return this.#channel(channel);
        this.#attempts += 'u';
        return undefined;
      },
      hold: (source) => exchange.hold(source),
      unhold: (source) => exchange.unhold(source),
    };
  }

  /** The first record; `image` is what the storage held before the node was opened on it. */
  begin(fields: Omit<BeginRecord, 'kind' | 'format' | 'atMs' | 'attempts'>): void {
    const atMs = this.#nowMs();
    const attempts = this.#takeAttempts();
    this.#write({ kind: 'begin', format: inputLogFormat, atMs, ...fields, attempts });
  }

  /** A frame that the node is about to receive. */
  frame(frame: Frame, time: Pick<LoggedFrame, 'lateTicks' | 'restMs'>): void {
    const { source, sourceIncarnation, kind, lane, correlationId, bytes, start, end } = frame;
    const body = bytes.toString('base64', start, end);
    this.#frames.push({ source, sourceIncarnation, kind, lane, correlationId, body, ...time });
  }

  /** The node has done what it was asked to do between two turns. */
  call(deed: LoggedCall): void {
    this.#write({ kind: 'call', deed, attempts: this.#takeAttempts() });
  }

  /** A turn has ended. A turn in which nothing happened is left out. */
  turn(time: TurnTime, node: BootedReplica): void {
    const frames = this.#frames;
    this.#frames = [];
    const attempts = this.#takeAttempts();
    const state = stateOf(node);
    const isEmpty = frames.length === 0 && time.ticks === 0 && attempts === '';
    if (isEmpty && state === this.#state && time.silences === undefined) return;
    this.#state = state;
    this.#turns += 1;
    const isCompared = this.#turns % turnsPerDigest === 0 && !node.machine.records.isCleared;
    const digest = isCompared ? { digest: node.machine.digest() } : {};
    this.#write({ kind: 'turn', atMs: this.#nowMs(), frames, time, attempts, state, ...digest });
  }

  /** The node is closed: nothing was cut off. */
  end(): void {
    this.#write({ kind: 'end', atMs: this.#nowMs() });
  }

  #channel(channel: Channel): Channel {
    const begin: Channel['begin'] = (...frame) => {
      const isBegun = channel.begin(...frame);
      this.#attempts += isBegun ? '.' : letters[channel.refusal];
      return isBegun;
    };
    return {
      get bytes() {
        return channel.bytes;
      },
      get offset() {
        return channel.offset;
      },
      get refusal() {
        return channel.refusal;
      },
      begin,
      end: (bodyBytes) => channel.end(bodyBytes),
    };
  }

  #takeAttempts(): SendAttempts {
    const attempts = this.#attempts;
    this.#attempts = '';
    return attempts;
  }
}

/** Copies out what a storage holds. */
export function contentsOf(storage: Storage): StorageContents {
  const snapshot = loadSnapshot(storage);
  const { log } = storage;
  return {
    hardState: log.hardState,
    firstIndex: log.firstIndex,
    termBeforeFirst: log.termAt(log.firstIndex - 1) ?? 0,
    entries: log.headers().map((header) => {
      const { bytes, start, end } = log.payload(header.index);
      return { ...header, payload: bytes.toString('base64', start, end) };
    }),
    ...(snapshot === undefined
      ? {}
      : {
          snapshot: {
            index: snapshot.index,
            term: snapshot.term,
            bytes: Buffer.from(snapshot.bytes).toString('base64'),
          },
        }),
  };
}

/** Fills an empty storage with what another one held. */
export function restoreContents(storage: Storage, image: StorageContents): void {
  const { hardState, firstIndex, termBeforeFirst, entries, snapshot } = image;
  storage.saveHardState(hardState);
  if (firstIndex > 1) {
    // A base to append to; the newest snapshot, which covers more, replaces it.
    const base = { index: firstIndex - 1, term: termBeforeFirst };
    const isNewest = snapshot?.index === base.index;
    const bytes = isNewest ? Buffer.from(snapshot.bytes, 'base64') : new Uint8Array(0);
    saveSnapshot(storage, { ...base, bytes });
  }
  storage.append(
    entries.map((entry) => ({ ...entry, payload: Buffer.from(entry.payload, 'base64') })),
  );
  if (snapshot === undefined) return;
  saveSnapshot(storage, { ...snapshot, bytes: Buffer.from(snapshot.bytes, 'base64') });
}
