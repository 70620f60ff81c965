/**
 * The phases of a simulation (`simulation.ts`) that follow its faults. Each one checks that the
 * healed cluster makes some kind of progress in time, and reports a violation if it does not. The
 * first of these phases waits for the cluster to _converge_: to have one leader, the same log and
 * state on all nodes, and no pending request.
 *
 * Some runs have an _observer_, an extra client that watches all keys except those of locks, and
 * records each change.
 */
import { keysEnd } from '../faults/workload.ts';
import { convergenceProblem } from './checks/agreement.ts';
import { leftovers } from './checks/leftovers.ts';
import type { KeyObserver } from './checks/observer.ts';
import type { OpenCall } from './checks/unsettled-calls.ts';
import type { SimulatedCluster } from './cluster.ts';
import { ClientProcess, type HistoryWriter } from './process.ts';
import type { Programs } from './programs/programs.ts';
import type { Scenario } from './scenario.ts';

const pollIntervalMs = 20;

const lockTriesMax = 3;

/** The key of the final write. Once the observer has seen it, it has seen all earlier changes. */
const lastKey = 'the end';

export class Recovery {
  /** The longest virtual time that the nodes took to converge. */
  agreedAfterMs = 0;
  readonly #scenario: Scenario;
  readonly #world: SimulatedCluster;
  readonly #writer: HistoryWriter;

  constructor(scenario: Scenario, world: SimulatedCluster, writer: HistoryWriter) {
    this.#scenario = scenario;
    this.#world = world;
    this.#writer = writer;
  }

  /**
   * Runs until the cluster has converged, and reports a violation if that takes longer than
   * `livenessMs`. The `absent` nodes are down and are ignored.
   */
  async awaitConvergence(absent: readonly string[]): Promise<void> {
    const world = this.#world;
    const healedMs = world.time.nowMs();
    while (world.violation === undefined && world.operators.hasDisks(absent)) {
      const nodes = world.nodes.filter(({ id }) => !absent.includes(id));
      const missing = convergenceProblem(nodes, world.clients);
      const passedMs = world.time.nowMs() - healedMs;
      this.agreedAfterMs = Math.max(this.agreedAfterMs, passedMs);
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
  async restoreSize(): Promise<void> {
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
      await this.waitWhile(() => !attempt.isDone);
      if (!attempt.isDone)
        world.report(
          'the size can be restored',
          'The cluster could not be resized after the faults ' +
            `healed. The goal was ${JSON.stringify(attempt.goal)}.`,
        );
      await this.awaitConvergence([]);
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
  async waitWhile(isWaiting: () => boolean): Promise<void> {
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
  async settleAll(processes: readonly ClientProcess[]): Promise<void> {
    const world = this.#world;
    const { unsettled } = this.#writer;
    if (world.violation !== undefined || !this.#isServing) return;
    // A call that waits for a lock or a watch event has no pending request at the nodes, so it may
    // still be in progress after convergence.
    const isBusy = (): boolean => processes.some((process) => process.isBusy);
    await this.waitWhile(() => unsettled.isSettling || isBusy());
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
      await this.waitWhile(() => unsettled.isSettling);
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
  async takeLocks(processes: readonly ClientProcess[]): Promise<void> {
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
        await this.waitWhile(() => taker.isBusy);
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
   * Reads every key, so that a lost write shows up in the history. If the run has an observer, this
   * method also writes one last key and checks that the observer's watch reports it.
   */
  async readAll(observer: KeyObserver | undefined): Promise<void> {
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
      await this.waitWhile(() => reader.isBusy);
      error ??= reader.isBusy ? 'no response' : reader.lastError;
    }
    if (error !== undefined)
      world.report(
        'a cluster at rest serves reads',
        `A read failed after the faults healed (${error}).`,
      );
    if (observer === undefined) return;
    const writeLast = async (): Promise<void> => {
      reader.call({ process: 0, at: 0, op: 'set', key: lastKey, value: 0 });
      await this.waitWhile(() => reader.isBusy);
    };
    await writeLast();
    // If the client's session had expired, nothing was written. Retry with the new session.
    if (reader.lastError === 'RAFT_SESSION_EXPIRED') await writeLast();
    await this.waitWhile(() => !observer.keys.has(lastKey));
    if (observer.keys.has(lastKey)) return;
    world.report(
      'a watch tells every change',
      `A watch never reported the final write, to the key '${lastKey}'.`,
    );
  }

  /** Lets the workloads make their final checks, and verifies that they leave no state behind. */
  async finishPrograms(programs: Programs): Promise<void> {
    const world = this.#world;
    if (world.violation !== undefined || !this.#isServing) return;
    const { running } = programs;
    programs.finish();
    await this.waitWhile(() => running.size > 0);
    if (running.size > 0)
      world.report(
        'every call ends',
        `These workloads did not finish after the faults healed: ${[...running].join(', ')}.`,
      );
    const left = (): string | undefined => leftovers(world.nodes, world.clients);
    await this.waitWhile(() => left() !== undefined);
    const text = left();
    if (text !== undefined) world.report('what has ended leaves nothing behind', text);
  }
}
