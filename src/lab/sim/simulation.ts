/**
 * The entry point of the deterministic simulator, which tests balsa itself. It runs real nodes and
 * real clients on one thread under virtual time, injects faults, and checks invariants. One seed
 * determines everything, so every failure can be reproduced.
 *
 * `drawScenario` (`swarm/`) turns a seed into a `Scenario`: plain data that lists the options,
 * faults and calls. `runScenario` builds a `SimulatedCluster` for it. A `Nemesis` (Jepsen's term
 * for a fault injector) injects the planned faults, while logical clients (`ClientProcess`) make
 * the planned calls and record a history, or self-checking workloads (`programs/`) use the store.
 * The checks in `checks/` report violations, and the first violation ends the run. The outcome is a
 * `RunResult`, and `shrink.ts` can minimize a failing scenario.
 *
 * A run has these phases, of which `recovery.ts` implements the second to the sixth:
 *
 * 1. Safety. Faults start and end while clients read and write. The invariants are checked after
 *    every loop iteration of a node.
 * 2. Liveness. All faults end and no new calls start. The cluster must converge, respond to every
 *    request and become idle, within a time limit and without a new write. In some scenarios it
 *    must first do so while a minority stays down.
 * 3. Restoring. If the scenario had membership changes, the cluster must return to its initial
 *    size. If the run uses the coordinator behind `addNode` and `removeNode`, that coordinator must
 *    finish its last change and make two more.
 * 4. Settling. `settle()` is called to find out the outcome of every call that is still unknown.
 * 5. Reading. Every lock that nobody holds is acquired, and every key is read once.
 * 6. Finishing. The workloads make their final checks. Afterwards, no client or node may retain any
 *    state for their calls.
 * 7. Checking. The history that the clients observed must be linearizable.
 */

import type { HistoryEvent } from '../check/event.ts';
import { Nemesis } from '../faults/nemesis.ts';
import { faultEvent } from '../recording/events.ts';
import { lostCalls } from './checks/lost-calls.ts';
import { KeyObserver } from './checks/observer.ts';
import { type HistoryVerdict, verdictOf } from './checks/verdict.ts';
import { SimulatedCluster } from './cluster.ts';
import { OrderRunner } from './coordinator/order-runner.ts';
import { ClientProcess, HistoryWriter } from './process.ts';
import { Programs } from './programs/programs.ts';
import type { Probe } from './recording/probe.ts';
import { Recovery } from './recovery.ts';
import type { PlannedOperation, Scenario } from './scenario.ts';
import { drawScenario, type SwarmKind } from './swarm/swarm.ts';
import type { Violation } from './world.ts';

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
  readonly #recovery: Recovery;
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
    this.#recovery = new Recovery(scenario, world, this.#writer);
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
    const recovery = this.#recovery;
    this.#nemesis.stop();
    this.#orderRunner?.heal();
    this.#world.heal(absent);
    await this.#orderRunner?.finish((isWaiting) => recovery.waitWhile(isWaiting));
    await recovery.awaitConvergence(absent);
    for (const node of this.#world.nodes) if (!node.isUp) node.start();
    await recovery.awaitConvergence([]);
    if (faults.some(({ fault }) => fault.kind === 'change')) await recovery.restoreSize();
    await recovery.settleAll(processes);
    await recovery.takeLocks(processes);
    await recovery.readAll(this.#observer);
    if (programs.length > 0) await recovery.finishPrograms(this.#programs);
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
        agreedAfterMs: this.#recovery.agreedAfterMs,
        reached: Object.fromEntries([...this.#world.reached].sort()),
      },
    };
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
    const plans = Map.groupBy(operations, ({ process }) => process);
    const { clients } = this.#world;
    const { safetyMs } = this.#scenario;
    return [...plans].flatMap(([process, plan]) => {
      const client = clients[process % clients.length];
      return client === undefined ? [] : [new ClientProcess(this.#writer, client, plan, safetyMs)];
    });
  }
}
