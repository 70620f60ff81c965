/**
 * One run of a scenario.
 *
 *     safety     faults come and go, clients write and read; after every turn of a node the
 *                invariants are checked
 *     liveness   everything heals and nobody calls any more: the cluster has to agree, answer
 *                everybody and come to rest, within a bound and without a new write; at first,
 *                now and then, without a minority that stays down
 *     restoring  if members were to change, the cluster has to get its first size back; a
 *                coordinator has to settle its last change, and to make two more
 *     settling   `settle()` is asked about every outcome that is still unknown
 *     reading    every key is read once, and every lock that nobody holds is taken
 *     finishing  programs do their last checks; then no table may have a row for any of their calls
 *     checking   what the clients saw has to be linearizable
 *
 * One seed fixes everything.
 */
import type { HistoryEvent } from '../check/event.js';
import { groupBy } from '../check/groups.js';
import { Nemesis } from '../faults/nemesis.js';
import { keysEnd } from '../faults/workload.js';
import { faultEvent } from '../recording/events.js';
import { disagreement } from './checks/agreement.js';
import { leftovers } from './checks/leftovers.js';
import { lostCalls } from './checks/lost-calls.js';
import { KeyObserver } from './checks/observer.js';
import type { OpenCall } from './checks/unsettled-calls.js';
import { type HistoryVerdict, verdictOf } from './checks/verdict.js';
import { SimulatedCluster } from './cluster.js';
import { Orderer } from './coordinator/orderer.js';
import { HistoryWriter, Process } from './process.js';
import { Programs } from './programs/programs.js';
import type { Probe } from './recording/probe.js';
import type { PlannedOperation, Scenario } from './scenario.js';
import { drawScenario, type SwarmKind } from './swarm/swarm.js';
import type { Violation } from './world.js';

/** What came of a run. */
export interface RunResult {
  readonly seed: number;
  /** The first one; the run ends with it. */
  readonly violation?: Violation;
  readonly history: readonly HistoryEvent[];
  /** Whether the history is linearizable; `unknown` also of a run that broke before. */
  readonly verdict: HistoryVerdict['verdict'];
  /** Stands for everything that happened, in order. */
  readonly digest: string;
  readonly counts: RunCounts;
}

export interface RunCounts {
  /** Virtual time that has passed. */
  readonly simulatedMs: number;
  /** Frames that arrived, turns that were done, faults that came or went, calls that ended. */
  readonly events: number;
  /** Frames that arrived at a living actor. */
  readonly deliveries: number;
  /** Calls of clients by how they ended. */
  readonly ok: number;
  readonly fail: number;
  readonly info: number;
  readonly elections: number;
  readonly committed: number;
  /** The longest virtual time from the end of the faults until the nodes agreed. */
  readonly agreedAfterMs: number;
  /** How often each rare event happened that some runs should have. */
  readonly reached: Readonly<Record<string, number>>;
}

export interface TraceOptions {
  /** Gets a line for everything that happens. */
  readonly trace?: (line: string) => void;
  /** Records everything except for the calls, which are in the history. */
  readonly probe?: Probe;
}

const agreementStepMs = 20;

const lockTriesMax = 3;

/** The key that is written last. */
const lastKey = 'the end';

/** Runs a scenario to its end, or to the first violation. */
export async function runScenario(
  scenario: Scenario,
  options: TraceOptions = {},
): Promise<RunResult> {
  const simulation = new Simulation(scenario, options);
  try {
    return await simulation.run();
  } finally {
    simulation.discard();
  }
}

/** A stretch of seeds: what one thread of the swarm does at once. Structured-cloneable. */
export interface SeedsTask extends SwarmKind {
  readonly firstSeed: number;
  readonly count: number;
}

/** What came of a seed, without its history. */
export type SeedReport = Omit<RunResult, 'history'>;

/** Runs the seeds up to the first violation. */
export async function runSeeds({ firstSeed, count, ...kind }: SeedsTask): Promise<SeedReport[]> {
  const reports: SeedReport[] = [];
  for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
    const { history: _history, ...report } = await runScenario(drawScenario(seed, kind));
    reports.push(report);
    if (report.violation !== undefined) break;
  }
  return reports;
}

class Simulation {
  readonly #scenario: Scenario;
  readonly #world: SimulatedCluster;
  readonly #nemesis: Nemesis;
  readonly #writer: HistoryWriter;
  readonly #observer: KeyObserver | undefined;
  readonly #programs: Programs;
  readonly #orderer: Orderer | undefined;
  #agreedAfterMs = 0;
  #verdict: HistoryVerdict['verdict'] = 'unknown';

  constructor(scenario: Scenario, { trace, probe }: TraceOptions) {
    this.#scenario = scenario;
    const { seed, nodes, clients, options, clockRates, faults } = scenario;
    this.#world = new SimulatedCluster({
      seed,
      nodes: Array.from({ length: nodes }, (_, position) => `n${position + 1}`),
      clients,
      options,
      clockRates,
      hasWallClock: faults.some(({ fault }) => fault.kind === 'calendar-jump'),
      trace,
      probe,
    });
    const world = this.#world;
    this.#writer = new HistoryWriter(world, scenario);
    const { ended } = this.#writer;
    this.#programs = new Programs(world, { untilMs: scenario.safetyMs, ended });
    this.#orderer = scenario.orders && new Orderer(world, scenario.orders);
    const [client] = world.clients;
    if (scenario.isObserved && client) this.#observer = new KeyObserver(this.#writer, client);
    this.#nemesis = new Nemesis({
      target: world,
      clock: world.time,
      plan: faults,
      prng: world.prng.fork('nemesis'),
      onFault: (news) => {
        const { what, planned, details } = news;
        if (what === 'begins') world.reach(`fault: ${planned.fault.kind}`);
        world.note(`fault ${faults.indexOf(planned)} ${what}: ${details}`);
        const event = faultEvent(news, world.time.nowMs());
        if (event !== undefined) probe?.add(event);
      },
    });
  }

  async run(): Promise<RunResult> {
    const { operations, programs = [], safetyMs, absent, faults } = this.#scenario;
    for (const node of this.#world.nodes) node.start();
    this.#nemesis.schedule();
    const processes = this.#createProcesses(operations);
    for (const process of processes) process.goOn();
    this.#observer?.goOn();
    for (const plan of programs) this.#programs.start(plan);
    this.#orderer?.goOn();
    await this.#world.runUntil(safetyMs);
    this.#nemesis.stop();
    this.#orderer?.heal();
    this.#world.heal(absent);
    await this.#orderer?.finish((isWaiting) => this.#waitWhile(isWaiting));
    await this.#agree(absent);
    for (const node of this.#world.nodes) if (!node.isUp) node.start();
    await this.#agree([]);
    if (faults.some(({ fault }) => fault.kind === 'change')) await this.#restoreSize();
    await this.#settleAll(processes);
    await this.#takeLocks(processes);
    await this.#readAll();
    if (programs.length > 0) await this.#finishPrograms();
    this.#writer.unsettled.giveUp();
    this.#check();
    return this.#result();
  }

  discard(): void {
    this.#world.discard();
  }

  #result(): RunResult {
    const { violation, trace, time, deliveries, invariants } = this.#world;
    return {
      seed: this.#scenario.seed,
      ...(violation === undefined ? {} : { violation }),
      history: this.#writer.history,
      verdict: this.#verdict,
      digest: trace.digest,
      counts: {
        simulatedMs: time.nowMs(),
        events: trace.events,
        deliveries,
        ...this.#writer.ended,
        elections: invariants.clusterHistory.elections,
        committed: invariants.clusterHistory.commitIndex,
        agreedAfterMs: this.#agreedAfterMs,
        reached: Object.fromEntries([...this.#world.reached].sort()),
      },
    };
  }

  /** Waits for the nodes to come to rest. The absent ones are down. */
  async #agree(absent: readonly string[]): Promise<void> {
    const world = this.#world;
    const healedMs = world.time.nowMs();
    while (world.violation === undefined && world.operators.hasDisks(absent)) {
      const nodes = world.nodes.filter(({ id }) => !absent.includes(id));
      const missing = disagreement(nodes, world.clients);
      const passedMs = world.time.nowMs() - healedMs;
      this.#agreedAfterMs = Math.max(this.#agreedAfterMs, passedMs);
      if (missing === undefined) return;
      if (passedMs > this.#scenario.livenessMs) {
        const text = `${Math.round(passedMs)} ms after the last fault: ${missing}`;
        world.report('the cluster comes to rest after the faults', text);
        return;
      }
      await world.runUntil(world.time.nowMs() + agreementStepMs);
    }
  }

  /** Removes learners and nodes without a disk, and adds or removes voters. */
  async #restoreSize(): Promise<void> {
    const world = this.#world;
    if (!this.#isServing) world.reach('majority lost for good');
    if (!this.#isServing || world.violation !== undefined) return;
    const { operators, invariants, nodes } = world;
    const { voters } = invariants.configurations.committed.configuration;
    const gone = nodes.flatMap(({ id, isRefused }) =>
      isRefused || !voters.includes(id) ? id : [],
    );
    // These go first, so that there is room for new nodes.
    for (const size of [voters.filter((id) => !gone.includes(id)).length, this.#scenario.nodes]) {
      if (world.violation !== undefined) return;
      const attempt = operators.resize(size, gone);
      await this.#waitWhile(() => !attempt.isDone);
      if (!attempt.isDone) world.report('the size can be restored', JSON.stringify(attempt.goal));
      await this.#agree([]);
    }
    world.reach('size restored');
  }

  /** Whether a majority of the voters still has its directory. */
  get #isServing(): boolean {
    return this.#world.operators.hasDisks();
  }

  /** Lets time pass, but no more than the cluster may take to come to rest. */
  async #waitWhile(isWaiting: () => boolean): Promise<void> {
    const world = this.#world;
    const deadlineMs = world.time.nowMs() + this.#scenario.livenessMs;
    world.stir();
    await world.settle();
    while (isWaiting() && world.violation === undefined && world.time.nowMs() < deadlineMs) {
      await world.runUntil(world.time.nowMs() + agreementStepMs);
    }
  }

  /** A cluster at rest knows what became of each write, or says that it has forgotten it. */
  async #settleAll(processes: readonly Process[]): Promise<void> {
    const world = this.#world;
    const { unsettled } = this.#writer;
    if (world.violation !== undefined || !this.#isServing) return;
    // Who waits for a lock or a change has no request at the nodes, and may still be waiting.
    const isBusy = (): boolean => processes.some((process) => process.isBusy);
    await this.#waitWhile(() => unsettled.isAsking || isBusy());
    if (isBusy() || unsettled.isAsking) world.report('every call ends', 'one has no answer');
    // One at a time: in a burst they would wait for each other, and some would run out of time.
    for (const call of unsettled.open) await this.#settle(call);
    // A call for one node is settled by that node, and one whose disk has failed stays down.
    const open = unsettled.open.find(({ outcome }) => outcome.problem?.code !== 'RAFT_NODE_DOWN');
    if (open === undefined) return;
    world.report(
      'a cluster at rest settles every call',
      open.outcome.problem?.message ?? 'no answer',
    );
  }

  /**
   * A try has the time limit of its client, which can be shorter than a way over slow links. So it
   * is repeated, as its error advises, for as long as the cluster may take to recover.
   */
  async #settle(call: OpenCall): Promise<void> {
    const world = this.#world;
    const { unsettled } = this.#writer;
    const deadlineMs = world.time.nowMs() + this.#scenario.livenessMs;
    do {
      if (unsettled.isAsking || world.violation !== undefined) return;
      unsettled.ask(call);
      await this.#waitWhile(() => unsettled.isAsking);
    } while (
      unsettled.open.includes(call) &&
      call.outcome.problem?.code === 'RAFT_TIMEOUT' &&
      world.time.nowMs() < deadlineMs
    );
  }

  /** A wait for a lock that has failed must leave nothing behind that keeps others waiting. */
  async #takeLocks(processes: readonly Process[]): Promise<void> {
    const world = this.#world;
    const [client] = world.clients;
    if (client === undefined || !this.#isServing) return;
    const { operations, livenessMs } = this.#scenario;
    const held = new Set(processes.map(({ heldLock }) => heldLock));
    const earlyEnd = { kind: 'timeout', timeoutMs: livenessMs / 4 } as const;
    for (const key of new Set(operations.flatMap(({ op, key }) => (op === 'lock' ? key : [])))) {
      if (held.has(keysEnd + key) || world.violation !== undefined) continue;
      const taker = new Process(this.#writer, client);
      // The session of the client may expire meanwhile. The next try has another one.
      for (let tries = 0; tries < lockTriesMax && !taker.heldLock && !taker.isBusy; tries += 1) {
        taker.call({ process: 0, at: 0, op: 'lock', key, earlyEnd });
        await this.#waitWhile(() => taker.isBusy);
      }
      if (taker.heldLock !== undefined) continue;
      world.report('a lock that nobody holds is free', `${key}: ${taker.lastError ?? 'no answer'}`);
    }
  }

  /** Reads every key, so that the history shows lost writes. Then the observer has to end. */
  async #readAll(): Promise<void> {
    const world = this.#world;
    const [client] = world.clients;
    if (world.violation !== undefined || client === undefined) return;
    if (!this.#isServing) return;
    const { operations } = this.#scenario;
    const keys = [...new Set(operations.map(({ key }) => key))].sort();
    const reader = new Process(this.#writer, client);
    let error: string | undefined;
    for (const key of keys) {
      reader.call({ process: 0, at: 0, op: 'get', key });
      await this.#waitWhile(() => reader.isBusy);
      error ??= reader.isBusy ? 'no answer' : reader.lastError;
    }
    if (error !== undefined) world.report('a cluster at rest serves reads', error);
    const observer = this.#observer;
    if (observer === undefined) return;
    const writeLast = async (): Promise<void> => {
      reader.call({ process: 0, at: 0, op: 'set', key: lastKey, value: 0 });
      await this.#waitWhile(() => reader.isBusy);
    };
    await writeLast();
    // The session of the client may have expired, and then nothing was written. Now it has another.
    if (reader.lastError === 'RAFT_SESSION_EXPIRED') await writeLast();
    await this.#waitWhile(() => !observer.keys.has(lastKey));
    if (observer.keys.has(lastKey)) return;
    world.report('a watch tells every change', `it was not told of '${lastKey}'`);
  }

  async #finishPrograms(): Promise<void> {
    const world = this.#world;
    if (world.violation !== undefined || !this.#isServing) return;
    const { running } = this.#programs;
    this.#programs.finish();
    await this.#waitWhile(() => running.size > 0);
    if (running.size > 0) world.report('every call ends', `${[...running]} still waits`);
    const left = (): string | undefined => leftovers(world.nodes, world.clients);
    await this.#waitWhile(() => left() !== undefined);
    const text = left();
    if (text !== undefined) world.report('what has ended leaves nothing behind', text);
  }

  #check(): void {
    if (this.#world.violation !== undefined) return;
    const { verdict, text = '' } = verdictOf(this.#writer.history);
    this.#verdict = verdict;
    if (verdict === 'illegal') this.#world.report('linearizability', text);
    const { forgottenAfterMs } = this.#world;
    const lost = lostCalls(this.#scenario, { unknown: this.#writer.ended.info, forgottenAfterMs });
    if (lost) this.#world.report(...lost);
  }

  #createProcesses(operations: readonly PlannedOperation[]): Process[] {
    const plans = groupBy(operations, ({ process }) => process);
    const { clients } = this.#world;
    const { safetyMs } = this.#scenario;
    return [...plans].flatMap(([process, plan]) => {
      const client = clients[process % clients.length];
      return client === undefined ? [] : [new Process(this.#writer, client, plan, safetyMs)];
    });
  }
}
