/**
 * A node as the broker of chistributed sees it: it says hello, answers get and set, and talks to
 * its peers through the broker. Inside are the replica and the client that also run on threads.
 *
 *     connected ──hello, or a second of silence──> helloResponse ──ack──> the replica begins
 *
 *     get, set ──> client ──> replica ──> peers, through the broker
 *     answer   <── client <── replica
 *
 * Before that ack nothing else is sent: a broker freezes when it does not know the sender of a
 * message. Nothing here knows of sockets or of the machine's time.
 */

import type { ActorId } from '../../../actor/space.js';
import { isRaftError } from '../../../base/errors.js';
import {
  createMemberTable,
  type Member,
  type MemberTable,
} from '../../../base/memory/member-table.js';
import { type Clock, type Timer, wallClockMs } from '../../../base/time/clock.js';
import type { Leadership } from '../../../raft/index.js';
import { bootReplica } from '../../../replica/boot.js';
import { TickCounter } from '../../../replica/node/timekeeper.js';
import type { RecordFields } from '../../../replica/records/message-record.js';
import type { Replica } from '../../../replica/replica.js';
import type { Storage } from '../../../storage/index.js';
import { FrameChannel, type SentFrame } from './frame-channel.js';
import { NodeClient } from './node-client.js';
import { PeerLink } from './peer-link.js';

export interface BrokerNodeOptions {
  readonly name: string;
  readonly peers: readonly string[];
  readonly clock: Clock;
  readonly storage: Storage;
  /** Fixes the election timeouts; different for each node. */
  readonly seed: string;
  /** Which incarnation of this node it is, 1 to 1,000,000: two incarnations in a row differ. */
  readonly incarnation: number;
  /** Sends a message to the broker; messages stay in order. */
  readonly send: (message: RecordFields) => void;
  /** Whether there is room for messages to peers. */
  readonly hasSpace: () => boolean;
  /** Told what goes on, a line at a time, for `--debug`. */
  readonly log: (line: string) => void;
}

/**
 * Times of a node under the broker, in ms. Every message makes the broker look at all that it
 * holds back, so heartbeats are slower here than on threads.
 */
export const timing = {
  tickMs: 5,
  heartbeatMs: 75,
  electionTimeout: { minMs: 400, maxMs: 800 },
  /** Without a hello for this long, the node says hello unasked. */
  announceMs: 1_000,
} as const;

/** Answers that wait for the broker to know the node; it may never do so. */
const earlyMax = 10_000;

export const entryBytesMax: number = 2 ** 20;

export class BrokerNode implements Disposable {
  readonly #options: BrokerNodeOptions;
  readonly #self: Member;
  readonly #members: MemberTable;
  readonly #clientActor: ActorId;
  readonly #link: PeerLink;
  /** What the replica writes to: its peers and its client. */
  readonly #channels = new Map<ActorId, FrameChannel>();
  readonly #client: NodeClient;
  readonly #ticks: TickCounter;
  /** Answers that wait for the broker to know this node. */
  #early: RecordFields[] = [];
  #replica: Replica | undefined;
  #announcing: Timer | undefined;
  #ticking: Timer | undefined;

  constructor(options: BrokerNodeOptions) {
    const { name, peers, clock, incarnation, hasSpace } = options;
    this.#options = options;
    const names = [...new Set([name, ...peers])].sort();
    this.#members = createMemberTable(names.map((id, at) => ({ id, actor: at + 1 })));
    this.#self = { id: name, actor: names.indexOf(name) + 1 };
    this.#clientActor = names.length + 1;
    this.#link = new PeerLink({ self: this.#self, members: this.#members, incarnation });
    this.#client = new NodeClient({
      actor: this.#clientActor,
      node: this.#self,
      incarnation,
      replica: () => this.#replica,
      clock,
      onAsked: () => this.turn(),
    });
    const way = { source: this.#self.actor, sourceIncarnation: incarnation };
    const deliver = (frame: SentFrame): void => this.#deliver(frame);
    for (let destination = 1; destination <= this.#clientActor; destination += 1) {
      const channel = new FrameChannel({ ...way, destination, hasSpace, deliver });
      this.#channels.set(destination, channel);
    }
    this.#ticks = new TickCounter(timing.tickMs, clock.nowMs());
  }

  /** The subscription is up: hellos can be heard from now on. */
  connected(): void {
    this.#options.log('connected to the broker');
    this.#announceLater();
  }

  /** Takes a message of the broker. What is not understood is passed over. */
  receive(message: RecordFields): void {
    switch (message['type']) {
      case 'hello':
        this.#announce();
        return;
      case 'ack':
        if (isHelloAck(message)) this.#begin();
        return;
      case 'get':
      case 'set':
        this.#options.log(`asked ${JSON.stringify(message)}`);
        void this.#answer(message);
        return;
      default:
        this.#receiveFromPeer(message);
    }
  }

  /** Does what has become due. The caller of `receive` calls it once for all that had arrived. */
  turn(): void {
    const replica = this.#replica;
    if (replica === undefined) return;
    this.#tick(replica);
    do {
      while (replica.flush());
      // An answer may let the client send more.
    } while (this.#client.turn());
  }

  [Symbol.dispose](): void {
    this.#announcing?.[Symbol.dispose]();
    this.#ticking?.[Symbol.dispose]();
    this.#replica = undefined;
    this.#client.stop();
    this.#options.storage.close();
  }

  #announce(): void {
    this.#options.send({ type: 'helloResponse', source: this.#self.id });
    if (this.#replica === undefined) this.#announceLater();
  }

  /** To a name that it has heard before, a broker never says hello again. */
  #announceLater(): void {
    this.#announcing?.[Symbol.dispose]();
    this.#announcing = this.#options.clock.setTimer(timing.announceMs, () => this.#announce());
  }

  #begin(): void {
    if (this.#replica !== undefined) return;
    this.#announcing?.[Symbol.dispose]();
    this.#options.log(`begins, with ${this.#members.all.length - 1} peers`);
    this.#ticks.take(this.#options.clock.nowMs());
    this.#replica = this.#boot();
    for (const answer of this.#early) this.#options.send(answer);
    this.#early = [];
    this.turn();
    this.#tickLater();
  }

  /** Called before each message is handled. */
  #tick(replica: Replica): void {
    const elapsedTicks = this.#ticks.take(this.#options.clock.nowMs());
    if (elapsedTicks > 0) replica.tick(elapsedTicks);
  }

  #tickLater(): void {
    this.#ticking = this.#options.clock.setTimer(timing.tickMs, () => {
      this.turn();
      this.#tickLater();
    });
  }

  #boot(): Replica {
    const { storage, seed, incarnation } = this.#options;
    const record = {
      self: this.#self,
      seed,
      raft: raftOptions,
      store: {},
      limits,
      tickMs,
      startedAtMs: wallClockMs(),
      run: `${incarnation}`,
    };
    const { replica } = bootReplica(record, {
      members: this.#members,
      incarnation,
      storage,
      exchange: { channel: (to) => this.#channels.get(to), hold: () => {}, unhold: () => {} },
      clients: [[this.#clientActor, 1]],
      onLeadership: (leadership) => this.#options.log(leadershipText(leadership)),
      onDurable: () => this.turn(),
    });
    return replica;
  }

  /** A frame of the replica: for a peer, or for the client. */
  #deliver(frame: SentFrame): void {
    if (frame.destination === this.#clientActor) {
      this.#client.receive(frame);
      return;
    }
    const message = this.#link.messageOf(frame);
    if (message) this.#options.send(message);
  }

  /** Answers a request of the broker once. The tool freezes at an id that is no whole number. */
  async #answer(request: RecordFields): Promise<void> {
    const { type = null, id } = request;
    if (typeof id !== 'number' || !Number.isSafeInteger(id)) return;
    const message = { type: `${type}Response`, id, ...(await this.#client.ask(request)) };
    this.#options.log(`answers ${JSON.stringify(message)}`);
    if (this.#replica !== undefined) this.#options.send(message);
    else if (this.#early.length < earlyMax) this.#early.push(message);
  }

  #receiveFromPeer(message: RecordFields): void {
    // A message from before this incarnation began is lost: Raft does not mind.
    if (this.#replica === undefined) return;
    try {
      const frame = this.#link.frameOf(message);
      this.#tick(this.#replica);
      if (frame) this.#replica.receive(frame);
      else this.#options.log(`passes over ${JSON.stringify(message)}`);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
      this.#options.log(`cannot read ${JSON.stringify(message)}: ${error.message}`);
    }
  }
}

const { tickMs, heartbeatMs, electionTimeout } = timing;
const raftOptions = {
  heartbeatTicks: heartbeatMs / tickMs,
  electionTicksMin: electionTimeout.minMs / tickMs,
  electionTicksMax: electionTimeout.maxMs / tickMs,
  appendBytesMax: entryBytesMax,
  inflightBytesMax: 4 * entryBytesMax,
};
const limits = {
  entryBytesMax,
  applyBytesMax: 2 ** 18,
  checkpointBytes: 2 ** 22,
  forwardsMax: 10_000,
  patienceTicks: (2 * electionTimeout.maxMs) / tickMs,
};

function isHelloAck({ original }: RecordFields): boolean {
  return (original as RecordFields | undefined)?.['type'] === 'helloResponse';
}

function leadershipText({ role, currentTerm, leaderId }: Leadership): string {
  const follows = role === 'leader' || leaderId === undefined ? '' : ` of ${leaderId}`;
  return `term ${currentTerm}: ${role}${follows}`;
}
