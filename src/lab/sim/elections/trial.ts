/**
 * Simulates the Raft paper's leader election experiment (§9.3). In each trial, the leader of a
 * five-node cluster crashes, and the time until it is replaced is measured. The nodes are bare Raft
 * cores, without storage or a state machine, running in virtual time.
 *
 *     last heartbeat ── crash ── timeout ── votes ── the new leader's first message arrives
 *                       └────────────────── downtime ─────────────────────────────────────┘
 *
 * The paper does not say where the downtime ends, so this follows chapter 9 of the dissertation.
 *
 * A round of votes includes two disk writes in sequence. The candidate persists its term and vote
 * before it sends RequestVote, and each voter persists its own before it responds (Figure 2).
 */

import type { Prng } from '../../../base/prng.ts';
import { Network } from '../../../network/network.ts';
import { type Message, type NodeId, type OutboundMessage, Raft } from '../../../raft/index.ts';
import { Disk } from './disk.ts';

export interface ElectionSetup {
  /** The range of the election timeout. */
  readonly minMs: number;
  readonly maxMs: number;
  readonly preVote: boolean;
  /** The one-way network delay of every message. */
  readonly delayMs: number;
  /** The mean duration of a disk write. Durations are uniform within ±50% of the mean. */
  readonly writeMs: number;
  /** Whether all nodes have the same log. In the paper, the logs differ in length. */
  readonly hasEqualLogs: boolean;
}

export interface ElectionTrial {
  /** The time without a leader, or Infinity if it exceeds `downtimeMsMax`. */
  readonly downtimeMs: number;
  readonly leaderId: NodeId | undefined;
  /** The number of terms with several candidates and no winner. */
  readonly splitVotes: number;
  /** Whether a node was already in a later term when the new leader's first message arrived. */
  readonly isOutdated: boolean;
}

/** The downtime at which a trial is abandoned. Without random timeouts, it might never finish. */
export const downtimeMsMax = 10_000;

/**
 * Ticks are very short here, because the usual 10 ms tick could not distinguish 150 from 155 ms.
 */
const ticksPerMs = 1_000;
const oldLeader = 'n1';
const oldTerm = 1;
/**
 * The followers, from the shortest log to the longest. Only the last two can get three votes
 * (§5.4.1).
 */
const survivors = ['n2', 'n3', 'n4', 'n5'];
const voters = [oldLeader, ...survivors];

/** Yields an endless sequence of independent trials. */
export function* electionTrials(setup: ElectionSetup, prng: Prng): Generator<ElectionTrial, never> {
  const network = new Network<OutboundMessage>({ nodes: voters, seed: prng.uint32() });
  network.link({ delayMs: setup.delayMs });
  // Creating a network is expensive, so the trials run one after the other on the same one.
  for (let beganMs = 0; ; beganMs += 2 * downtimeMsMax) {
    yield new Election(setup, { network, prng, beganMs }).run();
    network.discard(() => true);
  }
}

interface ElectionParts {
  readonly network: Network<OutboundMessage>;
  readonly prng: Prng;
  /** When the last heartbeat is sent. */
  readonly beganMs: number;
}

interface Survivor {
  readonly raft: Raft;
  readonly disk: Disk;
}

class Election {
  readonly #network: Network<OutboundMessage>;
  readonly #beganMs: number;
  readonly #nodes: readonly Survivor[];
  readonly #crashMs: number;
  /** The number of candidates, by term. */
  readonly #candidates: number[] = [];
  /** The new leader, and the nodes that have received a message from it. */
  readonly #informed = new Set<NodeId>();
  #nowMs: number;

  constructor(setup: ElectionSetup, { network, prng, beganMs }: ElectionParts) {
    this.#network = network;
    this.#beganMs = beganMs;
    this.#nowMs = beganMs;
    this.#nodes = survivors.map((id) => ({
      raft: followerOf(id, setup, prng),
      disk: new Disk(() => setup.writeMs * (0.5 + prng.next())),
    }));
    this.#crashMs = beganMs + (prng.next() * setup.minMs) / 2;
  }

  run(): ElectionTrial {
    const heartbeat = { leaderCommit: 0, replicatedByAll: 0, readId: 0, sentAt: 0 };
    for (const to of survivors) {
      this.#send({ kind: 'heartbeat', from: oldLeader, to, term: oldTerm, ...heartbeat });
    }
    for (;;) {
      this.#advance();
      const downtimeMs = this.#nowMs - this.#crashMs;
      if (downtimeMs > downtimeMsMax) return this.#result(Number.POSITIVE_INFINITY);
      for (const { frame } of this.#network.due(this.#nowMs)) {
        const message = frame.payload;
        if (message.kind === 'append-entries') this.#informed.add(message.from).add(message.to);
        if (this.#informed.size === survivors.length) return this.#result(downtimeMs, message);
        this.#nodes[survivors.indexOf(message.to)]?.raft.step(received(message));
      }
      for (const node of this.#nodes) this.#flush(node);
    }
  }

  /** Jumps to the next timeout, message arrival or completed write. */
  #advance(): void {
    let nextMs = this.#network.nextDueMs() ?? Number.POSITIVE_INFINITY;
    for (const { raft, disk } of this.#nodes) {
      const timeoutMs = this.#beganMs + (raft.ticks + raft.dueTicks) / ticksPerMs;
      nextMs = Math.min(nextMs, timeoutMs, disk.nextDueMs);
    }
    this.#nowMs = nextMs;
    const nowTicks = Math.round((nextMs - this.#beganMs) * ticksPerMs);
    for (const { raft } of this.#nodes) raft.elapse(nowTicks - raft.ticks);
  }

  /** Sends the messages whose writes have completed, and passes the core's new output on. */
  #flush({ raft, disk }: Survivor): void {
    for (const stored of disk.takeDurable(this.#nowMs)) {
      for (const message of stored.messagesAfterDurable) this.#send(message);
      raft.durable(stored.lastLogIndex, stored.lastLogTerm, stored.batch);
    }
    raft.tick(0);
    while (raft.hasReady()) {
      const ready = raft.ready();
      if (ready.hardState && raft.role === 'candidate') {
        this.#candidates[raft.currentTerm] = (this.#candidates[raft.currentTerm] ?? 0) + 1;
      }
      for (const message of ready.messages) this.#send(message);
      disk.submit(ready, raft, this.#nowMs);
    }
  }

  #send(payload: OutboundMessage): void {
    const { from: source, to: destination, kind } = payload;
    if (destination === oldLeader) return;
    const frame = { source, destination, kind, byteLength: 0, payload };
    this.#network.submit(frame, this.#nowMs);
  }

  /** `first` is the first message of the new leader. */
  #result(downtimeMs: number, first?: OutboundMessage): ElectionTrial {
    const term = first?.term ?? Number.POSITIVE_INFINITY;
    return {
      downtimeMs,
      leaderId: first?.from,
      splitVotes: this.#candidates.slice(0, term).filter((count) => count > 1).length,
      isOutdated: this.#nodes.some(({ raft }) => raft.currentTerm > term),
    };
  }
}

/**
 * Converts a sent message to its received form. All entries are empty, and no snapshot is ever
 * sent.
 */
function received(message: OutboundMessage): Message {
  if (message.kind !== 'append-entries') return message as Message;
  const payload = new Uint8Array(0);
  return { ...message, entries: message.entries.map((header) => ({ ...header, payload })) };
}

function followerOf(id: NodeId, setup: ElectionSetup, prng: Prng): Raft {
  const { minMs, maxMs, preVote, hasEqualLogs } = setup;
  const entries = Array.from({ length: hasEqualLogs ? 1 : survivors.indexOf(id) + 1 }, (_, at) => {
    return { index: at + 1, term: oldTerm, kind: 'command', byteLength: 0 } as const;
  });
  return new Raft({
    id,
    configuration: { voters },
    hardState: { currentTerm: oldTerm, votedFor: oldLeader },
    log: { snapshotIndex: 0, snapshotTerm: 0, entries },
    electionTicksMin: minMs * ticksPerMs,
    electionTicksMax: maxMs * ticksPerMs,
    heartbeatTicks: (minMs * ticksPerMs) / 2,
    drawElectionTicks: (min, max) => prng.int(min, max),
    preVote,
  });
}
