/**
 * Records a node's inputs for deterministic playback. An input log contains everything that the
 * node received during one incarnation (from a start until it stops or crashes), in order, along
 * with its resulting state. The simulator can play the log back and reproduce the node's execution
 * step by step.
 *
 * There are four kinds of records:
 *
 *     begin   the node's configuration, and the contents of its storage at the start
 *     turn    one loop iteration: the frames received, the elapsed ticks, which sends failed, and
 *             the resulting state (term, role, leader, indexes, and periodically a digest)
 *     call    a control call that the node handled between two iterations
 *     end     a clean shutdown; missing if the node was killed
 *
 * Random choices follow from the node's seed, so they are not recorded. The field names of the
 * records are part of the stored format. `input-log-file.ts` reads and writes the files.
 */

import type { Lane } from '../../actor/mailbox/link.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import type { Member } from '../../base/memory/member-table.ts';
import type { Entry, HardState, NodeId } from '../../raft/index.ts';
import { loadSnapshot, type Storage, saveSnapshot } from '../../storage/storage.ts';
import type { BootedReplica, ReplicaRecord } from '../boot.ts';
import type { Channel, Exchange } from '../channel.ts';
import type { TurnTime } from '../node/timekeeper.ts';

/** A copy of a node's storage that can be serialized as JSON. Bytes are encoded as base64. */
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
  /**
   * The ticks that had elapsed since the start of the loop iteration when the frame was received.
   */
  readonly lateTicks: number;
  /** The time since the last whole tick when the frame was received. See `NodeClock.restMs`. */
  readonly restMs: number;
}

/** A control call that a node handled between two loop iterations. */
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

/**
 * One character for each attempt to send a frame: `.` sent, `f` link full, `d` receiver dead, `t`
 * frame too large, `u` receiver unknown.
 */
export type SendAttempts = string;

export type InputRecord =
  | {
      readonly kind: 'begin';
      readonly format: typeof inputLogFormat;
      /**
       * Identifies the run of the cluster. Input logs from different runs cannot be played back
       * together.
       */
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
      /**
       * A digest of the state machine, present in every `turnsPerDigest`-th record of this kind.
       */
      readonly digest?: string;
    }
  | { readonly kind: 'end'; readonly atMs: number };

/**
 * The format version. Increment it when the records change, or when a node would handle the same
 * input differently. Logs in any other format are rejected.
 */
export const inputLogFormat = 12;

export type BeginRecord = Extract<InputRecord, { kind: 'begin' }>;

/** The limits of the storage that the node used during the recording. */
export interface StorageLimits {
  readonly logBytesMax: number;
  readonly entryBytesMax: number;
  readonly entriesMax: number;
  readonly snapshotBytesMax: number;
}

/**
 * The number of recorded iterations between two digests, whose cost grows with the size of the
 * state.
 */
const turnsPerDigest = 16;

const letters = { full: 'f', dead: 'd', 'too-large': 't' } as const;

/** Summarizes a node's state in one line, which playback compares with the recorded one. */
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

  /** Wraps an `Exchange` so that the outcome of each attempt to send is recorded. */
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

  /**
   * Writes the first record. `image` is the contents of the storage before the node booted from it.
   */
  begin(fields: Omit<BeginRecord, 'kind' | 'format' | 'atMs' | 'attempts'>): void {
    const atMs = this.#nowMs();
    const attempts = this.#takeAttempts();
    this.#write({ kind: 'begin', format: inputLogFormat, atMs, ...fields, attempts });
  }

  /**
   * Records a frame that the node is about to handle. It is written with the next `turn` record.
   */
  frame(frame: Frame, time: Pick<LoggedFrame, 'lateTicks' | 'restMs'>): void {
    const { source, sourceIncarnation, kind, lane, correlationId, bytes, start, end } = frame;
    const body = bytes.toString('base64', start, end);
    this.#frames.push({ source, sourceIncarnation, kind, lane, correlationId, body, ...time });
  }

  /** Records a control call after the node has handled it. */
  call(deed: LoggedCall): void {
    this.#write({ kind: 'call', deed, attempts: this.#takeAttempts() });
  }

  /** Records a finished loop iteration, unless nothing happened in it. */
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

  /** Records a clean shutdown, which shows that the log is complete. */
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

/** Returns a copy of a storage's hard state, log and snapshot. */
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

/** Fills an empty storage from a copy that `contentsOf` made. */
export function restoreContents(storage: Storage, image: StorageContents): void {
  const { hardState, firstIndex, termBeforeFirst, entries, snapshot } = image;
  storage.saveHardState(hardState);
  if (firstIndex > 1) {
    // A log that does not start at index 1 needs a snapshot to append to. If the real snapshot
    // covers more entries, an empty one serves as the base and is replaced below.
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
