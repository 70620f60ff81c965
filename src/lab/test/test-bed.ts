/** The simulated cluster of one seed, with the threads of the program and what happened to them. */

import { RaftError } from '../../base/errors.js';
import { checkOption, describe, invalidValue, type Option } from '../../base/options/options.js';
import { Prng } from '../../base/prng.js';
import { clientIdOption } from '../../client/client-name.js';
import { isRole } from '../../network/selector.js';
import { batchField } from '../../protocol/command.js';
import { clientFrame } from '../../protocol/frames.js';
import type { BootedReplica } from '../../replica/boot.js';
import { StoreReader } from '../../state-machine/reader.js';
import { leaderOf } from '../sim/checks/agreement.js';
import type { SimClient, SimClientOptions } from '../sim/client.js';
import { SimulatedCluster } from '../sim/cluster.js';
import { Probe } from '../sim/recording/probe.js';
import type { ScenarioOptions } from '../sim/scenario.js';
import type { BegunCall, EndedCall } from './calls/call.js';
import { Features } from './calls/features.js';
import { noFaults, type Occasions } from './faults/occasions.js';
import { ProgramLimits } from './faults/program-limits.js';
import type { MachineCheck } from './machines/machine-check.js';
import { SeedMachines } from './machines/seed-machines.js';
import type { SimulateSettings } from './options.js';
import { Polls } from './polls.js';
import { SecondClient } from './second-client.js';
import { SimThread, type StoreSettings, type ThreadHost } from './thread.js';

/** What all seeds of one `simulate` share. */
export interface SimulationSetup extends SimulateSettings {
  /** By the names of the custom machines. */
  readonly machineChecks: ReadonlyMap<string, MachineCheck>;
  /** The internal bounds of a seed. Default: those of a real cluster. */
  readonly boundsOf?: ((seed: number) => Required<ScenarioOptions>['bounds']) | undefined;
  /** Default: those of `nodeOptions`. */
  readonly sizes?: Partial<Pick<ScenarioOptions, 'entryBytesMax' | 'storeBytesMax'>>;
}

/** What is kept of a run: its calls, or all that the page shows. */
export type Kept = 'calls' | 'recording';

const mebibyte = 2 ** 20;
const settlingMs = 10_000;
const dayMs = 86_400_000;
/** Named clients in one seed. One that has crashed and runs again counts twice. */
const namesMax = 1_000;
/** The threads of the test itself and of the operator. */
const ownNames = ['the test', 'the operator'] as const;
const clientName = {
  expected: clientIdOption.expected,
  accept: clientIdOption.accept,
} as Option<string>;
const patient: StoreSettings = { retry: false, exactlyOnce: true, requestTimeoutMs: dayMs };
const reserved: readonly string[] = [...ownNames, 'nodes', 'clients', 'everyone'];

/** The timing and the limits are the defaults of `createCluster`, but for the store. */
const nodeOptions = {
  tickMs: 10,
  heartbeatTicks: 5,
  electionTicksMin: 15,
  electionTicksMax: 30,
  preVote: true,
  checkQuorum: true,
  leaseDriftTicks: 2,
  entryBytesMax: mebibyte,
  logBytesMax: 64 * mebibyte,
  checkpointBytes: 16 * mebibyte,
  storeBytesMax: 64 * mebibyte,
  inflightEntriesMax: 1_024,
  sessionsMax: 10_000,
  // A pause may last a year, and a client with `retry` must be able to go on after it.
  store: { sessionTtlMs: 36_600 * dayMs },
  serialWindowMax: 65_536,
  forwardsMax: 65_536,
  controlBytes: mebibyte,
  bulkBytes: 4 * mebibyte,
  answerBytes: 4 * mebibyte,
} satisfies Partial<ScenarioOptions>;

/**
 * How long a message takes, and how long a client may be busy before it reads one. Both differ from
 * seed to seed, and so does who overtakes whom.
 */
const paces = [
  { latencyMs: { minMs: 0.05, maxMs: 0.3 }, busyMsMax: 0.1 },
  { latencyMs: { minMs: 0.05, maxMs: 0.3 }, busyMsMax: 10 },
  { latencyMs: { minMs: 0.05, maxMs: 1 }, busyMsMax: 20 },
  { latencyMs: { minMs: 0.1, maxMs: 4 }, busyMsMax: 0.1 },
];

export class TestBed implements ThreadHost {
  readonly world: SimulatedCluster;
  readonly setup: SimulationSetup;
  /** Its calls wait until the cluster answers. No fault is drawn for it. */
  readonly test: SimThread;
  /** The newest thread of each name. */
  readonly named: Map<string, SimThread> = new Map();
  faults: Occasions = noFaults;
  open: ThreadHost['open'] = () => undefined;
  readonly limits: ProgramLimits;
  readonly polls: Polls;
  readonly features: Features;
  readonly machines: SeedMachines;
  /** Whether the calls that have ended are kept in `calls`. */
  readonly isTraced: boolean;
  readonly calls: EndedCall[] = [];
  /** The first call that has rejected with each error. */
  readonly failedCalls: WeakMap<object, BegunCall> = new WeakMap();
  /** The names that `sim.sometimes` has got, and whether each was met. */
  readonly sometimes: Map<string, boolean> = new Map();
  /** The first exception of the program that nobody could catch. */
  uncaught: { readonly error: unknown } | undefined;
  /** They fail the seed at its end, unless they have got a handler by then. */
  readonly unhandled: Map<object, unknown> = new Map();
  /** When the program last did something, in virtual ms. */
  activeAtMs = 0;
  /** Faults in force that will heal by themselves. */
  healing = 0;
  /** When the last fault has healed, in virtual ms. */
  healedAtMs = 0;
  /** What the program has done since the last step. */
  readonly spin: { peeks: number; retries: number; failure?: { error: unknown } | undefined } = {
    peeks: 0,
    retries: 0,
  };
  /** The nodes that the test has crashed or paused. Drawn faults leave them alone. */
  readonly held: Set<string> = new Set();
  /** Whether the program has shown that it is meant for etcd, by an address or an option. */
  isOnEtcd: boolean;
  isOver = false;
  #operator: SimThread | undefined;
  #names = 0;
  readonly #busyMsMax: number;
  readonly #reader: StoreReader;

  constructor(setup: SimulationSetup, seed: number, keeps: Kept | undefined) {
    this.setup = setup;
    this.isOnEtcd = setup.retry || setup.exactlyOnce;
    this.isTraced = keeps !== undefined;
    this.features = new Features(this, seed);
    const { size, requestTimeoutMs } = setup;
    this.machines = new SeedMachines(setup.machineChecks, seed);
    const { latencyMs, busyMsMax } = new Prng(seed).fork('pace').pick(paces);
    this.#busyMsMax = busyMsMax;
    this.world = new SimulatedCluster({
      seed,
      nodes: Array.from({ length: size }, (_, position) => `n${position + 1}`),
      clients: 0,
      clientsMax: namesMax + ownNames.length,
      machines: this.machines.makers,
      options: {
        ...nodeOptions,
        ...setup.sizes,
        requestTimeoutMs,
        latencyMs,
        bounds: setup.boundsOf?.(seed) ?? {},
      },
      probe: keeps === 'recording' ? new Probe() : undefined,
    });
    this.polls = new Polls(this.world.time, this.world.wiring.network);
    this.limits = new ProgramLimits({
      requestTimeoutMs,
      wallClockMs: () => this.world.host.wallClockMs,
      leases: () => this.leader?.machine.leases.rows ?? [],
      onFirstTtl: () => this.faults.firstUse(this.test, 'late-expiry'),
    });
    this.#reader = new StoreReader(this.world.slots.createSource());
    this.world.onClientFrame = ({ kind, source, bytes, start }) => {
      // A batch without a session only opens one.
      if (kind !== clientFrame.write || !bytes.readDoubleLE(start + batchField.clientId)) return;
      for (const thread of this.named.values()) if (thread.owns(source)) thread.writes();
    };
    this.test = this.#add(ownNames[0], patient);
  }

  /** It compacts the history, and reads shared memory for those who `peek`. */
  get operator(): SimThread {
    this.#operator ??= this.#add(ownNames[1], patient);
    return this.#operator;
  }

  get leader(): BootedReplica | undefined {
    return leaderOf(this.world.nodes)?.booted;
  }

  /** The test's own thread first. */
  get threads(): SimThread[] {
    return [this.test, ...this.named.values()];
  }

  /** Starts the nodes. As on threads, one of them campaigns at once. */
  start(): void {
    const { nodes, prng } = this.world;
    this.machines.begin(this.world);
    for (const node of nodes) node.start();
    const first = prng.fork('first').pick(nodes);
    for (const node of nodes) {
      node.act(({ raft }) => raft.leaderEnded(0, { campaigns: node === first }));
    }
  }

  /** The thread of a name. It is made if there is none, or if it has crashed. */
  threadFor(name: string): SimThread {
    const known = this.named.get(checkOption(clientName, 'name', name));
    if (known !== undefined && !known.hasCrashed) return known;
    if (this.isReserved(name)) {
      throw invalidValue('name', name, 'a name that means no node, no role and no group');
    }
    this.#countClient();
    const { retry, exactlyOnce, requestTimeoutMs } = this.setup;
    const thread = this.#add(name, { retry, exactlyOnce, requestTimeoutMs });
    if (known !== undefined) thread.succeed(known);
    this.named.set(name, thread);
    return thread;
  }

  /** A further client of a thread. */
  addClient(thread: SimThread, settings: StoreSettings): SimClient {
    const { world } = this;
    const options = this.#optionsOf(thread.id, settings);
    this.#countClient();
    return world.addClient(thread.id, (self) => new SecondClient(world, self, options, thread));
  }

  /** Whether a name means a role, a group or a node, also one that is gone. */
  isReserved(name: string): boolean {
    const isNode = this.world.slots.ever.some(({ id }) => id === name);
    return isNode || isRole(name) || reserved.includes(name);
  }

  /** Throws `RAFT_UNKNOWN_NODE` if `sim.run` has not been given this name. */
  threadOf(name: string): SimThread {
    const thread = this.named.get(checkOption(clientName, 'name', name));
    if (thread !== undefined) return thread;
    const text = `there is no client ${describe(name)}; give this name to sim.run first`;
    throw new RaftError('RAFT_UNKNOWN_NODE', text, { details: { outcome: 'rejected' } });
  }

  /** Whether a cluster that can elect a leader, and answer, has had the time for that. */
  get isSettled(): boolean {
    return this.healing === 0 && this.world.time.nowMs() > this.healedAtMs + settlingMs;
  }

  fail(error: unknown): void {
    this.uncaught ??= { error };
  }

  /** Throws `RAFT_STOPPED` after the end of the seed. */
  assertRunning(): void {
    if (!this.isOver) return;
    throw new RaftError('RAFT_STOPPED', `seed ${this.world.setup.seed} of the simulation is over`, {
      details: { outcome: 'rejected' },
    });
  }

  end(): void {
    this.isOver = true;
    this.world.discard();
  }

  #countClient(): void {
    if (this.#names === namesMax) {
      throw new RaftError('RAFT_OVERLOADED', `a seed can have ${namesMax} named clients`, {
        details: { outcome: 'rejected' },
      });
    }
    this.#names += 1;
  }

  #add(name: string, settings: StoreSettings): SimThread {
    const options = this.#optionsOf(name, settings);
    return this.world.addClient(name, (self) => new SimThread(this, self, options, settings));
  }

  #optionsOf(name: string, { retry, requestTimeoutMs }: StoreSettings): SimClientOptions {
    const limits = { retry, requestTimeoutMs, codec: this.setup.codec };
    const prng = this.world.prng.fork('busy').fork(name);
    return {
      isMain: false,
      isNamed: true,
      readsMemory: name === ownNames[1],
      polls: this.polls,
      limits,
      // A watch begins at the present, as it does for a client that reads shared memory.
      newestRevision: () => this.#reader.newestRevision,
      drawWakeMs: () => this.#busyMsMax * prng.next() ** 4,
    };
  }
}
