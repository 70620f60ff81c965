/**
 * Connects the user's custom state machines to one run of `simulate`, which checks that they are
 * deterministic and that their snapshots are complete.
 *
 * While the test runs, `history.ts` records the calls on each node and compares the nodes, and
 * `early-snapshots.ts` forces snapshots and restores. Afterwards, `machine-check.ts` replays the
 * history under various conditions to find and explain bugs.
 *
 *     nodes ──calls──> history.ts ──after the test──> machine-check.ts
 *       └── early-snapshots.ts                          └── script.ts, trials.ts, blame.ts
 */
import type { RaftError } from '../../../base/errors.ts';
import type { Machine } from '../../../protocol/custom-machine.ts';
import type { SimNode } from '../../sim/node.ts';
import type { World } from '../../sim/world.ts';
import type { SimulationContext } from '../ambient/context.ts';
import { EarlySnapshots } from './early-snapshots.ts';
import { MachineHistory } from './history.ts';
import type { MachineCheck } from './machine-check.ts';
import { type MachineChecks, MissingMachines, missingMachinesOf } from './machine-set.ts';
import { unusedSequence } from './random-numbers.ts';

/** The virtual time to let followers catch up. They apply an entry within a few heartbeats. */
const catchUpMs = 200;

export class SeedMachines {
  /** The factories with which the nodes create their state machines, by name. */
  readonly makers: Map<string, (nodeId: string) => Machine> = new Map();
  readonly #histories = new Map<MachineCheck, MachineHistory>();
  readonly #checks: MachineChecks;
  #missing: MissingMachines | undefined;
  #snapshots: EarlySnapshots | undefined;

  constructor(checks: MachineChecks, seed: number) {
    this.#checks = checks;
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
    // Only a custom state machine can make nodes differ. Its state may be large, so compare the
    // first 16 entries and then only at powers of two.
    world.invariants.clusterHistory.isCompared = (index, id) =>
      hasMachines &&
      (index <= 16 || Number.isInteger(Math.log2(index))) &&
      world.nodes.some((node) => node.id === id && this.#compare(node));
    if (hasMachines) this.#snapshots = new EarlySnapshots(world);
    for (const [check, history] of this.#histories) check.begin(history);
  }

  /**
   * Called when `client` opens a store. If the nodes lack a state machine that `options` names,
   * stops the run (see `machine-set.ts`), and returns a promise that never settles, so that the
   * application sees no error. Invalid options fail the run even if the application catches the
   * error.
   */
  waitIfMissing(options: unknown, client: SimulationContext): Promise<never> | undefined {
    try {
      const urls = missingMachinesOf(options, this.#checks);
      if (urls.size === 0) return undefined;
      this.#missing ??= new MissingMachines(urls);
    } catch (error) {
      client.fail(error);
      throw error;
    }
    client.fail(this.#missing);
    return new Promise(() => {});
  }

  /** Stops early snapshots from compacting the logs (see `EarlySnapshots.keepsLogs`). */
  keepLogs(): void {
    if (this.#snapshots) this.#snapshots.keepsLogs = true;
  }

  /**
   * Lets the nodes apply the remaining entries, and compares their states. Called after the
   * application has stopped.
   */
  async compareNodes(world: World): Promise<void> {
    // Compare before restarting a follower, because the restart would erase any state that only it
    // has.
    await this.#catchUp(world);
    await this.#snapshots?.leaveFollowerBehind();
    await this.#catchUp(world);
  }

  /** Checks every state machine, and resolves to an error for the first bug. */
  async check(world: World, seed: 'passed' | 'failed'): Promise<RaftError | undefined> {
    for (const [check, history] of this.#histories) {
      const mistake = await check.check(history, world.prng.fork('machine check'), seed);
      if (mistake !== undefined) return mistake;
    }
    return undefined;
  }

  /**
   * Checks each module in worker threads (see `MachineCheck.tryFreshModule`). This takes real time,
   * so it runs outside the simulation. Rejects with `MissingMachines` if the run was abandoned.
   */
  async tryFreshModules(world: World): Promise<void> {
    if (this.#missing !== undefined) throw this.#missing;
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

  /**
   * Compares the snapshots of a node's custom state machines with those of other nodes, and returns
   * whether its state digest must equal theirs too (see `MachineHistory.compare`). A node that is
   * busy or is saving a snapshot is skipped, because a state machine need not support two
   * concurrent snapshots.
   */
  #compare({ id, booted }: SimNode): boolean {
    if (booted === undefined || booted.machine.isBusy || booted.replica.saves.isSaving)
      return false;
    const { lastApplied } = booted.replica;
    return [...this.#histories.values()].map((one) => one.compare(id, lastApplied)).every(Boolean);
  }
}
