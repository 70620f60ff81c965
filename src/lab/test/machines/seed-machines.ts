/**
 * The custom machines of one seed. It only joins the parts:
 *
 *     nodes ──calls──> history.ts ──after the test──> machine-check.ts: script.ts, trials.ts, blame.ts
 *       └── early-snapshots.ts
 */
import type { RaftError } from '../../../base/errors.js';
import type { Machine } from '../../../protocol/custom-machine.js';
import type { SimNode } from '../../sim/node.js';
import type { World } from '../../sim/world.js';
import { EarlySnapshots } from './early-snapshots.js';
import { MachineHistory } from './history.js';
import type { MachineCheck } from './machine-check.js';
import { unusedSequence } from './random-numbers.js';

/** Followers apply an entry within a few heartbeats. */
const catchUpMs = 200;

export class SeedMachines {
  /** What the nodes make their machines with, by name. */
  readonly makers: Map<string, (nodeId: string) => Machine> = new Map();
  readonly #histories = new Map<MachineCheck, MachineHistory>();
  #snapshots: EarlySnapshots | undefined;

  constructor(checks: ReadonlyMap<string, MachineCheck>, seed: number) {
    const random = unusedSequence(seed);
    for (const [name, check] of checks) {
      const history = new MachineHistory(random);
      this.#histories.set(check, history);
      this.makers.set(name, (nodeId) => history.record(() => check.make(), nodeId));
    }
  }

  /** Called before the nodes start. */
  begin(world: World): void {
    const hasMachines = this.makers.size > 0;
    // Only a custom machine can make nodes differ. Its state may be large, so digests get rarer.
    world.invariants.clusterHistory.isCompared = (index, id) =>
      hasMachines &&
      (index <= 16 || Number.isInteger(Math.log2(index))) &&
      world.nodes.some((node) => node.id === id && this.#compare(node));
    if (hasMachines) this.#snapshots = new EarlySnapshots(world);
    for (const [check, history] of this.#histories) check.begin(history);
  }

  /** See `EarlySnapshots.keepsLogs`. */
  keepLogs(): void {
    if (this.#snapshots) this.#snapshots.keepsLogs = true;
  }

  /** Lets the nodes apply what is left, and compares their states. The program has stopped. */
  async compareNodes(world: World): Promise<void> {
    // A restart would wipe out what only this follower has.
    await this.#catchUp(world);
    await this.#snapshots?.leaveFollowerBehind();
    await this.#catchUp(world);
  }

  /** The first mistake of any machine. */
  async check(world: World, seed: 'passed' | 'failed'): Promise<RaftError | undefined> {
    for (const [check, history] of this.#histories) {
      const mistake = await check.check(history, world.prng.fork('machine check'), seed);
      if (mistake !== undefined) return mistake;
    }
    return undefined;
  }

  /** See `MachineCheck.tryFreshModule`. It takes real time, so it runs outside the seed. */
  async tryFreshModules(world: World): Promise<void> {
    for (const [check, history] of this.#histories) {
      await check.tryFreshModule(history, world.prng.fork('fresh module'));
    }
  }

  async #catchUp(world: World): Promise<void> {
    await world.runUntil(world.time.nowMs() + catchUpMs);
    for (const node of world.nodes) {
      const { id, booted } = node;
      if (booted === undefined || !this.#compare(node)) continue;
      world.invariants.clusterHistory.apply(
        id,
        booted.replica.lastApplied,
        booted.machine.digest(),
      );
    }
  }

  /** See `MachineHistory.compare`. A machine need not be able to make two snapshots at once. */
  #compare({ id, booted }: SimNode): boolean {
    if (booted === undefined || booted.machine.isBusy || booted.replica.saves.isSaving)
      return false;
    const { lastApplied } = booted.replica;
    return [...this.#histories.values()].map((one) => one.compare(id, lastApplied)).every(Boolean);
  }
}
