/**
 * Provides `TestNetwork`, a deterministic network of Raft nodes. It has one message queue,
 * generates faults from one seed, and checks the invariants after every step.
 */
import { Prng } from '../../../src/base/prng.ts';
import type { Message, NodeId, Ready } from '../../../src/raft/index.ts';
import { Invariants } from './invariants.ts';
import { type NodeOptions, TestNode } from './node.ts';

export interface NetworkOptions extends NodeOptions {
  readonly size?: number;
  readonly seed?: number;
  /** Nodes that run from the start with an empty log, but are not yet members. */
  readonly joiners?: readonly NodeId[];
  /** Returns the options that are specific to one node. */
  readonly each?: (id: NodeId) => NodeOptions;
}

/** The probabilities that a message is lost, duplicated or reordered. */
export interface FaultRates {
  readonly loss: number;
  readonly duplication: number;
  readonly reorder: number;
}

const noFaults: FaultRates = { loss: 0, duplication: 0, reorder: 0 };

export class TestNetwork {
  readonly nodes: Map<NodeId, TestNode> = new Map();
  readonly invariants: Invariants;
  readonly prng: Prng;
  faultRates: FaultRates = noFaults;
  /** The probability that a node receives another message before it processes its Ready batch. */
  gathering = 0;
  /** Messages for which this returns true are lost. */
  drop: (message: Message) => boolean = () => false;
  /** Called for every message when it arrives or is lost. */
  onArrival: (message: Message, isLost: boolean) => void = () => {};
  /** Called for every Ready batch that a node processes. */
  onReady: (node: TestNode, ready: Ready) => void = () => {};
  /** The messages in flight, oldest first. */
  queue: Message[] = [];
  readonly #cut: Set<string> = new Set();

  constructor({
    size = 3,
    seed = 1,
    joiners = [],
    each = () => ({}),
    ...common
  }: NetworkOptions = {}) {
    this.prng = new Prng(seed);
    const ids = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    const voters = common.voters ?? ids;
    for (const id of [...voters, ...(common.learners ?? []), ...joiners]) {
      const chance = this.prng.fork(`election ${id}`);
      const node = new TestNode({
        drawElectionTicks: (min, max) => chance.int(min, max),
        ...common,
        ...each(id),
        id,
        voters,
        isJoining: joiners.includes(id),
        send: (message) => this.#enqueue(message),
        onReady: (from, ready) => {
          this.invariants.noteReady(from, ready);
          this.onReady(from, ready);
        },
      });
      this.nodes.set(id, node);
    }
    this.invariants = new Invariants(this.nodes, voters);
  }

  node(id: NodeId): TestNode {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  get running(): TestNode[] {
    return [...this.nodes.values()].filter((node) => node.isRunning);
  }

  /** The leader of the newest term, if any node leads. */
  get leader(): TestNode | undefined {
    return this.running
      .filter(({ raft }) => raft.role === 'leader')
      .sort((a, b) => b.raft.currentTerm - a.raft.currentTerm)[0];
  }

  /** Runs `act` on a node and checks the invariants, without delivering any messages. */
  at<T>(id: NodeId, act: (node: TestNode) => T): T {
    const node = this.node(id);
    const result = act(node);
    this.invariants.check(node);
    return result;
  }

  /** Lets the node campaign and delivers everything. */
  elect(id: NodeId): TestNode {
    const node = this.at(id, (candidate) => {
      candidate.campaign();
      return candidate;
    });
    this.settle();
    if (node.raft.role !== 'leader') throw new Error(`${id} did not win`);
    return node;
  }

  propose(id: NodeId, text: string): ReturnType<TestNode['propose']> {
    const result = this.at(id, (node) => node.propose(text));
    this.settle();
    return result;
  }

  /**
   * Ticks the given nodes (by default, all that run), and delivers all messages after each tick.
   */
  tick(count: number = 1, ids: readonly NodeId[] = [...this.nodes.keys()]): void {
    for (let i = 0; i < count; i += 1) {
      for (const id of ids) if (this.node(id).isRunning) this.at(id, (node) => node.tick());
      this.settle();
    }
  }

  /** Delivers messages until none are in flight. */
  settle(max: number = 100_000): void {
    for (let i = 0; i < max; i += 1) if (!this.deliver()) return;
    throw new Error(`still talking after ${max} messages: ${JSON.stringify(this.queue[0])}`);
  }

  /** Delivers one message. Returns false if none was in flight. */
  deliver(): boolean {
    const { faultRates, prng, queue } = this;
    if (queue.length === 0) return false;
    const skip = prng.next() < faultRates.reorder ? prng.int(0, Math.min(queue.length, 20) - 1) : 0;
    const [message] = queue.splice(skip, 1);
    if (message === undefined) return false;
    if (prng.next() < faultRates.duplication) queue.push(message);
    const node = this.nodes.get(message.to);
    const isCut = this.#cut.has(`${message.from}>${message.to}`);
    const isLost = node?.isRunning !== true || isCut || prng.next() < faultRates.loss;
    this.onArrival(message, isLost);
    if (isLost) return true;
    // The invariants are not checked until the node processes its Ready batch.
    if (this.gathering > 0 && prng.next() < this.gathering) node.raft.step(message);
    else this.at(message.to, () => node.step(message));
    return true;
  }

  /** Cuts the links in the directions given, `n1>n2` or `n1-n2` for both. */
  cut(...links: readonly string[]): void {
    for (const link of links) {
      const [a, b] = link.split(/[>-]/);
      this.#cut.add(`${a}>${b}`);
      if (link.includes('-')) this.#cut.add(`${b}>${a}`);
    }
  }

  isolate(...ids: readonly NodeId[]): void {
    for (const id of ids) for (const peer of this.nodes.keys()) this.cut(`${id}-${peer}`);
  }

  /** Cuts all links between the group and the others. */
  partition(...group: readonly NodeId[]): void {
    for (const peer of this.nodes.keys()) {
      if (!group.includes(peer)) for (const id of group) this.cut(`${id}-${peer}`);
    }
  }

  /** Restores all cut links, but keeps `faultRates` and `drop`. */
  mend(): void {
    this.#cut.clear();
  }

  heal(): void {
    this.mend();
    this.faultRates = noFaults;
    this.gathering = 0;
    this.drop = () => false;
  }

  /** Ticks until the condition holds; throws after `ticksMax`. */
  until(condition: () => boolean, ticksMax: number, what: string = String(condition)): void {
    for (let i = 0; i < ticksMax && !condition(); i += 1) this.tick();
    if (!condition()) throw new Error(`not within ${ticksMax} ticks: ${what}`);
  }

  /** Whether there is a leader, and all running nodes have caught up with it. */
  get isConverged(): boolean {
    const { leader, running } = this;
    if (leader === undefined) return false;
    const { lastLogIndex, currentTerm } = leader.raft;
    return running.every(
      ({ raft }) =>
        raft.leaderId === leader.id &&
        raft.currentTerm === currentTerm &&
        raft.lastLogIndex === lastLogIndex &&
        raft.commitIndex === lastLogIndex,
    );
  }

  #enqueue(message: Message): void {
    if (this.drop(message)) this.onArrival(message, true);
    else this.queue.push(message);
  }
}
