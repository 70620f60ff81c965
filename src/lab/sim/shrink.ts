/**
 * Shrinks a failing simulator scenario (`balsa sim shrink`). The shrinker repeatedly removes or
 * simplifies faults, calls, workloads, nodes and time, reruns the scenario, and keeps each
 * reduction that still violates the same invariant.
 *
 * Removing anything shifts the timing of everything after it, so a smaller scenario often stops
 * failing even though the cause is still present. Each candidate is therefore tried with a few
 * different seeds for the run's own random choices, such as latencies. The planned faults and calls
 * do not depend on that seed.
 */
import type { FaultSpec, PlannedFault } from '../faults/fault.ts';
import type { SimBounds } from './bounds.ts';
import type { PlannedOperation, Scenario } from './scenario.ts';
import { type RunResult, runScenario } from './simulation.ts';
import { withoutBound } from './swarm/bound-swarm.ts';
import type { Violation } from './world.ts';

export interface ShrinkOptions {
  /** The maximum number of simulation runs to spend. Default: 2,000. */
  readonly runsMax?: number;
  /** Stops shrinking early. The result is the smallest scenario found so far. */
  readonly signal?: AbortSignal;
  /** Called each time a smaller failing scenario is found. */
  readonly onProgress?: (scenario: Scenario, runs: number) => void;
  /** Runs a scenario. Default: `runScenario`. */
  readonly run?: (scenario: Scenario) => Promise<RunResult>;
}

export interface Shrunk {
  readonly scenario: Scenario;
  readonly violation: Violation;
  readonly runs: number;
}

/** The number of seeds with which each candidate is tried. */
const triesPerCandidate = 3;

/**
 * Resolves to the smallest scenario found that violates the same invariant as `scenario`, or to
 * `undefined` if `scenario` violates none.
 */
export async function shrinkScenario(
  scenario: Scenario,
  options: ShrinkOptions = {},
): Promise<Shrunk | undefined> {
  return new Shrinker(options).shrink(scenario);
}

class Shrinker {
  readonly #options: ShrinkOptions;
  readonly #runsMax: number;
  #runs = 0;
  #best: Scenario | undefined;
  #violation: Violation | undefined;

  constructor(options: ShrinkOptions) {
    this.#options = options;
    this.#runsMax = options.runsMax ?? 2_000;
  }

  async shrink(scenario: Scenario): Promise<Shrunk | undefined> {
    const { violation } = await this.#run(scenario);
    if (violation === undefined) return undefined;
    this.#best = scenario;
    this.#violation = violation;
    let sizeBefore = Number.POSITIVE_INFINITY;
    while (sizeOf(this.#current) < sizeBefore && this.#hasRuns) {
      sizeBefore = sizeOf(this.#current);
      await this.#shorten();
      await this.#reduceFaults();
      await this.#reduce('operations');
      await this.#reduce('orders');
      await this.#reducePrograms();
      await this.#simplify();
      await this.#reduceBounds();
    }
    return { scenario: this.#current, violation: this.#violation, runs: this.#runs };
  }

  get #current(): Scenario {
    if (this.#best === undefined)
      throw new RangeError('The shrinker has no failing scenario to work on.');
    return this.#best;
  }

  get #hasRuns(): boolean {
    return this.#runs < this.#runsMax && this.#options.signal?.aborted !== true;
  }

  /** Tries to end the fault phase at the time of the violation, and then earlier still. */
  async #shorten(): Promise<void> {
    const { atMs = 0 } = this.#violation ?? {};
    await this.#try(cutAt(this.#current, Math.ceil(atMs)));
    for (let share = 0.5; share < 0.99; share = (1 + share) / 2) {
      await this.#try(cutAt(this.#current, Math.floor(this.#current.safetyMs * share)));
    }
  }

  async #reduceFaults(): Promise<void> {
    await this.#reduce('faults');
    for (let position = 0; position < this.#current.faults.length; position += 1) {
      for (const simpler of simplerFaults(this.#current.faults[position])) {
        const faults = this.#current.faults.with(position, simpler);
        await this.#try({ ...this.#current, faults });
      }
    }
  }

  /** Tries to remove workloads, and to halve their burst and value sizes. */
  async #reducePrograms(): Promise<void> {
    await this.#reduce('programs');
    for (const { kind } of this.#current.programs ?? []) {
      for (const size of ['count', 'valueBytes'] as const) {
        while (await this.#try(halved(this.#current, kind, size)));
      }
    }
  }

  /**
   * Tries to restore each overridden internal limit to its default, leaving only those that matter.
   */
  async #reduceBounds(): Promise<void> {
    for (const name of Object.keys(this.#current.options.bounds ?? {}) as (keyof SimBounds)[]) {
      const { options } = this.#current;
      const bounds = withoutBound(options.bounds ?? {}, name);
      await this.#try({ ...this.#current, options: { ...options, bounds } });
    }
  }

  /** Tries fewer nodes, fewer clients, accurate clocks, instant disks and plainer calls. */
  async #simplify(): Promise<void> {
    for (let nodes = 1; nodes < this.#current.nodes; nodes += 1) {
      if (await this.#try(withNodes(this.#current, nodes))) break;
    }
    for (let clients = 1; clients < this.#current.clients; clients += 1) {
      if (await this.#try({ ...this.#current, clients })) break;
    }
    const { clockRates, options, operations } = this.#current;
    await this.#try({ ...this.#current, clockRates: clockRates.map(() => 1) });
    await this.#try({ ...this.#current, absent: [] });
    const { disk, ...inMemory } = options;
    if (disk) await this.#try({ ...this.#current, options: inMemory });
    const { syncMs, ...immediate } = this.#current.options;
    if (syncMs) await this.#try({ ...this.#current, options: immediate });
    const plain = operations.map(({ node: _node, consistency: _how, ...rest }) => rest);
    await this.#try({ ...this.#current, operations: plain });
    for (const field of ['earlyEnd', 'writeName'] as const) {
      await this.#try({ ...this.#current, operations: without(this.#current.operations, field) });
    }
    const oneProcess = this.#current.operations.map((one) => ({ ...one, process: 0 }));
    await this.#try({ ...this.#current, operations: oneProcess });
  }

  /**
   * Tries to remove halves of a list, then quarters, and finally single elements (Zeller's ddmin).
   */
  async #reduce(name: 'faults' | 'operations' | 'orders' | 'programs'): Promise<void> {
    const listOf = (): readonly unknown[] => this.#current[name] ?? [];
    let chunk = listOf().length;
    while (chunk >= 1 && this.#hasRuns) {
      for (let start = 0; start < listOf().length;) {
        const list = listOf();
        const rest = [...list.slice(0, start), ...list.slice(start + chunk)];
        // After a successful removal, the next chunk begins at the same position.
        if (!(await this.#try({ ...this.#current, [name]: rest }))) start += chunk;
        if (!this.#hasRuns) return;
      }
      chunk = Math.floor(chunk / 2);
    }
  }

  /**
   * Adopts the candidate and returns true if it is smaller than the current scenario and violates
   * the same invariant.
   */
  async #try(candidate: Scenario): Promise<boolean> {
    if (sizeOf(candidate) >= sizeOf(this.#current)) return false;
    for (let attempt = 0; attempt < triesPerCandidate && this.#hasRuns; attempt += 1) {
      const tried = { ...candidate, seed: candidate.seed + attempt };
      const { violation } = await this.#run(tried);
      if (violation?.invariant !== this.#violation?.invariant) continue;
      this.#best = tried;
      this.#violation = violation;
      this.#options.onProgress?.(tried, this.#runs);
      return true;
    }
    return false;
  }

  #run(scenario: Scenario): Promise<RunResult> {
    this.#runs += 1;
    return (this.#options.run ?? runScenario)(scenario);
  }
}

/**
 * Scores a scenario by how much a person has to read to understand it. Shrinking minimizes this.
 */
function sizeOf({ nodes, clients, faults, operations, ...rest }: Scenario): number {
  const { clockRates, safetyMs, options, programs = [], orders = [] } = rest;
  const load = programs.reduce(
    (sum, one) => sum + 200 + one.count + one.valueBytes / 100,
    200 * orders.length,
  );
  const skewed = clockRates.filter((rate) => rate !== 1).length;
  const words = operations.reduce((sum, one) => sum + Object.keys(one).length, 0);
  const processes = new Set(operations.map(({ process }) => process)).size;
  const links = faults.reduce((sum, { fault }) => sum + weightOf(fault), 0);
  const disk = (options.syncMs === undefined ? 0 : 20) + (options.disk === undefined ? 0 : 40);
  const time = safetyMs + faults.reduce((sum, { at, until }) => sum + until - at, 0);
  const calls = 10 * words + 20 * processes + load;
  const bounds = 10 * Object.keys(options.bounds ?? {}).length;
  return 100 * (nodes + clients + skewed + links) + calls + disk + bounds + time / 1e4;
}

function halved(scenario: Scenario, kind: string, size: 'count' | 'valueBytes'): Scenario {
  const programs = (scenario.programs ?? []).map((program) => {
    return program.kind === kind ? { ...program, [size]: Math.ceil(program[size] / 2) } : program;
  });
  return { ...scenario, programs };
}

/**
 * Removes `field` from all operations. When `writeName` is removed, the retries of each idempotent
 * write are dropped too, because every write must have a unique value.
 */
function without(
  operations: readonly PlannedOperation[],
  field: 'earlyEnd' | 'writeName',
): PlannedOperation[] {
  const isRepeat = ({ writeName }: PlannedOperation, position: number): boolean =>
    writeName !== undefined &&
    operations.findIndex((one) => one.writeName === writeName) < position;
  return operations
    .filter((operation, position) => field !== 'writeName' || !isRepeat(operation, position))
    .map(({ [field]: _field, ...rest }) => rest);
}

function weightOf(fault: FaultSpec): number {
  if (fault.kind === 'change') return 1 + Object.keys(fault).length + (fault.add ?? 0);
  return fault.kind === 'link' ? 1 + Object.keys(fault.options).length : 2;
}

function cutAt(scenario: Scenario, safetyMs: number): Scenario {
  return {
    ...scenario,
    safetyMs,
    faults: scenario.faults.filter(({ at }) => at < safetyMs),
    operations: scenario.operations.filter(({ at }) => at < safetyMs),
  };
}

function withNodes(scenario: Scenario, nodes: number): Scenario {
  const isThere = (id: string | undefined): boolean =>
    id === undefined || Number(id.slice(1)) <= nodes;
  return {
    ...scenario,
    nodes,
    clockRates: scenario.clockRates.slice(0, nodes),
    absent: [],
    operations: scenario.operations.map((operation): PlannedOperation => {
      if (isThere(operation.node)) return operation;
      const { node: _gone, ...rest } = operation;
      return rest;
    }),
  };
}

/**
 * Yields simpler variants of a fault: a link fault with only one effect or without its choice of
 * links, a membership change without one of its parts, or the same fault for half as long.
 */
function* simplerFaults(planned: PlannedFault | undefined): Generator<PlannedFault> {
  if (planned === undefined) return;
  const { at, until, fault } = planned;
  if (fault.kind === 'link') {
    const { between, ...effects } = fault.options;
    const where = between === undefined ? {} : { between };
    for (const [name, value] of Object.entries(effects)) {
      yield { at, until, fault: { kind: 'link', options: { ...where, [name]: value } } };
    }
    yield { at, until, fault: { kind: 'link', options: effects } };
  }
  if (fault.kind === 'change') {
    for (const part of ['add', 'addLearners', 'promotes', 'nodes', 'isLost', 'isHasty'] as const) {
      const { [part]: left, ...rest } = fault;
      if (left !== undefined) yield { at, until, fault: rest };
    }
  }
  if (until - at > 2) yield { at, until: at + Math.ceil((until - at) / 2), fault };
}
