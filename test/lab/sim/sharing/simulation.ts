/**
 * Provides the simulation of a shared store, in which the real peers, gateway, locks, clients and
 * replicas run on a simulated machine. Each seed goes through four phases.
 *
 * 1. Faults: processes start, increment, lock and watch while faults are injected (`faults.ts`).
 *
 * 2. Healing: frozen processes resume, and those that don't belong close. Some remain unable to
 * open files.
 *
 * 3. Serving: every call must finish, and every application must be served again.
 *
 * 4. Closing: all processes close, and the clients' history must be linearizable.
 */
import { Prng } from '../../../../src/base/prng.ts';
import { verdictOf } from '../../../../src/lab/sim/checks/verdict.ts';
import { HistoryWriter } from '../../../../src/lab/sim/process.ts';
import type { ScenarioOptions } from '../../../../src/lab/sim/scenario.ts';
import type { SeedReport, SeedsTask, TraceOptions } from '../../../../src/lab/sim/simulation.ts';
import { drawBounds } from '../../../../src/lab/sim/swarm/bound-swarm.ts';
import { drawOptions } from '../../../../src/lab/sim/swarm/plain-swarm.ts';
import { World } from '../../../../src/lab/sim/world.ts';
import { Application, counterKey, registerKey } from './application.ts';
import { type FaultStage, sharingFaults, thaw } from './faults.ts';
import { hostActors } from './host.ts';
import { type Role, SharingMachine } from './machine.ts';

/** How long the store may take to serve again, in virtual time. */
const livenessMs = 60_000;
const lookEveryMs = 50;

/** Seeds with these remainders get tiny limits. The choice avoids the known regression seeds. */
const small = { every: 13, remainders: [6, 8, 11, 12] };

/** Runs the seeds up to the first violation. */
export async function runSeeds({ firstSeed, count }: SeedsTask): Promise<SeedReport[]> {
  const reports: SeedReport[] = [];
  for (let seed = firstSeed; seed < firstSeed + count && !reports.at(-1)?.violation; seed += 1) {
    reports.push(await runSharingSeed(seed));
  }
  return reports;
}

export async function runSharingSeed(
  seed: number,
  { trace }: TraceOptions = {},
): Promise<SeedReport> {
  const simulation = new SharingSimulation(seed, trace);
  try {
    return await simulation.run();
  } finally {
    simulation.machine.world.discard();
  }
}

/**
 * Picks options that may leave little space for history. Other simulations cover small session
 * tables and buffers.
 */
function drawSharingOptions(prng: Prng): ScenarioOptions {
  const roomy = { controlBytes: 2 ** 16, bulkBytes: 2 ** 16, responseBytes: 2 ** 16 };
  return {
    ...drawOptions(prng),
    ...{ ...roomy, sessionsMax: 1_000, serialWindowMax: 256, forwardsMax: 1_024 },
    ...{ tickMs: 20, heartbeatTicks: 2, electionTicksMin: 6, electionTicksMax: 10 },
    requestTimeoutMs: prng.pick([400, 1_500, 3_000]),
    restarts: [{}, { checkpointBytes: 512 }, { store: { historyBytes: 0 } }],
  };
}

class SharingSimulation implements FaultStage {
  readonly machine: SharingMachine;
  readonly writer: HistoryWriter;
  readonly applications: Application[] = [];
  readonly prng: Prng;
  readonly pauseMs: number;
  readonly untilMs: number;
  readonly #world: World;
  /** The number of programs that are kept running, as by a process manager. */
  readonly #programs: number;

  constructor(seed: number, trace: TraceOptions['trace']) {
    const prng = new Prng(seed).fork('sharing');
    const nodes = prng.pick([['n1'], ['n1', 'n2', 'n3']]);
    const isSmall = small.remainders.includes(seed % small.every);
    const bounds = isSmall ? drawBounds(prng.fork('bounds')) : {};
    const options = { ...drawSharingOptions(prng), bounds };
    const clients = { clients: 0, clientsMax: hostActors.length };
    this.#world = new World({ seed, nodes, options, trace, ...clients });
    this.#programs = prng.int(2, 4);
    this.prng = prng;
    this.pauseMs = prng.pick([60, 200, 600]);
    this.untilMs = prng.pick([1_500, 3_000, 5_000]);
    this.machine = new SharingMachine(this.#world);
    this.writer = new HistoryWriter(this.#world, { safetyMs: this.untilMs });
  }

  spawn(role: Role): void {
    if (this.#world.time.nowMs() < this.untilMs) this.#start(role);
  }

  async run(): Promise<SeedReport> {
    this.#planFaults();
    await this.#expect('time passes', () => this.#world.time.nowMs() < this.untilMs && 'faults');
    await this.#heal();
    await this.#serve();
    for (const one of this.applications) one.close();
    await this.#expect('every call ends', () => this.#waiting);
    return this.#report();
  }

  #start(role: Role): Application {
    const application = new Application(this, role);
    this.applications.push(application);
    this.#world.traceEvent(`process ${application.process.pid} starts as a ${role}`);
    return application;
  }

  get #active(): Application[] {
    return this.applications.filter(({ isActive }) => isActive);
  }

  get #waiting(): string | undefined {
    const one = this.applications.find(({ process, pending }) => process.isAlive && pending > 0);
    return one && `process ${one.process.pid} still waits`;
  }

  /** Schedules faults, using a random subset of the fault kinds. */
  #planFaults(): void {
    const { prng, machine } = this;
    const { time } = this.#world;
    const kinds = prng.shuffle(Object.entries(sharingFaults)).slice(0, prng.int(1, 5));
    for (let left = prng.int(2, 8); left > 0; left -= 1) {
      const [name, fault] = prng.pick(kinds);
      time.setTimer(prng.next() * this.untilMs, () => {
        const host = this.#active.find(({ process }) => machine.hostIn(process));
        const victim = (prng.chance(0.7) && host) || prng.pick([undefined, ...this.#active]);
        if (victim === undefined) return;
        this.#world.traceEvent(`fault: ${name}, process ${victim.process.pid}`);
        this.#world.countCoverage(`fault: ${name}`);
        fault(this, victim);
      });
    }
    for (let atMs = 0; atMs < this.untilMs; atMs += 400) {
      time.setTimer(atMs, () => {
        const { length } = this.#active.filter(({ role }) => role === 'program');
        for (let count = length; count < this.#programs; count += 1) this.spawn('program');
      });
    }
  }

  async #heal(): Promise<void> {
    this.machine.beforeCall = () => {};
    for (const one of this.applications) {
      thaw(this, one);
      if (one.role === 'misfit' || one.role === 'command') one.close();
    }
    await this.#expect('every call ends', () => this.#waiting);
  }

  /** Checks that service resumes. A host whose nodes stay down must step down automatically. */
  async #serve(): Promise<void> {
    const invariant = 'the store heals itself';
    let fresh = this.#start('program');
    await this.#expect(invariant, () => {
      if (!fresh.isActive) fresh = this.#start('program');
      return fresh.store === undefined && 'no program can open it';
    });
    for (const one of this.#active) {
      if (this.#world.violation !== undefined) return;
      await this.#until(invariant, async () => {
        const { type, error } = await one.call({ op: 'increment', key: counterKey, value: 1 });
        return type !== 'ok' && `process ${one.process.pid} gets ${error}`;
      });
    }
    await this.#until('a lock that nobody holds is free', async () => {
      const lock = await fresh.store?.lock('l', { timeoutMs: 5_000 }).catch(() => undefined);
      return lock === undefined && 'a new process does not get it';
    });
    let count = 0;
    await this.#until(invariant, async () => {
      await fresh.call({ op: 'get', key: registerKey });
      const { type, error, value } = await fresh.call({ op: 'get', key: counterKey });
      count = Number(value);
      return type !== 'ok' && `a read gets ${error}`;
    });
    await this.#expect('a watch tells every change once', () => {
      const late = this.#active.find(({ watched }) => watched !== undefined && watched < count);
      return late && `process ${late.process.pid} has seen ${late.watched} of ${count}`;
    });
    await this.#expect(invariant, () => {
      const isSick = this.machine.host?.parts.isSick();
      const down = this.#world.nodes.find(({ isUp }) => !isUp);
      return !isSick && down !== undefined && `${down.id} stays down`;
    });
  }

  /** Advances time until `missing` no longer reports a problem. */
  async #expect(invariant: string, missing: () => string | false | undefined): Promise<void> {
    const world = this.#world;
    const endMs = world.time.nowMs() + livenessMs;
    for (let text = missing(); text && world.violation === undefined; text = missing()) {
      if (world.time.nowMs() > endMs) return world.report(invariant, text);
      let isDue = false;
      world.time.setTimer(lookEveryMs, () => {
        isDue = true;
      });
      await world.runWhile(() => {
        // Every event of the kernel may settle promises.
        world.requestFlush();
        return !isDue;
      });
    }
  }

  /** Repeats `attempt` until it no longer reports a problem. */
  async #until(invariant: string, attempt: () => Promise<string | false>): Promise<void> {
    let text: string | false = 'a call has no response';
    let isTrying = false;
    if (this.#world.violation !== undefined) return;
    await this.#expect(invariant, () => {
      if (isTrying || text === false) return text;
      isTrying = true;
      void attempt().then((missing) => {
        text = missing;
        isTrying = false;
      });
      return text;
    });
  }

  #report(): SeedReport {
    const world = this.#world;
    const { verdict, text = '' } = world.violation
      ? ({ verdict: 'unknown' } as const)
      : verdictOf(this.writer.history);
    if (verdict === 'illegal') world.report('linearizability', text);
    const { violation, trace, time, deliveries, invariants, setup, reached } = world;
    const { elections, commitIndex: committed } = invariants.clusterHistory;
    const counts = {
      ...{ simulatedMs: time.nowMs(), events: trace.events, deliveries, ...this.writer.ended },
      ...{ elections, committed, agreedAfterMs: Math.max(0, time.nowMs() - this.untilMs) },
      reached: Object.fromEntries([...reached].sort()),
    };
    return {
      seed: setup.seed,
      ...(violation && { violation }),
      verdict,
      digest: trace.digest,
      counts,
    };
  }
}
