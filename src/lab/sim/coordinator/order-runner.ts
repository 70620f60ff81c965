/**
 * Drives the simulator runs that test the real membership coordinator (`balsa sim --coordinator`).
 * The coordinator is the component that carries out a cluster's membership changes.
 *
 * `OrderRunner` issues the scenario's _orders_ (calls such as `addNode` or `resize`) one after the
 * other. It counts the coordinator's _steps_, the points where it waits for a node or a disk, and
 * injects each planned fault at its step. It also records the outcome that each call reports. After
 * the faults have ended, `finish` checks that those outcomes were true and that the membership can
 * still be changed.
 */
import { isRaftError, RaftError } from '../../../base/errors.ts';
import type { Selector } from '../../../network/selector.ts';
import type { FaultSpec } from '../../faults/fault.ts';
import { Nemesis } from '../../faults/nemesis.ts';
import type { OrderRecord } from '../checks/orders.ts';
import type { SimulatedCluster } from '../cluster.ts';
import { CoordinatedProcess, type Run } from './coordinated-process.ts';
import { carryOut, type Order, type PlannedOrder, type StepFault } from './order.ts';

/**
 * Advances the simulation while `isWaiting` returns true, for at most the cluster's recovery time
 * limit.
 */
type Wait = (isWaiting: () => boolean) => Promise<void>;

/**
 * The number of attempts for a call after the faults have ended. It can still run into an election.
 */
const triesMax = 3;

export class OrderRunner {
  readonly #world: SimulatedCluster;
  readonly #process: CoordinatedProcess;
  readonly #plan: PlannedOrder[];
  readonly #nemeses: Nemesis[] = [];
  /** The calls with an unknown outcome that were made since the process last started. */
  #unknown: { readonly record: OrderRecord; readonly error: RaftError }[] = [];
  /** The faults of the current order, each waiting for its step. */
  #stepFaults: readonly StepFault[] = [];
  #steps = 0;
  #abort = new AbortController();
  #isCalling = false;
  #isWaiting = false;
  #isHealed = false;
  #lastError: unknown;

  constructor(world: SimulatedCluster, plan: readonly PlannedOrder[]) {
    this.#world = world;
    this.#plan = [...plan];
    this.#process = new CoordinatedProcess(world);
    this.#process.onStep = () => {
      for (const stepFault of this.#stepFaults) {
        if (stepFault.step === this.#steps) world.time.setTimer(0, () => this.#inject(stepFault));
      }
      this.#steps += 1;
    };
    this.#process.onRun = () => {
      if (this.#isCalling) world.countCoverage('change killed');
      this.#isCalling = false;
      this.#unknown = [];
      // A call made by a process that has exited can no longer be aborted.
      this.#abort = new AbortController();
      this.scheduleNext();
    };
  }

  /** Schedules the next order. */
  scheduleNext(): void {
    const [planned] = this.#plan;
    if (planned === undefined || this.#isWaiting || this.#process.run === undefined) return;
    this.#isWaiting = true;
    this.#world.time.setTimer(planned.pauseMs, () => {
      const { run } = this.#process;
      this.#isWaiting = false;
      if (run === undefined || this.#isHealed) return;
      this.#plan.shift();
      // A change in progress has already verified the files, so it could not detect later damage.
      const damaged = run.list.isSettled ? this.#nodesOf(planned.damages ?? []) : [];
      for (const id of damaged) this.#process.damage(id);
      this.#stepFaults = planned.faults;
      this.#steps = 0;
      this.#call(run, planned);
    });
  }

  /** Ends all faults, and stops issuing orders. */
  heal(): void {
    this.#isHealed = true;
    this.#process.membershipDisk.fileSystem.faults = {};
    for (const nemesis of this.#nemeses) nemesis.stop();
  }

  /**
   * Checks the cluster after the faults have ended: it must settle its last change, report every
   * outcome truthfully, and accept further changes.
   */
  async finish(wait: Wait): Promise<void> {
    const world = this.#world;
    const { run, checks } = this.#process;
    const canGoOn = (): boolean => world.violation === undefined && world.operators.hasDisks();
    const isOpen = (): boolean => canGoOn() && (this.#isCalling || run?.list.isSettled !== true);
    await wait(isOpen);
    if (isOpen())
      world.report(
        'every change is settled',
        'A membership change was still unfinished after the faults ' +
          `healed: ${JSON.stringify(run?.list.membershipRecord)}`,
      );
    if (run === undefined || !canGoOn()) return;
    this.#settleOutcomes();
    await wait(() => this.#unknown.length > 0);
    if (this.#unknown.length > 0)
      world.report(
        'every change is settled',
        'settle() never determined the outcome of a membership change.',
      );
    for (const order of this.#repairs(run)) {
      for (let tries = 0; canGoOn() && (tries === 0 || this.#lastError); tries += 1) {
        if (tries === triesMax) {
          world.report(
            'a healed cluster can change',
            `The membership change '${order.kind}' kept ` +
              `failing after the faults healed: ${this.#lastError}`,
          );
          return;
        }
        this.#call(run, { order, timeoutMs: 10_000 });
        await wait(isOpen);
        // A call with an unknown outcome counts as a success if the change was in fact made.
        if (checks.hasLastHappened) break;
      }
    }
    if (!canGoOn()) return;
    checks.checkReportedOutcomes();
    world.countCoverage('changed after healing');
  }

  /**
   * Yields the orders that repair the cluster, as the coordinator's error message advises: add a
   * voter, and then remove all damaged or failed nodes in one call.
   */
  *#repairs({ list }: Run): Generator<Order> {
    const { damaged } = this.#process;
    const isUnsound = (id: string): boolean =>
      damaged.has(id) || this.#world.slots.withId(id)?.isRefused === true;
    const [oldest = ''] = list.ids;
    if (list.configuration.voters.length < 5) yield { kind: 'add', learner: false };
    const unsound = list.ids.filter(isUnsound);
    yield { kind: 'remove', who: unsound.length > 0 ? unsound : [oldest] };
  }

  #call(run: Run, { order, timeoutMs }: Pick<PlannedOrder, 'order' | 'timeoutMs'>): void {
    const world = this.#world;
    const { configuration } = run.list;
    this.#process.checkMembership();
    const record = this.#process.checks.begin(order);
    this.#abort = new AbortController();
    this.#isCalling = true;
    this.#lastError = undefined;
    world.traceEvent(`order: ${JSON.stringify(order)}`);
    world.requestFlush();
    const end = (outcome: string): void => {
      world.traceEvent(`order ends: ${outcome} ${this.#lastError ?? ''}`);
      world.countCoverage(`order ${outcome}`);
      this.#process.checkMembership();
      this.#isCalling = false;
      this.scheduleNext();
    };
    const limit = { timeoutMs, signal: this.#abort.signal };
    carryOut(run.changes, order, configuration, limit).then(
      () => {
        // Some calls succeed without changing anything, such as a resize to the current size.
        if (order.kind !== 'resize' && !mayMatchNoNode(order))
          record.claim = { isDone: true, by: 'The call' };
        end('done');
      },
      (error: unknown) => end(this.#failed(record, error)),
    );
  }

  /** Records a failed call, and returns the outcome that its error reports. */
  #failed(record: OrderRecord, error: unknown): string {
    this.#lastError = error;
    const outcome = isRaftError(error) ? error.details?.['outcome'] : undefined;
    if (outcome === undefined || isRaftError(error, 'RAFT_BROKEN_INVARIANT')) {
      this.#world.report(
        'a change fails with an outcome',
        `A membership change failed with an unexpected error: ${String(error)}`,
        error,
      );
    } else if (outcome === 'rejected') {
      record.claim = { isDone: false, by: 'The call' };
      if (isRaftError(error, 'RAFT_STORAGE_CORRUPT'))
        this.#world.countCoverage('damaged copy noticed');
    } else {
      this.#unknown.push({ record, error: error as RaftError });
      this.#settleOutcomes();
    }
    return String(outcome);
  }

  /**
   * Calls `settle` for every unknown outcome. Failures are ignored, as it may time out during
   * faults.
   */
  #settleOutcomes(): void {
    this.#world.requestFlush();
    for (const open of this.#unknown) {
      open.error.settle?.().then(
        ({ done }) => {
          open.record.claim = { isDone: done, by: 'settle()' };
          this.#unknown = this.#unknown.filter((other) => other !== open);
          this.#world.countCoverage(`order settled as ${done ? 'done' : 'not done'}`);
        },
        () => undefined,
      );
    }
  }

  #inject({ fault, forMs }: StepFault): void {
    const world = this.#world;
    const { run, membershipDisk } = this.#process;
    if (this.#isHealed || run === undefined) return;
    world.traceEvent(`fault at a step, for ${forMs} ms: ${JSON.stringify(fault)}`);
    world.countCoverage(`fault at a step: ${fault.kind}`);
    if (fault.kind === 'abort') {
      world.requestFlush();
      this.#abort.abort(
        new RaftError(
          'RAFT_TIMEOUT',
          'The simulator aborted the membership change on purpose, to imitate a timeout.',
        ),
      );
    } else if (fault.kind === 'lose') {
      for (const id of this.#nodesOf(fault.nodes)) this.#process.lose(id);
    } else if (fault.kind === 'roster-errors') {
      membershipDisk.fileSystem.faults = { errorChance: fault.errorChance, seed: this.#steps };
      world.time.setTimer(forMs, () => {
        membershipDisk.fileSystem.faults = {};
      });
    } else if (fault.kind === 'freeze') {
      run.thread.freeze(forMs);
      if (fault.isProcess) this.#begin({ kind: 'pause', nodes: 'all' }, forMs);
    } else {
      this.#begin(fault, forMs);
    }
  }

  #begin(fault: FaultSpec, until: number): void {
    const world = this.#world;
    const prng = world.prng.fork(`step fault ${this.#nemeses.length}`);
    const plan = [{ at: 0, until, fault }];
    const nemesis = new Nemesis({ target: world, clock: world.time, plan, prng });
    this.#nemeses.push(nemesis);
    nemesis.schedule();
  }

  /**
   * Resolves a selector to node ids. Returns none if the selector needs a leader and there is none.
   */
  #nodesOf(who: Selector): string[] {
    try {
      return this.#process.resolve(who);
    } catch (error) {
      if (isRaftError(error)) return [];
      throw error;
    }
  }
}

/** Whether the order removes nodes by a selector, such as `minority`, that may match no node. */
function mayMatchNoNode(order: Order): boolean {
  return order.kind === 'remove' && (order.who === 'minority' || order.who === 'random follower');
}
