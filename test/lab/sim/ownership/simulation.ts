/**
 * Provides a simulation that runs the real directory locking code of `storage/owner/` on a
 * simulated machine.
 *
 * The seed selects the kinds of faults. Processes then start and exit, and are killed and frozen,
 * even while they are acquiring the lock. Finally the faults stop. The sockets of a live owner must
 * then be recreated, and after its death the next process must get the directory.
 */
import { Prng } from '../../../../src/base/prng.ts';
import { VirtualTime } from '../../../../src/lab/sim/virtual-time.ts';
import { hostName } from '../../../../src/sharing/socket/socket-folder.ts';
import { claimsIn } from '../../../../src/storage/owner/claim.ts';
import { SimulatedKernel } from '../system/kernel.ts';
import type { SimulatedProcess } from '../system/process.ts';
import { directory, Owners, socketFolder, type Violation } from './owners.ts';

export interface OwnershipReport {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly counts: Owners['counts'] & { readonly simulatedMs: number };
}

const faultyMs = 600;
/** Longer than any pause before another attempt. */
const restMs = 3_000;

/** Runs seeds, up to the first that breaks an invariant. */
export async function runSeeds(task: {
  readonly firstSeed: number;
  readonly count: number;
}): Promise<OwnershipReport[]> {
  const reports: OwnershipReport[] = [];
  while (reports.length < task.count && reports.at(-1)?.violation === undefined) {
    reports.push(await new Run(task.firstSeed + reports.length).run());
  }
  return reports;
}

class Run {
  readonly #seed: number;
  readonly #prng: Prng;
  readonly #kernel: SimulatedKernel;
  readonly #owners: Owners;
  readonly #has: Record<'containers' | 'remote' | 'cleaner' | 'restarts' | 'operator', boolean>;
  #boots = 1;
  #isFaulty = true;

  constructor(seed: number) {
    const prng = new Prng(`ownership ${seed}`);
    this.#seed = seed;
    this.#prng = prng;
    this.#kernel = new SimulatedKernel({ time: new VirtualTime(), prng: prng.fork('kernel') });
    this.#owners = new Owners(this.#kernel);
    const [containers, remote, restarts] = [prng.chance(0.6), prng.chance(0.3), prng.chance(0.3)];
    this.#has = {
      containers,
      remote,
      restarts,
      cleaner: prng.chance(0.5),
      operator: prng.chance(0.6),
    };
  }

  async run(): Promise<OwnershipReport> {
    const [kernel, owners] = [this.#kernel, this.#owners];
    for (const path of ['/data', directory]) kernel.put(path, { kind: 'folder' });
    kernel.beforeCall = (process, call, path) => {
      if (this.#isFaulty) this.#hurtDuringCall(process);
      if (call === 'rename' && process.isAlive) owners.revoked.add(path);
    };
    while (kernel.time.nowMs() < faultyMs && owners.violation === undefined) {
      this.#step();
      await kernel.runUntil(kernel.time.nowMs() + this.#prng.pick([0, 0.5, 2, 5, 15]));
    }
    this.#isFaulty = false;
    await this.#checkSockets();
    await this.#checkSuccessor();
    owners.checkLog();
    const counts = { ...owners.counts, simulatedMs: kernel.time.nowMs() };
    return { seed: this.#seed, violation: owners.violation, counts };
  }

  #step(): void {
    const [prng, has] = [this.#prng, this.#has];
    const living = this.#kernel.processes.filter(({ isAlive }) => isAlive);
    const one = living.length > 0 ? prng.pick(living) : undefined;
    const draw = prng.next();
    if (draw < 0.45) void this.#start((process) => this.#program(process));
    else if (draw < 0.52) one?.kill();
    else if (draw < 0.54 && one?.isFrozen === false) one.exit();
    else if (draw < 0.68) one?.freeze();
    else if (draw < 0.8) one?.thaw();
    else if (draw < 0.88 && has.cleaner) this.#clean();
    else if (draw > 0.99 && has.restarts) this.#restart();
    else if (draw > 0.9 && has.operator)
      void this.#start((process) => this.#owners.unlock(process));
  }

  async #program(process: SimulatedProcess): Promise<void> {
    const [owners, has] = [this.#owners, this.#has];
    const endMs = this.#kernel.time.nowMs() + this.#prng.pick([5, 30, 100]);
    const outcome = await owners.run(process, () => {
      return this.#kernel.time.nowMs() < (endMs < faultyMs ? endMs : faultyMs + 200);
    });
    const mayBeUnproven = has.remote || (has.cleaner && has.containers);
    const invariant = 'an end that the kernel can prove needs no operator';
    owners.require(outcome !== 'unproven' || mayBeUnproven, invariant, 'a program was refused');
  }

  async #start(main: (process: SimulatedProcess) => Promise<unknown>): Promise<void> {
    const process = this.#spawn();
    await main(process);
    process.exit();
  }

  /** Starts a process with the lowest free pid, so that pids are reused immediately. */
  #spawn(): SimulatedProcess {
    const [prng, has] = [this.#prng, this.#has];
    const isRemote = has.remote && prng.chance(0.4);
    const boot = String(isRemote ? 99_999_999 : this.#boots).padStart(8, '0');
    const container = String(has.containers ? prng.int(1, 3) : 1);
    const taken = this.#kernel.processes.flatMap(({ isAlive, options }) =>
      isAlive && options.boot === boot && options.container === container ? options.pid : [],
    );
    let pid = 1;
    while (taken.includes(pid)) pid += 1;
    return this.#kernel.spawn({ pid, container, boot, isRemote });
  }

  #hurtDuringCall(process: SimulatedProcess): void {
    const draw = this.#prng.next();
    if (draw < 0.01) process.kill();
    else if (draw < 0.02) process.freeze();
    else if (draw < 0.03 && this.#has.cleaner) this.#clean();
  }

  #clean(): void {
    const kernel = this.#kernel;
    for (const path of kernel.sockets) if (this.#prng.chance(0.7)) kernel.unlink(path);
    if (this.#prng.chance(0.3)) kernel.unlink(socketFolder);
  }

  #restart(): void {
    for (const process of this.#kernel.processes) if (!process.options.isRemote) process.kill();
    this.#boots += 1;
  }

  async #checkSockets(): Promise<void> {
    const kernel = this.#kernel;
    for (const process of kernel.processes) process.thaw();
    await kernel.runUntil(faultyMs + 150);
    for (const { process, file } of this.#owners.present) {
      const claims = claimsIn({ system: process, directory });
      const { socket } = claims.find(({ name }) => file.endsWith(name)) ?? {};
      for (const path of [`${directory}/${socket}`, `${socketFolder}/${hostName}`]) {
        this.#owners.require(kernel.files.has(path), 'lost sockets come back', `${path} is gone`);
      }
    }
  }

  async #checkSuccessor(): Promise<void> {
    const [kernel, owners] = [this.#kernel, this.#owners];
    for (const process of kernel.processes) process.kill();
    const process = this.#spawn();
    let outcome = 'waiting';
    const succeed = async (): Promise<void> => {
      outcome = await owners.run(process, () => false);
      if (outcome !== 'unproven') return;
      await owners.unlock(process);
      outcome = await owners.run(process, () => false);
    };
    void succeed();
    await kernel.runUntil(kernel.time.nowMs() + restMs);
    owners.require(outcome === 'done', 'a dead owner never blocks for good', `it is ${outcome}`);
  }
}
