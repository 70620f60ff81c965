/**
 * Simulates the process of a cluster with a `dataDir`, for testing the real membership coordinator
 * (the component behind `addNode`, `removeNode` and the like) across process restarts.
 *
 * Each _run_ of the process, from its start to its exit, reads the stored membership record,
 * recreates the nodes that it lists, and gets a new coordinator that resumes any unfinished change.
 * This class also injects disk damage and loss, but only while enough intact nodes remain for a
 * quorum.
 */

import type { Prng } from '../../../base/prng.ts';
import { MemberChanges } from '../../../cluster/membership/member-changes.ts';
import { MemberList } from '../../../cluster/membership/member-list.ts';
import { resolve, type Selector } from '../../../network/selector.ts';
import type { MemberChange } from '../../../raft/index.ts';
import { hasQuorum } from '../../../raft/quorum.ts';
import { OrderChecks } from '../checks/orders.ts';
import type { SimulatedCluster } from '../cluster.ts';
import { FileDisk } from '../disk/file-disk.ts';
import { CoordinatorThread } from './coordinator-thread.ts';
import { MembershipDisk } from './membership-disk.ts';
import { SimulatedHost } from './simulated-host.ts';

/** The objects that exist for one run of the process. */
export interface Run {
  readonly thread: CoordinatorThread;
  readonly list: MemberList;
  readonly changes: MemberChanges;
}

/**
 * Possible durations, in ms, of the log replay at startup. Other processes can already reach the
 * cluster during this time.
 */
const replayMs = [0, 2, 20, 100, 400];

export class CoordinatedProcess {
  readonly membershipDisk: MembershipDisk;
  readonly checks: OrderChecks;
  /** The nodes whose files were deliberately damaged before a membership call. */
  readonly damaged: Set<string> = new Set();
  onStep: () => void = () => {};
  /** Called when the process has started or exited. */
  onRun: () => void = () => {};
  /** The current run, or undefined while the process is down. */
  run: Run | undefined;
  readonly #world: SimulatedCluster;
  readonly #prng: Prng;

  constructor(world: SimulatedCluster) {
    this.#world = world;
    this.#prng = world.prng.fork('coordinator');
    this.membershipDisk = new MembershipDisk(world.setup.nodes);
    this.checks = new OrderChecks(world);
    world.onProcess = () => {
      this.run?.thread.kill();
      this.run = world.host.isRunning ? this.#open() : undefined;
      this.onRun();
    };
    this.run = this.#open();
  }

  /** Returns the ids of the nodes that a selector, such as `leader`, currently refers to. */
  resolve(who: Selector, leaderId?: string): string[] {
    const nodes = this.run?.list.ids ?? [];
    const learners = this.run?.list.configuration.learners ?? [];
    const leader = leaderId ?? this.#world.status().leaderId;
    return resolve(who, { nodes, learners, leaderId: leader, prng: this.#prng });
  }

  /** Flips a bit in a node's files. The node keeps running without noticing. */
  damage(id: string): void {
    const disk = this.#world.slots.withId(id)?.disk;
    if (disk instanceof FileDisk && this.#canSpare(id) && disk.rot(this.#prng))
      this.damaged.add(id);
  }

  /** Destroys a node's directory, unless a quorum depends on the node. */
  lose(id: string): void {
    if (!this.#canSpare(id)) return;
    this.#world.countCoverage('directory lost');
    this.#world.slots.withId(id)?.lose();
    this.membershipDisk.lose(id);
  }

  /** Checks the membership invariants, if the process is running. */
  checkMembership(): void {
    if (this.run !== undefined) this.checks.check(this.run.list, this.membershipDisk.stored);
  }

  /** Whether every quorum that a restart may need still exists without this node. */
  #canSpare(id: string): boolean {
    const { operators, slots } = this.#world;
    const without = [id, ...this.damaged];
    const stored = this.membershipDisk.stored?.configuration;
    const stays = (one: string): boolean =>
      !without.includes(one) && slots.withId(one)?.isRefused === false;
    return operators.hasDisks(without) && (stored === undefined || hasQuorum(stored, stays));
  }

  /** Starts a run of the process from the stored membership record. */
  #open(): Run {
    const world = this.#world;
    const membershipRecord = this.membershipDisk.stored;
    const nodes = membershipRecord?.nodes ?? world.setup.nodes;
    const list = new MemberList({ nodes, membershipRecord, isClient: () => false });
    this.checks.check(list, membershipRecord);
    if (!list.isSettled) world.countCoverage('start with an open change');
    this.#retireAllBut(list);
    for (const id of nodes) {
      const node = world.slots.withId(id) ?? world.makeNode(id);
      node.isStoppedUntilRestart = false;
      if (!this.membershipDisk.isBootstrapped(id)) node.lose();
    }
    const thread = new CoordinatorThread(world, this.#prng);
    thread.onStep = () => {
      this.checkMembership();
      this.onStep();
    };
    const directories = this.membershipDisk.open(thread, () => this.#retireAllBut(list));
    const resolve = this.resolve.bind(this);
    const host = new SimulatedHost({ world, thread, list, directories, resolve });
    host.connection.onProposal = (steps, voters) => this.#checkCopies(steps, voters);
    const changes = new MemberChanges(host);
    const startMs = this.#electionMs + this.#prng.pick(replayMs) * this.#prng.next();
    thread.setTimer(startMs, () => void changes.coordinator.resume());
    return { thread, list, changes };
  }

  /**
   * The time that starting nodes need to elect a leader, which they do before replaying their logs.
   */
  get #electionMs(): number {
    const { electionTicksMin, tickMs } = this.#world.setup.options;
    return electionTicksMin * tickMs;
  }

  #retireAllBut(list: MemberList): void {
    const world = this.#world;
    for (const node of world.nodes.filter(({ id }) => !list.has(id))) {
      this.damaged.delete(node.id);
      world.retireNode(node);
    }
  }

  /**
   * Checks that a node is removed only if a majority of the remaining voters has readable files.
   */
  #checkCopies(steps: readonly MemberChange[], voters: readonly string[]): void {
    const world = this.#world;
    const { configuration } = world.invariants.configurations.committed;
    // A learner left over from a failed change does not count as a copy, because its node has
    // stopped.
    const isRemoval = steps.some(({ kind, id }) => kind === 'remove' && this.run?.list.has(id));
    const isReadable = (id: string): boolean => {
      const disk = this.damaged.has(id) ? world.slots.withId(id)?.disk : undefined;
      return !(disk instanceof FileDisk) || disk.isReadable;
    };
    if (!isRemoval || hasQuorum({ voters, learners: [] }, isReadable)) return;
    const text =
      `The voters were changed from ${configuration.voters.join(', ')} ` +
      `to ${voters.join(', ')}, which leaves no quorum with readable data.`;
    world.report(
      'the copies that stay can be read',
      `${text} Damaged nodes: ${[...this.damaged].join(', ')}.`,
    );
  }
}
