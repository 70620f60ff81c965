/**
 * Provides `runTurmoil()`, which runs random faults, writes and reads on the test network, all
 * generated from one seed.
 */

import { drawChange } from './members.ts';
import { type FaultRates, type NetworkOptions, TestNetwork } from './network.ts';
import type { TestNode } from './node.ts';

export interface TurmoilOptions extends NetworkOptions {
  readonly seed: number;
  readonly steps: number;
  readonly faultRates?: FaultRates;
  /** Writes take time, up to a few steps. */
  readonly hasSlowDisks?: boolean;
  /** The probability of each kind of fault per step. */
  readonly crash?: number;
  readonly cut?: number;
  readonly transfer?: number;
  readonly compact?: number;
  /** The probability per step that the leader is asked to change the membership. */
  readonly change?: number;
  /** No node misses a tick, so leases must hold, and are checked. */
  readonly hasExactClocks?: boolean;
  /** The probability that a node receives another message before it processes its Ready batch. */
  readonly gathering?: number;
  /** Whether nodes may compact entries that other nodes have not yet received. */
  readonly isCompactionFree?: boolean;
}

export interface Outcome {
  readonly net: TestNetwork;
  /**
   * The proposals that were committed while their proposer was leader, and so were acknowledged.
   */
  readonly acknowledged: Set<string>;
  readonly readsServed: number;
  /** A summary of the whole run. The same seed gives the same trace. */
  readonly trace: string;
}

interface Pending {
  readonly text: string;
  readonly index: number;
  readonly term: number;
}

class Turmoil {
  readonly net: TestNetwork;
  readonly acknowledged: Set<string> = new Set();
  readonly #options: TurmoilOptions;
  readonly #pending: Map<string, Pending[]> = new Map();
  /** For each node and read id, the highest commit index in the cluster when the read started. */
  readonly #asked: Map<string, Map<number, number>> = new Map();
  readonly #trace: string[] = [];
  #readsServed = 0;
  #count = 0;

  constructor(options: TurmoilOptions) {
    this.#options = options;
    this.net = new TestNetwork(options);
    this.net.faultRates = options.faultRates ?? this.net.faultRates;
    this.net.gathering = options.gathering ?? 0;
    for (const [id, node] of this.net.nodes) {
      node.isDiskSlow = options.hasSlowDisks ?? false;
      this.#pending.set(id, []);
      this.#asked.set(id, new Map());
    }
    this.net.onArrival = ({ from, to, kind, term }, isLost) =>
      this.#trace.push(`${from}${isLost ? 'x' : '>'}${to} ${kind} ${term}`);
  }

  run(): Outcome {
    for (let step = 0; step < this.#options.steps; step += 1) this.#step();
    return {
      net: this.net,
      acknowledged: this.acknowledged,
      readsServed: this.#readsServed,
      trace: this.#trace.join('\n'),
    };
  }

  #step(): void {
    const { net } = this;
    for (const node of net.running) {
      if (net.prng.next() < 0.9 || this.#options.hasExactClocks) net.at(node.id, () => node.tick());
      if (node.isDiskSlow && net.prng.next() < 0.5) {
        net.at(node.id, () => node.flush(net.prng.int(1, 3)));
      }
      this.#work(node);
    }
    // Some messages stay in flight until a later step.
    for (let i = net.queue.length; i > 0; i -= 1) if (net.prng.next() < 0.8) net.deliver();
    for (const node of net.running) net.at(node.id, () => node.run());
    for (const node of net.running) this.#settle(node);
    this.#faults();
  }

  #work(node: TestNode): void {
    const { net } = this;
    if (node.raft.role === 'leader' && net.prng.next() < 0.5) {
      const text = `c${this.#count}`;
      this.#count += 1;
      const result = net.at(node.id, () => node.propose(text));
      if (result.accepted) this.#pending.get(node.id)?.push({ text, ...result });
    }
    const { change, hasExactClocks } = this.#options;
    if (node.raft.role === 'leader' && change !== undefined && net.prng.next() < change) {
      const changes = drawChange(net.prng, node.raft.configuration, [...net.nodes.keys()]);
      net.at(node.id, () => node.change(changes));
    }
    const leaseIndex = hasExactClocks ? node.raft.leaseReadIndex() : undefined;
    if (leaseIndex !== undefined && leaseIndex < net.invariants.commitIndex) {
      throw new Error(`${node.id} reads by its lease at ${leaseIndex}, which is stale`);
    }
    if (net.prng.next() < 0.1) {
      const committed = net.invariants.commitIndex;
      const result = node.raft.readIndex();
      if (result.accepted) this.#asked.get(node.id)?.set(result.readId, committed);
      net.at(node.id, () => node.run());
    }
  }

  /** Collects the results that clients would see: committed proposals and confirmed reads. */
  #settle(node: TestNode): void {
    const pending = this.#pending.get(node.id) ?? [];
    const open = pending.filter(({ text, index, term }) => {
      if (index > node.raft.commitIndex) return true;
      if (node.raft.termAt(index) === term) this.acknowledged.add(text);
      return false;
    });
    this.#pending.set(node.id, open);
    for (const [readId, committed] of this.#asked.get(node.id) ?? []) {
      const index = node.reads.get(readId);
      if (index !== undefined && index < committed) {
        throw new Error(`${node.id} reads at ${index} though ${committed} was committed`);
      }
      if (index === undefined && !node.readsAborted.has(readId)) continue;
      if (index !== undefined) this.#readsServed += 1;
      this.#asked.get(node.id)?.delete(readId);
    }
  }

  #faults(): void {
    const { net } = this;
    const { crash = 0, cut = 0, transfer = 0, compact = 0, hasSlowDisks = false } = this.#options;
    const node = net.prng.pick([...net.nodes.values()]);
    const peer = net.prng.pick([...net.nodes.keys()]);
    // Crashed nodes restart soon, because otherwise there would rarely be a majority.
    if (net.prng.next() < (node.isRunning ? crash : 0.3)) {
      if (node.isRunning) {
        node.crash();
        this.#pending.set(node.id, []);
        this.#asked.get(node.id)?.clear();
      } else {
        node.isDiskSlow = hasSlowDisks;
        node.restart();
      }
    }
    if (net.prng.next() < cut) {
      const kind = net.prng.int(0, 3);
      if (kind === 0) net.isolate(node.id);
      else if (kind === 1) net.cut(`${node.id}>${peer}`);
      else net.mend();
    }
    if (node.isRunning && net.prng.next() < transfer) {
      net.at(node.id, () => node.transfer(peer));
    }
    if (node.isRunning && net.prng.next() < compact) {
      const { lastApplied, replicatedByAll, stableIndex } = node.raft.status();
      // With unrestricted compaction, a lagging node needs a snapshot.
      const bound = this.#options.isCompactionFree ? stableIndex : replicatedByAll;
      net.at(node.id, () => node.compact(Math.min(lastApplied, bound)));
    }
  }
}

export function runTurmoil(options: TurmoilOptions): Outcome {
  return new Turmoil(options).run();
}

/** Heals the network, and lets all nodes run on fast disks. */
export function endFaults(net: TestNetwork): void {
  net.heal();
  for (const node of net.nodes.values()) {
    node.isDiskSlow = false;
    if (node.isRunning) node.flush();
    else node.restart();
  }
}

/**
 * Ends all faults, and checks that the cluster converges without a new write: there is one leader,
 * the logs are equal, all acknowledged writes are applied in the same order, and no entries or
 * reads are pending.
 */
export function requireConvergence({ net, acknowledged }: Outcome, ticksMax: number): void {
  endFaults(net);
  net.until(() => net.isConverged, ticksMax, `converged: ${describe(net)}`);
  net.tick(12);
  const [first, ...others] = [...net.nodes.values()];
  if (first === undefined) return;
  for (const { id, applied, raft } of [first, ...others]) {
    const status = raft.status();
    if (status.readsWaiting > 0) throw new Error(`${id} has reads waiting`);
    for (const [peer, { inflightEntries, state }] of Object.entries(status.progress ?? {})) {
      if (inflightEntries > 0 || state !== 'replicate') {
        throw new Error(`${id} has ${inflightEntries} entries under way to ${peer}, ${state}`);
      }
    }
    const digest = JSON.stringify(applied);
    if (digest !== JSON.stringify(first.applied)) throw new Error(`${id} applied something else`);
  }
  const texts = new Set(first.texts);
  if (texts.size !== first.texts.length) throw new Error('a command was applied twice');
  for (const text of acknowledged) {
    if (!texts.has(text)) throw new Error(`${text} was acknowledged and is lost`);
  }
}

function describe(net: TestNetwork): string {
  return [...net.nodes.values()]
    .map(({ id, raft }) => `${id} ${raft.role} ${raft.currentTerm} ${raft.lastLogIndex}`)
    .join(', ');
}
