/**
 * The central state of one run of `simulate`: a fresh simulated cluster (`world`), the simulated
 * threads that run user code, and the record of their calls, faults and errors. Most other parts of
 * `balsa/test` hold a reference to it, called `bed`.
 *
 * Each `SimThread` represents a process with its own store client. There is one for the test
 * function, and one for each name passed to `sim.run` (a named client). Each cluster also has an
 * internal client, the _operator_ (`stores/store-cluster.ts`), which compacts the store's history
 * and reads shared memory for the threads.
 */

import { RaftError } from '../../base/errors.ts';
import {
  checkOption,
  describe,
  nameAdvice,
  type Option,
  optionError,
} from '../../base/options/options.ts';
import { clientIdOption } from '../../client/client-name.ts';
import { isRole } from '../../network/selector.ts';
import type { BootedReplica } from '../../replica/boot.ts';
import { StoreReader } from '../../state-machine/reader.ts';
import { leaderOf } from '../sim/checks/agreement.ts';
import type { SimClient, SimClientOptions } from '../sim/client.ts';
import { SimulatedCluster } from '../sim/cluster.ts';
import { Probe } from '../sim/recording/probe.ts';
import type { ScenarioOptions } from '../sim/scenario.ts';
import { type BegunCall, callText, type EndedCall, endedCall, ownNames } from './calls/call.ts';
import { Features } from './calls/features.ts';
import { ForgottenWork } from './calls/forgotten-work.ts';
import { FaultDurations } from './faults/fault-durations.ts';
import { type FaultHooks, noFaults } from './faults/fault-hooks.ts';
import type { MachineCheck } from './machines/machine-check.ts';
import { SeedMachines } from './machines/seed-machines.ts';
import type { SimulateSettings } from './options.ts';
import { type Pace, Turns } from './order.ts';
import { Polls } from './polls.ts';
import { SecondClient } from './second-client.ts';
import { etcdEngineOptions } from './stores/etcd-client.ts';
import type { StoreCluster } from './stores/store-cluster.ts';
import { Stores } from './stores/stores.ts';
import { SimThread, type StoreSettings, type ThreadHost } from './thread.ts';

/** The configuration that all seeds of one `simulate` call share. */
export interface SimulationSetup extends SimulateSettings {
  /** The checker for each custom state machine, by name. */
  readonly machineChecks: ReadonlyMap<string, MachineCheck>;
  /** The seeds to run, instead of those that the options select. */
  readonly seedList?: readonly number[] | undefined;
  /** Returns the internal limits to use for a seed. Default: those of a real cluster. */
  readonly boundsOf?: ((seed: number) => Required<ScenarioOptions>['bounds']) | undefined;
  /** Overrides for the size limits. Default: those of `nodeOptions`. */
  readonly sizes?: Partial<Pick<ScenarioOptions, 'entryBytesMax' | 'storeBytesMax'>>;
}

/** What to record during a run: only its calls, or everything that the replay page needs. */
export type RecordingLevel = 'calls' | 'recording';

/** What distinguishes one run from the others. */
export interface RunSetup {
  readonly seed: number;
  readonly pace: Pace;
  /** What to record for later inspection. Default: nothing. */
  readonly keeps?: RecordingLevel | undefined;
}

const mebibyte = 2 ** 20;
/** The virtual time that the cluster gets to recover after a fault has healed (see `isSettled`). */
const settlingMs = 10_000;
const dayMs = 86_400_000;
/**
 * The maximum number of named clients in one seed. A client that crashes and runs again counts
 * twice, and each additional client from `addClient` counts too.
 */
const namesMax = 1_000;
const clientName = {
  expected: clientIdOption.expected,
  accept: clientIdOption.accept,
} as Option<string>;
/** The store settings of the test and the operator, whose calls should outlast any fault. */
const longTimeoutSettings: StoreSettings = {
  retry: false,
  exactlyOnce: true,
  requestTimeoutMs: dayMs,
};
const reserved: readonly string[] = [...ownNames, 'nodes', 'clients', 'everyone'];

/**
 * The nodes' timing and limits. They match the defaults of `createCluster`, except for the store's,
 * and that no follower is spare: a whole test can pass before the tick that notices a fault.
 */
const nodeOptions = {
  tickMs: 10,
  heartbeatTicks: 5,
  electionTicksMin: 15,
  electionTicksMax: 30,
  preVote: true,
  checkQuorum: true,
  leaseDriftTicks: 2,
  // Large enough for a write on etcd. Other clients send at most 1 MiB (`#optionsOf`).
  entryBytesMax: 4 * mebibyte,
  logBytesMax: 64 * mebibyte,
  checkpointBytes: 16 * mebibyte,
  storeBytesMax: 64 * mebibyte,
  inflightEntriesMax: 1_024,
  sessionsMax: 10_000,
  // A pause may last a year, and a client with `retry` must still have its session afterwards.
  store: { sessionTtlMs: 36_600 * dayMs },
  serialWindowMax: 65_536,
  forwardsMax: 65_536,
  controlBytes: mebibyte,
  bulkBytes: 4 * mebibyte,
  responseBytes: 4 * mebibyte,
} satisfies Partial<ScenarioOptions>;

export class TestBed implements ThreadHost, StoreCluster {
  /** The nodes of the main store, which `sim.cluster` and `sim.run` use. */
  readonly world: SimulatedCluster;
  readonly position = 0;
  /** All stores of the run. The bed itself serves as the cluster of the main one. */
  readonly stores: Stores;
  readonly setup: SimulationSetup;
  /**
   * The thread of the test function. Its calls wait until the cluster responds, and no random
   * client fault targets it.
   */
  readonly test: SimThread;
  /** The current thread of each named client. */
  readonly named: Map<string, SimThread> = new Map();
  /** Receives each opportunity for a random fault. `seed.ts` sets it. */
  faults: FaultHooks = noFaults;
  /** Returns the store that the application gets when it opens one. `sim-cluster.ts` sets it. */
  open: ThreadHost['open'] = () => undefined;
  /** The application's TTLs and timeouts, which determine the durations of long faults. */
  readonly limits: FaultDurations;
  readonly polls: Polls;
  readonly turns: Turns;
  /** The longest time that a response takes to reach a client, unless there is a fault. */
  readonly hopMsMax: number;
  /** Observes the libraries on top of the store, such as the queue and the cache. */
  readonly features: Features;
  readonly machines: SeedMachines;
  /** Watches for runs and calls that the test does not await. */
  readonly work: ForgottenWork;
  /** Whether completed calls are recorded in `calls`. */
  readonly isTraced: boolean;
  readonly calls: EndedCall[] = [];
  /**
   * Maps each error to the first call that rejected with it. A call of a feature's API replaces
   * that feature's internal store call.
   */
  readonly failedCalls: WeakMap<object, BegunCall> = new WeakMap();
  /** The conditions passed to `sim.sometimes`, by name, and whether each was met. */
  readonly sometimes: Map<string, boolean> = new Map();
  /** The first uncaught exception, or other error that fails the run. */
  uncaught: { readonly error: unknown } | undefined;
  /**
   * Unhandled rejections, from promise to reason. They fail the run at its end, unless a handler
   * has been attached by then.
   */
  readonly unhandled: Map<object, unknown> = new Map();
  /** The virtual time at which the application was last active, in ms. */
  activeAtMs = 0;
  /** The number of active faults that will heal automatically. */
  temporaryFaultCount = 0;
  /** The virtual time at which a fault last healed, in ms. */
  healedAtMs = 0;
  /**
   * Counts what the application has done since the last step, to detect loops that let no time
   * pass.
   */
  readonly spin: { peeks: number; retries: number; failure?: { error: unknown } | undefined } = {
    peeks: 0,
    retries: 0,
  };
  /** The nodes that the test has crashed or paused. Random faults leave them alone. */
  readonly manuallyStoppedNodes: Set<string> = new Set();
  /**
   * Whether the application has shown that it targets etcd, by using an etcd address, `retry` or
   * `exactlyOnce`. This enables the etcd-only faults.
   */
  isOnEtcd: boolean;
  isOver = false;
  #operator: SimThread | undefined;
  #names = 0;
  readonly #busyMsMax: number;
  readonly reader: StoreReader;

  constructor(setup: SimulationSetup, { seed, pace, keeps }: RunSetup) {
    this.setup = setup;
    this.isOnEtcd = setup.retry || setup.exactlyOnce !== undefined;
    this.isTraced = keeps !== undefined;
    this.features = new Features(this, seed);
    const { size, requestTimeoutMs } = setup;
    this.machines = new SeedMachines(setup.machineChecks, seed);
    const { latencyMs, busyMsMax } = pace;
    this.#busyMsMax = busyMsMax;
    this.hopMsMax = latencyMs.maxMs + busyMsMax;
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
    this.turns = new Turns(this.world.time, pace);
    this.polls = new Polls(this.world.time, this.world.wiring.network);
    this.limits = new FaultDurations({
      requestTimeoutMs,
      wallClockMs: () => this.world.host.wallClockMs,
      leases: () => this.stores.leases,
      onFirstTtl: () => this.faults.firstUse(this.test, 'first TTL'),
    });
    this.reader = new StoreReader(this.world.slots.createSource());
    this.work = new ForgottenWork(this.world);
    this.stores = new Stores(this);
    this.test = this.#add(ownNames[0], longTimeoutSettings);
  }

  /**
   * An internal client that compacts the store's history, and reads shared memory on behalf of
   * clients that call `peek`.
   */
  get operator(): SimThread {
    this.#operator ??= this.#add(ownNames[1], longTimeoutSettings);
    return this.#operator;
  }

  get leader(): BootedReplica | undefined {
    return leaderOf(this.world.nodes)?.booted;
  }

  /** The test's thread, followed by those of the named clients. */
  get threads(): SimThread[] {
    return [this.test, ...this.named.values()];
  }

  /**
   * The recorded calls, followed by the pending ones with the outcome `info`, which means unknown.
   */
  get callsSoFar(): EndedCall[] {
    const ending = { at: this.test.nowMs(), outcomeText: ': no answer', outcome: 'info' } as const;
    const open = this.threads.flatMap(({ calls, featureCalls }) => [...calls, ...featureCalls]);
    return [
      ...this.calls,
      // List a pending call at the time when it began.
      ...open.map((call) => ({
        tookEffectAt: call.begunAt,
        ...endedCall(call, { ...ending, asked: callText(call) }),
      })),
    ];
  }

  /** Starts the nodes. As in a live cluster, one of them campaigns immediately. */
  start({ world, machines }: StoreCluster = this): void {
    const { nodes, prng } = world;
    machines.begin(world);
    for (const node of nodes) node.start();
    const first = prng.fork('first').pick(nodes);
    for (const node of nodes) {
      node.act(({ raft }) => raft.leaderEnded(0, { campaigns: node === first }));
    }
  }

  /**
   * Returns the thread of a named client. Creates a new one if there is none yet, or if it has
   * crashed.
   */
  threadFor(name: string): SimThread {
    const known = this.named.get(checkOption(clientName, 'name', name));
    if (known !== undefined && !known.hasCrashed) return known;
    if (this.isReserved(name)) {
      throw optionError(
        'name',
        `A client cannot be named ${describe(name)}, because that name is reserved for a node, ` +
          "a role such as 'leader', or a group such as 'clients'. Choose another name.",
      );
    }
    this.#countClient();
    const thread = this.#add(name, this.stores.withMainLimits(this.setup.storeDefaults));
    if (known !== undefined) thread.takeOverFrom(known);
    this.named.set(name, thread);
    return thread;
  }

  /** Creates an additional client for a thread, for a store with different settings. */
  addClient(thread: SimThread, settings: StoreSettings): SimClient {
    const { world } = settings.cluster ?? this;
    const options = this.#optionsOf(thread.id, settings);
    this.#countClient();
    return world.addClient(thread.id, (self) => {
      this.stores.addClient(thread.id, world);
      return new SecondClient(world, self, options, thread);
    });
  }

  /**
   * Whether a name denotes a role, a group, or a current or former node, and so cannot name a
   * client.
   */
  isReserved(name: string): boolean {
    const isNode = this.world.slots.ever.some(({ id }) => id === name);
    return isNode || isRole(name) || reserved.includes(name);
  }

  /**
   * Returns the thread of an existing named client. Throws `RAFT_UNKNOWN_NODE` if the name was
   * never passed to `sim.run`.
   */
  threadOf(name: string): SimThread {
    const thread = this.named.get(checkOption(clientName, 'name', name));
    if (thread !== undefined) return thread;
    const known = [...this.named.keys()];
    const advice = known.length === 0 ? '' : ` ${nameAdvice(name, known)}`;
    const text =
      `Unknown client ${describe(name)}.${advice} A client ` +
      'exists only after its name is passed to sim.run().';
    throw new RaftError('RAFT_UNKNOWN_NODE', text, { details: { outcome: 'rejected' } });
  }

  /**
   * Whether all temporary faults healed long enough ago for the cluster to elect a leader and
   * respond, if it is able to.
   */
  get isSettled(): boolean {
    return this.temporaryFaultCount === 0 && this.world.time.nowMs() > this.healedAtMs + settlingMs;
  }

  maySend(thread: SimThread): boolean {
    const hasRivals = this.named.size > 1 && this.named.get(thread.id) === thread;
    return !hasRivals || this.turns.maySend(thread);
  }

  fail(error: unknown): void {
    this.uncaught ??= { error };
  }

  /** Throws `RAFT_STOPPED` if the run is over. */
  assertRunning(): void {
    if (!this.isOver) return;
    const text =
      `Seed ${this.world.setup.seed} of the simulation has finished, so its 'sim' object and its ` +
      'stores can no longer be used. Await all work before the test function returns.';
    throw new RaftError('RAFT_STOPPED', text, { details: { outcome: 'rejected' } });
  }

  end(): void {
    this.isOver = true;
    this.world.discard();
  }

  #countClient(): void {
    if (this.#names === namesMax) {
      const text = `A seed can have at most ${namesMax} clients. Pass fewer distinct names to sim.run().`;
      throw new RaftError('RAFT_OVERLOADED', text, { details: { outcome: 'rejected' } });
    }
    this.#names += 1;
  }

  #add(name: string, settings: StoreSettings): SimThread {
    const options = this.#optionsOf(name, settings);
    return this.world.addClient(name, (self) => new SimThread(this, self, options, settings));
  }

  #optionsOf(name: string, settings: StoreSettings): SimClientOptions {
    const { retry, requestTimeoutMs, cluster = this, etcd } = settings;
    const { codec, sizes } = this.setup;
    const batchBytesMax = sizes?.entryBytesMax ?? (etcd ? nodeOptions.entryBytesMax : mebibyte);
    const limits = { retry, requestTimeoutMs, codec, batchBytesMax };
    const prng = this.world.prng.fork('busy').fork(name);
    return {
      isMain: false,
      isNamed: true,
      readsMemory: name === ownNames[1],
      polls: this.polls,
      limits,
      engine: etcd && etcdEngineOptions(etcd),
      // Make a watch start at the current revision, as it does for a client that reads shared
      // memory.
      newestRevision: () => cluster.reader.newestRevision,
      drawWakeMs: () => this.#busyMsMax * prng.next() ** 4,
    };
  }
}
