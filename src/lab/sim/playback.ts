/**
 * Replays a run that was recorded on real threads (`balsa sim playback`). Such a run cannot be
 * reproduced from a seed, but each incarnation of a node (one start until its stop) can write an
 * _input log_ of everything that it received.
 *
 * Playback boots a fresh replica for each input log, and gives it the same frames, clock ticks and
 * calls in the same loop iterations (_turns_). After each iteration, the replica must be in the
 * recorded state.
 *
 * The input logs of a whole cluster are replayed in timestamp order, while a `ClusterHistory`
 * checks Raft's safety properties: one leader per term, log matching, leader completeness,
 * committed entries that never change, and equal states on all nodes.
 */

import type { Lane } from '../../actor/mailbox/link.ts';
import type { Frame } from '../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../actor/space.ts';
import { createMemberTable } from '../../base/memory/member-table.ts';
import { type BootedReplica, bootReplica } from '../../replica/boot.ts';
import type { Channel, Exchange } from '../../replica/channel.ts';
import {
  type BeginRecord,
  type InputRecord,
  type LoggedFrame,
  restoreContents,
  stateOf,
} from '../../replica/input-log/input-log.ts';
import { createMemory, openMemoryStorage, type Storage } from '../../storage/index.ts';
import { ClusterHistory } from './checks/cluster-history.ts';
import type { PlaybackProbe } from './recording/playback-probe.ts';

/** One record of an input log, together with the log's name and the record's line number. */
export interface LoggedLine {
  readonly inputLog: string;
  /** The line number, starting at 1. */
  readonly line: number;
  readonly record: InputRecord;
}

/** The place where a replayed node diverged from the recording, or an invariant was violated. */
export interface PlaybackDivergence {
  readonly inputLog: string;
  readonly line: number;
  /** A description of the difference, or of the violated invariant. */
  readonly text: string;
}

export interface PlaybackResult {
  /** The first divergence, if any. Playback stops there. */
  readonly departure: PlaybackDivergence | undefined;
  readonly turns: number;
  readonly frames: number;
  readonly elections: number;
  readonly commitIndex: number;
  /** The number of loop iterations after which the digest of the whole state was also compared. */
  readonly digests: number;
}

/**
 * Replays `lines`, which must be in chronological order, up to the first divergence. If `probe` is
 * given, it records the playback for the dashboard.
 */
export async function playBack(
  lines: Iterable<LoggedLine> | AsyncIterable<LoggedLine>,
  probe?: PlaybackProbe,
): Promise<PlaybackResult> {
  const playback = new Playback(probe);
  for await (const line of lines) {
    playback.play(line);
    if (playback.result.departure !== undefined) break;
  }
  return playback.result;
}

class Playback {
  readonly #players = new Map<string, Player>();
  readonly #clusterHistory: ClusterHistory;
  readonly #probe: PlaybackProbe | undefined;
  readonly #counts = { turns: 0, frames: 0, digests: 0 };
  #divergence: PlaybackDivergence | undefined;
  #current: LoggedLine | undefined;

  constructor(probe: PlaybackProbe | undefined) {
    this.#probe = probe;
    this.#clusterHistory = new ClusterHistory((invariant, text) =>
      this.#reportDivergence(`${invariant}: ${text}`),
    );
  }

  get result(): PlaybackResult {
    const { elections, commitIndex } = this.#clusterHistory;
    return { departure: this.#divergence, ...this.#counts, elections, commitIndex };
  }

  play(line: LoggedLine): void {
    this.#current = line;
    try {
      this.#play(line);
    } catch (error) {
      this.#reportDivergence(error instanceof Error ? error.message : String(error));
    }
  }

  #play({ inputLog, record }: LoggedLine): void {
    if (record.kind === 'begin') {
      this.#probe?.begin(record);
      this.#players.set(inputLog, new Player(record, this.#clusterHistory, this.#probe));
      return;
    }
    const player = this.#players.get(inputLog);
    if (player === undefined)
      throw new RangeError(
        "The input log does not start with a 'begin' record, so it is incomplete or damaged.",
      );
    if (record.kind === 'end') {
      this.#probe?.end(player.id);
      return;
    }
    if (record.kind === 'call') {
      player.call(record);
      return;
    }
    this.#counts.turns += 1;
    this.#counts.frames += record.frames.length;
    const state = player.turn(record);
    if (state !== record.state) {
      this.#reportDivergence(
        `The node's state is '${state}' in playback, but was '${record.state}' when recorded.`,
      );
    } else if (record.digest !== undefined) {
      this.#counts.digests += 1;
      const digest = player.digest();
      if (digest !== record.digest)
        this.#reportDivergence(
          `The node's state digest is ${digest} in playback, but was ${record.digest} when recorded.`,
        );
    }
  }

  #reportDivergence(text: string): void {
    if (this.#divergence !== undefined || this.#current === undefined) return;
    this.#divergence = { inputLog: this.#current.inputLog, line: this.#current.line, text };
  }
}

/** Replays the input log of one incarnation of a node. */
class Player {
  readonly #booted: BootedReplica;
  readonly #begin: BeginRecord;
  readonly #clusterHistory: ClusterHistory;
  readonly #channel: PlayedChannel;
  readonly #storage: Storage;
  readonly #probe: PlaybackProbe | undefined;
  #commitIndex = 0;
  #lastApplied = 0;

  constructor(
    begin: BeginRecord,
    clusterHistory: ClusterHistory,
    probe: PlaybackProbe | undefined,
  ) {
    this.#probe = probe;
    const { record, incarnation, clients, sizes, image } = begin;
    this.#begin = begin;
    this.#clusterHistory = clusterHistory;
    this.#storage = this.#open(openMemoryStorage(createMemory(sizes)));
    restoreContents(this.#storage, image);
    const { actor } = record.self;
    this.#channel = new PlayedChannel(
      record.limits.entryBytesMax,
      probe && { source: actor, sourceIncarnation: incarnation },
    );
    this.#channel.script(begin.attempts);
    const exchange: Exchange = {
      channel: (to) => this.#channel.next(to),
      hold: () => {},
      unhold: () => {},
    };
    this.#booted = bootReplica(record, {
      members: createMemberTable(record.members),
      incarnation,
      storage: this.#storage,
      exchange,
      clients,
      onLeadership: () => {},
      onDurable: () => {},
    });
    this.#channel.assertAllSent();
  }

  call({ deed, attempts }: Extract<InputRecord, { kind: 'call' }>): void {
    const { raft, replica } = this.#booted;
    this.#channel.script(attempts);
    if (deed.kind === 'attach') replica.attachClient(deed.peer, deed.incarnation);
    else if (deed.kind === 'detach') replica.detachClient(deed.peer);
    else if (deed.kind === 'transfer') raft.transferLeadership(deed.to);
    else if (deed.kind === 'leader-ended') raft.leaderEnded(deed.term, deed);
    this.#channel.assertAllSent();
  }

  get id(): string {
    return this.#begin.record.self.id;
  }

  /** Replays one loop iteration, and returns a summary of the node's resulting state. */
  turn({ atMs, frames, time, attempts }: Extract<InputRecord, { kind: 'turn' }>): string {
    const { replica } = this.#booted;
    this.#channel.script(attempts);
    if (time.ticks > 0) replica.tick(time.ticks, time);
    const received = frames.map((frame) => this.#frameOf(frame));
    for (const frame of received) {
      replica.clock.restMs = frame.restMs;
      replica.receive(frame, frame.lateTicks);
    }
    replica.clock.restMs = time.restMs;
    replica.flush(time);
    this.#channel.assertAllSent();
    this.#checkInvariants();
    this.#probe?.turned({
      atMs,
      id: this.id,
      booted: this.#booted,
      log: this.#storage.log,
      received,
      sent: this.#channel.takeSent(),
    });
    return stateOf(this.#booted);
  }

  digest(): string {
    return this.#booted.machine.digest();
  }

  /** Reports the node's leadership, new commits and state digest to the cluster history. */
  #checkInvariants(): void {
    const { raft, replica, machine } = this.#booted;
    const { id } = this;
    const clusterHistory = this.#clusterHistory;
    if (raft.role === 'leader') clusterHistory.lead(id, raft.currentTerm, this.#storage.log);
    for (let index = this.#commitIndex + 1; index <= raft.commitIndex; index += 1) {
      const term = raft.termAt(index);
      if (term !== undefined) clusterHistory.commit(id, { index, term }, raft.currentTerm);
    }
    this.#commitIndex = raft.commitIndex;
    if (replica.lastApplied === this.#lastApplied) return;
    this.#lastApplied = replica.lastApplied;
    if (this.#lastApplied % indexesPerDigest === 0 && !machine.isBusy) {
      clusterHistory.apply(id, this.#lastApplied, machine.digest());
    }
  }

  #open(storage: Storage): Storage {
    const { id } = this;
    const append = storage.append.bind(storage);
    storage.append = (entries) => {
      this.#clusterHistory.append(id, entries, storage.log);
      return append(entries);
    };
    return storage;
  }

  #frameOf({ body, ...frame }: LoggedFrame): Frame & Pick<LoggedFrame, 'lateTicks' | 'restMs'> {
    // Give each frame its own buffer, aligned as in a ring buffer, because the replica keeps views
    // of it until the flush.
    const length = Buffer.byteLength(body, 'base64');
    const bytes = Buffer.from(new ArrayBuffer((length + 7) & ~7));
    bytes.write(body, 'base64');
    const destination = this.#begin.record.self.actor;
    return { ...frame, destination, bytes, start: 0, end: length };
  }
}

/**
 * The state digest is computed only at multiples of this index, because the state of a real cluster
 * may be large.
 */
const indexesPerDigest = 64;

type Sender = Pick<Frame, 'source' | 'sourceIncarnation'>;

const rejectionsByLetter = { f: 'full', d: 'dead', t: 'too-large' } as const;

/**
 * The outgoing channel of a replayed node. Each attempt to send succeeds or fails exactly as it did
 * on the real thread. Sent frames are discarded, unless a probe is recording the playback.
 */
class PlayedChannel implements Channel {
  bytes: Buffer;
  readonly offset = 0;
  refusal: 'full' | 'dead' | 'too-large' = 'full';
  #attempts = '';
  #next = 0;
  readonly #sender: Sender | undefined;
  #destination: ActorId = 0;
  #begun: Omit<Frame, 'bytes' | 'start' | 'end'> | undefined;
  readonly #sent: Frame[] = [];

  /** `sender` is `undefined` if no probe is recording. */
  constructor(bytesMax: number, sender: Sender | undefined) {
    this.bytes = Buffer.alloc(2 * bytesMax);
    this.#sender = sender;
  }

  /** Returns the frames that were sent since the previous call. */
  takeSent(): readonly Frame[] {
    return this.#sent.splice(0);
  }

  /**
   * Sets the recorded outcomes of the next send attempts, one character each (see `SendAttempts`).
   */
  script(attempts: string): void {
    this.#attempts = attempts;
    this.#next = 0;
  }

  /** Returns the channel to `to`, or `undefined` if the recorded node had none for this attempt. */
  next(to: ActorId): Channel | undefined {
    this.#destination = to;
    if (this.#attempts[this.#next] !== 'u') return this;
    this.#next += 1;
    return undefined;
  }

  begin(lane: Lane, kind: number, bodyBytesMax: number, correlationId: number = 0): boolean {
    const letter = this.#attempts[this.#next];
    if (letter === undefined)
      throw new RangeError(
        'The node sent more messages in playback than when it was recorded. ' +
          'Check that the input log is unmodified and was recorded by this version of balsa.',
      );
    this.#next += 1;
    if (letter !== '.') {
      this.refusal = rejectionsByLetter[letter as keyof typeof rejectionsByLetter] ?? 'full';
      return false;
    }
    if (this.bytes.length < bodyBytesMax) this.bytes = Buffer.alloc(2 * bodyBytesMax);
    const destination = this.#destination;
    this.#begun = this.#sender && { ...this.#sender, destination, lane, kind, correlationId };
    return true;
  }

  end(bodyBytes: number): void {
    if (this.#begun === undefined) return;
    const bytes = Buffer.from(this.bytes.subarray(0, bodyBytes));
    this.#sent.push({ ...this.#begun, bytes, start: 0, end: bodyBytes });
  }

  /** Throws if the node made fewer send attempts than it did on its real thread. */
  assertAllSent(): void {
    if (this.#next < this.#attempts.length)
      throw new RangeError(
        'The node sent fewer messages in playback than when it was recorded. ' +
          'Check that the input log is unmodified and was recorded by this version of balsa.',
      );
  }
}
