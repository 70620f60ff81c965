/**
 * A balsa node that runs under the original chistributed simulator, as used by `balsa-node`.
 *
 * chistributed starts each node as a process, and relays all JSON messages between nodes through a
 * central broker, which also sends them `get` and `set` requests. `BrokerNode` speaks that
 * protocol. Inside it are the same replica and client that balsa otherwise runs on threads.
 *
 *     connected ──hello, or a second of silence──> helloResponse ──ack──> the replica starts
 *
 *     get, set ──> client ──> replica ──> peers, through the broker
 *     response <── client <── replica
 *
 * Nothing else is sent before that ack, because the broker freezes on a message from a sender that
 * it does not know. The sockets and the clock are supplied by the caller.
 */

import type { ActorId } from '../../../actor/space.ts';
import { isRaftError } from '../../../base/errors.ts';
import { counted } from '../../../base/format/figures.ts';
import {
  createMemberTable,
  type Member,
  type MemberTable,
} from '../../../base/memory/member-table.ts';
import { type Clock, type Timer, wallClockMs } from '../../../base/time/clock.ts';
import type { Leadership } from '../../../raft/index.ts';
import { bootReplica } from '../../../replica/boot.ts';
import { TickCounter } from '../../../replica/node/tick-counter.ts';
import type { RecordFields } from '../../../replica/records/message-record.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { Storage } from '../../../storage/index.ts';
import { FrameChannel, type SentFrame } from './frame-channel.ts';
import { NodeClient } from './node-client.ts';
import { PeerLink } from './peer-link.ts';

export interface BrokerNodeOptions {
  readonly name: string;
  readonly peers: readonly string[];
  readonly clock: Clock;
  readonly storage: Storage;
  /** The seed for the election timeouts. Must differ between nodes. */
  readonly seed: string;
  /**
   * Identifies this run of the node's process, from 1 to 1,000,000. Consecutive runs must differ.
   */
  readonly incarnation: number;
  /** Sends a message to the broker. Messages are delivered in order. */
  readonly send: (message: RecordFields) => void;
  /** Whether the send queue has space for messages to peers. */
  readonly hasSpace: () => boolean;
  /** Receives diagnostic lines, for `--debug`. */
  readonly log: (line: string) => void;
}

/**
 * The timing of a node under the broker, in milliseconds. Heartbeats are less frequent than on
 * threads, because every message makes the broker scan all the messages that it is holding back.
 */
export const timing = {
  tickMs: 5,
  heartbeatMs: 75,
  electionTimeout: { minMs: 400, maxMs: 800 },
  /** If no `hello` arrives for this long, the node sends `helloResponse` unprompted. */
  announceMs: 1_000,
} as const;

/** The most responses buffered until the broker acknowledges the node, which may never happen. */
const earlyResponsesMax = 10_000;

export const entryBytesMax: number = 2 ** 20;

export class BrokerNode implements Disposable {
  readonly #options: BrokerNodeOptions;
  readonly #self: Member;
  readonly #members: MemberTable;
  readonly #clientActor: ActorId;
  readonly #link: PeerLink;
  /** The replica's outgoing channels, to its peers and to its client. */
  readonly #channels = new Map<ActorId, FrameChannel>();
  readonly #client: NodeClient;
  readonly #ticks: TickCounter;
  /** Responses that are buffered until the broker acknowledges this node. */
  #earlyResponses: RecordFields[] = [];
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
      onRequest: () => this.turn(),
    });
    const way = { source: this.#self.actor, sourceIncarnation: incarnation };
    const deliver = (frame: SentFrame): void => this.#deliver(frame);
    for (let destination = 1; destination <= this.#clientActor; destination += 1) {
      const channel = new FrameChannel({ ...way, destination, hasSpace, deliver });
      this.#channels.set(destination, channel);
    }
    this.#ticks = new TickCounter(timing.tickMs, clock.nowMs());
  }

  /** Call this once the subscription is established, so that a `hello` can be received. */
  connected(): void {
    this.#options.log('connected to the broker');
    this.#announceLater();
  }

  /** Handles a message from the broker. Unrecognized messages are ignored. */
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
        this.#options.log(`received the request ${JSON.stringify(message)}`);
        void this.#respond(message);
        return;
      default:
        this.#receiveFromPeer(message);
    }
  }

  /**
   * Runs one loop iteration: advances the replica's clock and flushes its output. Call it once
   * after passing a batch of messages to `receive`.
   */
  turn(): void {
    const replica = this.#replica;
    if (replica === undefined) return;
    this.#tick(replica);
    do {
      while (replica.flush());
      // A response may allow the client to send more requests.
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

  /**
   * Schedules an unprompted `helloResponse`, because the broker never sends `hello` to a name that
   * it already knows.
   */
  #announceLater(): void {
    this.#announcing?.[Symbol.dispose]();
    this.#announcing = this.#options.clock.setTimer(timing.announceMs, () => this.#announce());
  }

  #begin(): void {
    if (this.#replica !== undefined) return;
    this.#announcing?.[Symbol.dispose]();
    this.#options.log(`started Raft with ${counted(this.#members.all.length - 1, 'peer')}`);
    this.#ticks.take(this.#options.clock.nowMs());
    this.#replica = this.#boot();
    for (const response of this.#earlyResponses) this.#options.send(response);
    this.#earlyResponses = [];
    this.turn();
    this.#tickLater();
  }

  /** Advances the replica by the ticks that have elapsed. Called before each message is handled. */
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

  /** Routes a frame from the replica to the local client or to a peer. */
  #deliver(frame: SentFrame): void {
    if (frame.destination === this.#clientActor) {
      this.#client.receive(frame);
      return;
    }
    const message = this.#link.messageOf(frame);
    if (message) this.#options.send(message);
  }

  /**
   * Executes a `get` or `set` and sends exactly one response. A request whose id is not an integer
   * is ignored, because the broker would freeze on the response.
   */
  async #respond(request: RecordFields): Promise<void> {
    const { type = null, id } = request;
    if (typeof id !== 'number' || !Number.isSafeInteger(id)) return;
    const message = { type: `${type}Response`, id, ...(await this.#client.execute(request)) };
    this.#options.log(`responded with ${JSON.stringify(message)}`);
    if (this.#replica !== undefined) this.#options.send(message);
    else if (this.#earlyResponses.length < earlyResponsesMax) this.#earlyResponses.push(message);
  }

  #receiveFromPeer(message: RecordFields): void {
    // Drop messages that arrive before the replica has started. Raft tolerates the loss.
    if (this.#replica === undefined) return;
    try {
      const frame = this.#link.frameOf(message);
      this.#tick(this.#replica);
      if (frame) this.#replica.receive(frame);
      else this.#options.log(`ignored the message ${JSON.stringify(message)}`);
    } catch (error) {
      if (!isRaftError(error, 'RAFT_INVALID_OPTION')) throw error;
      this.#options.log(`cannot parse the message ${JSON.stringify(message)}: ${error.message}`);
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
