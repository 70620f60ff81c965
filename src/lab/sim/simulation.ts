/**
 * The entry point of the deterministic simulator, which tests balsa itself. It runs real nodes and
 * real clients on one thread under virtual time, injects faults, and checks invariants. One seed
 * determines everything, so every failure can be reproduced.
 *
 * `drawScenario` (`swarm/`) turns a seed into a `Scenario`: plain data that lists the options,
 * faults and calls. `runScenario` builds a `SimulatedCluster` for it. A `Nemesis` injects the
 * planned faults, while logical clients (`ClientProcess`) make the planned calls and record a
 * history, or self-checking workloads (`programs/`) use the store. The checks in `checks/` report
 * violations, and the first violation ends the run. The outcome is a `RunResult`, and `shrink.ts`
 * can minimize a failing scenario.
 *
 * A run has these phases:
 *
 * 1. Safety. Faults start and end while clients read and write. The invariants are checked after
 *    every loop iteration of a node.
 * 2. Liveness. All faults end and no new calls start. The cluster must converge, respond to every
 *    request and become idle, within a time limit and without a new write. In some scenarios it
 *    must first do so while a minority stays down.
 * 3. Restoring. If the scenario had membership changes, the cluster must return to its initial
 *    size. A membership coordinator must finish its last change and make two more.
 * 4. Settling. `settle()` is called to find out the outcome of every call that is still unknown.
 * 5. Reading. Every lock that nobody holds is acquired, and every key is read once.
 * 6. Finishing. The workloads make their final checks. Afterwards, no client or node may retain any
 *    state for their calls.
 * 7. Checking. The history that the clients observed must be linearizable.
 */
import type { HistoryEvent } from '../check/event.js';
import { groupBy } from '../check/groups.js';
import { Nemesis } from '../faults/nemesis.js';
import { keysEnd } from '../faults/workload.js';
import { faultEvent } from '../recording/events.js';
import { convergenceProblem } from './checks/agreement.js';
import { leftovers } from './checks/leftovers.js';
import { lostCalls } from './checks/lost-calls.js';
import { KeyObserver } from './checks/observer.js';
import type { OpenCall } from './checks/unsettled-calls.js';
import { type HistoryVerdict, verdictOf } from './checks/verdict.js';
import { SimulatedCluster } from './cluster.js';
import { OrderRunner } from './coordinator/order-runner.js';
import { ClientProcess, HistoryWriter } from './process.js';
import { Programs } from './programs/programs.js';
import type { Probe } from './recording/probe.js';
import type { PlannedOperation, Scenario } from './scenario.js';
import { drawScenario, type SwarmKind } from './swarm/swarm.js';
import type { Violation } from './world.js';

/** The outcome of running one scenario. */
export interface RunResult {
  readonly seed: number;
  /** The first invariant violation, which ended the run. Absent if the run passed. */
  readonly violation?: Violation;
  readonly history: readonly HistoryEvent[];
  /** Whether the history is linearizable. Also `unknown` if the run failed before that check. */
  readonly verdict: HistoryVerdict['verdict'];
  /** A hash of all events in order. Two runs with the same digest behaved identically. */
  readonly digest: string;
  readonly counts: RunCounts;
}

export interface RunCounts {
  /** The virtual time that elapsed. */
  readonly simulatedMs: number;
  /**
   * The number of trace events: frames delivered, loop iterations, faults that started or ended,
   * and calls.
   */
  readonly events: number;
  /** The number of frames delivered to a running node or client. */
  readonly deliveries: number;
  /**
   * The number of client calls by outcome: succeeded (`ok`), had no effect (`fail`), or unknown
   * (`info`).
   */
  readonly ok: number;
  readonly fail: number;
  readonly info: number;
  readonly elections: number;
  readonly committed: number;
  /** The longest virtual time that the nodes took to converge after the faults ended. */
  readonly agreedAfterMs: number;
  /**
   * Coverage counters: how often each rare event occurred that at least some runs should exercise.
   */
  readonly reached: Readonly<Record<string, number>>;
}

export interface TraceOptions {
  /** Called with a line of text for every event. */
  readonly trace?: (line: string) => void;
  /** Records the run for the dashboard, except for the calls, which are in the history. */
  readonly probe?: Probe;
}

const pollIntervalMs = 20;

const lockTriesMax = 3;

/** The key of the final write. Once the observer has seen it, it has seen all earlier changes. */
const lastKey = 'the end';

/** Runs a scenario to its end, or to the first invariant violation. */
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

/** A range of consecutive seeds that one worker thread runs as one task. Structured-cloneable. */
export interface SeedsTask extends SwarmKind {
  readonly firstSeed: number;
  readonly count: number;
}

/** The result of one seed, without its history. */
export type SeedReport = Omit<RunResult, 'history'>;

/** Generates and runs the scenario of each seed, stopping after the first one with a violation. */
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
  readonly #orderRunner: OrderRunner | undefined;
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
    this.#orderRunner = scenario.orders && new OrderRunner(world, scenario.orders);
    const [client] = world.clients;
    if (scenario.isObserved && client) this.#observer = new KeyObserver(this.#writer, client);
    this.#nemesis = new Nemesis({
      target: world,
      clock: world.time,
      plan: faults,
      prng: world.prng.fork('nemesis'),
      onFault: (news) => {
        const { what, planned, details } = news;
        if (what === 'begins') world.countCoverage(`fault: ${planned.fault.kind}`);
        world.traceEvent(`fault ${faults.indexOf(planned)} ${what}: ${details}`);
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
    for (const process of processes) process.scheduleNext();
    this.#observer?.scheduleNext();
    for (const plan of programs) this.#programs.start(plan);
    this.#orderRunner?.scheduleNext();
    await this.#world.runUntil(safetyMs);
    this.#nemesis.stop();
    this.#orderRunner?.heal();
    this.#world.heal(absent);
    await this.#orderRunner?.finish((isWaiting) => this.#waitWhile(isWaiting));
    await this.#awaitConvergence(absent);
    for (const node of this.#world.nodes) if (!node.isUp) node.start();
    await this.#awaitConvergence([]);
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

  /**
   * Runs until the cluster has converged, and reports a violation if that takes longer than
   * `livenessMs`. The `absent` nodes are down and are ignored.
   */
  async #awaitConvergence(absent: readonly string[]): Promise<void> {
    const world = this.#world;
    const healedMs = world.time.nowMs();
    while (world.violation === undefined && world.operators.hasDisks(absent)) {
      const nodes = world.nodes.filter(({ id }) => !absent.includes(id));
      const missing = convergenceProblem(nodes, world.clients);
      const passedMs = world.time.nowMs() - healedMs;
      this.#agreedAfterMs = Math.max(this.#agreedAfterMs, passedMs);
      if (missing === undefined) return;
      if (passedMs > this.#scenario.livenessMs) {
        const text =
          `The cluster had not converged ${Math.round(passedMs)} ` +
          `ms after the last fault: ${missing}.`;
        world.report('the cluster comes to rest after the faults', text);
        return;
      }
      await world.runUntil(world.time.nowMs() + pollIntervalMs);
    }
  }

  /**
   * Returns the cluster to its initial size: removes learners and nodes whose storage failed, and
   * then adds or removes voters.
   */
  async #restoreSize(): Promise<void> {
    const world = this.#world;
    if (!this.#isServing) world.countCoverage('majority lost for good');
    if (!this.#isServing || world.violation !== undefined) return;
    const { operators, invariants, nodes } = world;
    const { voters } = invariants.configurations.committed.configuration;
    const gone = nodes.flatMap(({ id, isRefused }) =>
      isRefused || !voters.includes(id) ? id : [],
    );
    // Remove the `gone` nodes in a first step, to free slots for new nodes.
    for (const size of [voters.filter((id) => !gone.includes(id)).length, this.#scenario.nodes]) {
      if (world.violation !== undefined) return;
      const attempt = operators.resize(size, gone);
      await this.#waitWhile(() => !attempt.isDone);
      if (!attempt.isDone)
        world.report(
          'the size can be restored',
          'The cluster could not be resized after the faults ' +
            `healed. The goal was ${JSON.stringify(attempt.goal)}.`,
        );
      await this.#awaitConvergence([]);
    }
    world.countCoverage('size restored');
  }

  /**
   * Whether a majority of the voters still has usable storage, so that the cluster can make
   * progress.
   */
  get #isServing(): boolean {
    return this.#world.operators.hasDisks();
  }

  /** Advances the simulation while `isWaiting` returns true, for at most `livenessMs`. */
  async #waitWhile(isWaiting: () => boolean): Promise<void> {
    const world = this.#world;
    const deadlineMs = world.time.nowMs() + this.#scenario.livenessMs;
    world.requestFlush();
    await world.flushPromises();
    while (isWaiting() && world.violation === undefined && world.time.nowMs() < deadlineMs) {
      await world.runUntil(world.time.nowMs() + pollIntervalMs);
    }
  }

  /**
   * Settles every call whose outcome is still unknown. A converged cluster must either know the
   * outcome of each write or report that it has forgotten it.
   */
  async #settleAll(processes: readonly ClientProcess[]): Promise<void> {
    const world = this.#world;
    const { unsettled } = this.#writer;
    if (world.violation !== undefined || !this.#isServing) return;
    // A call that waits for a lock or a watch event has no pending request at the nodes, so it may
    // still be in progress after convergence.
    const isBusy = (): boolean => processes.some((process) => process.isBusy);
    await this.#waitWhile(() => unsettled.isSettling || isBusy());
    if (isBusy() || unsettled.isSettling)
      world.report('every call ends', 'A call was still pending long after the faults healed.');
    // Settle one call at a time. In a burst they would queue behind each other, and some would time
    // out.
    for (const call of unsettled.open) await this.#settle(call);
    // A call addressed to one node is settled by that node, which stays down if its disk has
    // failed.
    const open = unsettled.open.find(({ outcome }) => outcome.lastError?.code !== 'RAFT_NODE_DOWN');
    if (open === undefined) return;
    world.report(
      'a cluster at rest settles every call',
      'settle() could not determine the outcome of a call after the ' +
        `faults healed: ${open.outcome.lastError?.message ?? 'no response'}`,
    );
  }

  /**
   * Settles one call. Each attempt has the client's request timeout, which can be shorter than a
   * trip over slow links. An attempt that times out is therefore retried, as its error advises, for
   * as long as the cluster may take to recover.
   */
  async #settle(call: OpenCall): Promise<void> {
    const world = this.#world;
    const { unsettled } = this.#writer;
    const deadlineMs = world.time.nowMs() + this.#scenario.livenessMs;
    do {
      if (unsettled.isSettling || world.violation !== undefined) return;
      unsettled.trySettle(call);
      await this.#waitWhile(() => unsettled.isSettling);
    } while (
      unsettled.open.includes(call) &&
      call.outcome.lastError?.code === 'RAFT_TIMEOUT' &&
      world.time.nowMs() < deadlineMs
    );
  }

  /**
   * Checks that every lock that nobody holds can be acquired. A failed wait for a lock must leave
   * nothing behind that blocks others.
   */
  async #takeLocks(processes: readonly ClientProcess[]): Promise<void> {
    const world = this.#world;
    const [client] = world.clients;
    if (client === undefined || !this.#isServing) return;
    const { operations, livenessMs } = this.#scenario;
    const held = new Set(processes.map(({ heldLock }) => heldLock));
    const earlyEnd = { kind: 'timeout', timeoutMs: livenessMs / 4 } as const;
    for (const key of new Set(operations.flatMap(({ op, key }) => (op === 'lock' ? key : [])))) {
      if (held.has(keysEnd + key) || world.violation !== undefined) continue;
      const taker = new ClientProcess(this.#writer, client);
      // The client's session may expire in the meantime. The next attempt uses a new one.
      for (let tries = 0; tries < lockTriesMax && !taker.heldLock && !taker.isBusy; tries += 1) {
        taker.call({ process: 0, at: 0, op: 'lock', key, earlyEnd });
        await this.#waitWhile(() => taker.isBusy);
      }
      if (taker.heldLock !== undefined) continue;
      world.report(
        'a lock that nobody holds is free',
        `The lock ${key} could not be acquired although ` +
          `nobody holds it (${taker.lastError ?? 'no response'}).`,
      );
    }
  }

  /**
   * Reads every key, so that a lost write shows up in the history. If there is an observer, then
   * writes one last key and checks that the observer's watch reports it.
   */
  async #readAll(): Promise<void> {
    const world = this.#world;
    const [client] = world.clients;
    if (world.violation !== undefined || client === undefined) return;
    if (!this.#isServing) return;
    const { operations } = this.#scenario;
    const keys = [...new Set(operations.map(({ key }) => key))].sort();
    const reader = new ClientProcess(this.#writer, client);
    let error: string | undefined;
    for (const key of keys) {
      reader.call({ process: 0, at: 0, op: 'get', key });
      await this.#waitWhile(() => reader.isBusy);
      error ??= reader.isBusy ? 'no response' : reader.lastError;
    }
    if (error !== undefined)
      world.report(
        'a cluster at rest serves reads',
        `A read failed after the faults healed (${error}).`,
      );
    const observer = this.#observer;
    if (observer === undefined) return;
    const writeLast = async (): Promise<void> => {
      reader.call({ process: 0, at: 0, op: 'set', key: lastKey, value: 0 });
      await this.#waitWhile(() => reader.isBusy);
    };
    await writeLast();
    // If the client's session had expired, nothing was written. Retry with the new session.
    if (reader.lastError === 'RAFT_SESSION_EXPIRED') await writeLast();
    await this.#waitWhile(() => !observer.keys.has(lastKey));
    if (observer.keys.has(lastKey)) return;
    world.report(
      'a watch tells every change',
      `A watch never reported the final write, to the key '${lastKey}'.`,
    );
  }

  /** Lets the workloads make their final checks, and verifies that they leave no state behind. */
  async #finishPrograms(): Promise<void> {
    const world = this.#world;
    if (world.violation !== undefined || !this.#isServing) return;
    const { running } = this.#programs;
    this.#programs.finish();
    await this.#waitWhile(() => running.size > 0);
    if (running.size > 0)
      world.report(
        'every call ends',
        `These workloads did not finish after the faults healed: ${[...running].join(', ')}.`,
      );
    const left = (): string | undefined => leftovers(world.nodes, world.clients);
    await this.#waitWhile(() => left() !== undefined);
    const text = left();
    if (text !== undefined) world.report('what has ended leaves nothing behind', text);
  }

  /**
   * Checks that the history is linearizable, and that tiny limits did not lose any call's outcome.
   */
  #check(): void {
    if (this.#world.violation !== undefined) return;
    const { verdict, text = '' } = verdictOf(this.#writer.history);
    this.#verdict = verdict;
    if (verdict === 'illegal') this.#world.report('linearizability', text);
    const { forgottenAfterMs } = this.#world;
    const lost = lostCalls(this.#scenario, { unknown: this.#writer.ended.info, forgottenAfterMs });
    if (lost) this.#world.report(...lost);
  }

  #createProcesses(operations: readonly PlannedOperation[]): ClientProcess[] {
    const plans = groupBy(operations, ({ process }) => process);
    const { clients } = this.#world;
    const { safetyMs } = this.#scenario;
    return [...plans].flatMap(([process, plan]) => {
      const client = clients[process % clients.length];
      return client === undefined ? [] : [new ClientProcess(this.#writer, client, plan, safetyMs)];
    });
  }
}
