/**
 * The shared context and methods for the simulator's _programs_: self-checking workloads such as
 * `feed.ts` and `locks.ts`. Each is an async function that receives a `Program`.
 *
 * A program uses the store as an application does, and checks each response itself instead of
 * recording it for the linearizability checker. It can therefore make thousands of calls with large
 * values, far more than that checker could search. A program has two phases:
 *
 * - Until `isOver`, it does its work while faults are injected, and any call may fail.
 * - After `healed` resolves, the cluster has recovered, and every call must succeed.
 */

import { isRaftError, type RaftError } from '../../../base/errors.ts';
import type { Prng } from '../../../base/prng.ts';
import { sleep } from '../../../base/time/clock.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import type { PlannedProgram } from '../scenario.ts';
import type { World } from '../world.ts';

/** The state that all programs of a run share. */
export interface ProgramContext {
  readonly world: World;
  /** The virtual time from which no new work is started. */
  readonly untilMs: number;
  /** Resolves when the cluster has converged after the last fault. */
  readonly healed: Promise<void>;
  /**
   * The number of completed calls by outcome: succeeded (`ok`), rejected (`fail`) or unknown
   * (`info`).
   */
  readonly ended: Record<'ok' | 'fail' | 'info', number>;
}

/**
 * A value that starts with a unique number, its _mark_, which identifies the write that stored it.
 */
export type Marked = `${number} ${string}`;

/** Call options with a generous timeout, for use after the faults have ended. */
export const longTimeout = { timeoutMs: 5_000 } as const;

/**
 * The number of attempts that `mustSucceed` makes. The nodes may have expired a client's session,
 * in which case its next call uses a new one.
 */
const triesMax = 4;

export class Program {
  readonly plan: PlannedProgram;
  readonly prng: Prng;
  readonly world: World;
  readonly healed: Promise<void>;
  readonly #context: ProgramContext;
  #marks = 0;

  constructor(plan: PlannedProgram, context: ProgramContext) {
    this.plan = plan;
    this.world = context.world;
    this.healed = context.healed;
    this.prng = this.world.prng.fork(`program ${plan.kind}`);
    this.#context = context;
  }

  get nowMs(): number {
    return this.world.time.nowMs();
  }

  /** The virtual time at which the last fault ends. */
  get untilMs(): number {
    return this.#context.untilMs;
  }

  get isOver(): boolean {
    return this.nowMs >= this.untilMs;
  }

  /** Picks a random client thread. Its `store` is replaced when the thread exits and restarts. */
  anyThread(): SimClient {
    return this.prng.pick(this.world.clients);
  }

  /** Returns a value of about `bytes` bytes that is unique within this program. */
  value(bytes: number = this.plan.valueBytes): Marked {
    this.#marks += 1;
    return `${this.#marks} ${'x'.repeat(bytes)}`;
  }

  async sleep(thread: SimClient, ms: number): Promise<void> {
    await sleep(thread.clock, ms);
  }

  /**
   * Calls `round` repeatedly on one random thread, with pauses of up to `pauseMs`, until `isOver`.
   */
  async repeat(
    pauseMs: number,
    round: (store: Client, thread: SimClient) => Promise<unknown>,
  ): Promise<void> {
    const thread = this.anyThread();
    for (;;) {
      await this.sleep(thread, 1 + this.prng.next() * pauseMs);
      if (this.isOver) return;
      if (!thread.store.isClosed) await round(thread.store, thread);
    }
  }

  /**
   * Awaits a call that is allowed to fail, and resolves to its result or its `RaftError`. Errors
   * that indicate a bug are rethrown. `what` describes the call in the trace.
   */
  async attempt<T>(what: string, call: Promise<T>): Promise<T | RaftError> {
    const { ended } = this.#context;
    const begunMs = this.nowMs;
    try {
      const result = await call;
      ended.ok += 1;
      this.world.traceEvent(`${this.plan.kind}: ${what}: ok`);
      return result;
    } catch (error) {
      if (!isRaftError(error) || /^RAFT_(?:BROKEN|INVALID)/.test(error.code)) throw error;
      ended[isRejected(error) ? 'fail' : 'info'] += 1;
      this.world.callFailed(error.code, begunMs);
      this.world.traceEvent(`${this.plan.kind}: ${what}: ${error.code}`);
      return error;
    }
  }

  /**
   * Makes a call that must succeed, because the faults have ended. If it fails, reports `invariant`
   * as violated and throws, which ends the program.
   */
  async mustSucceed<T>(invariant: string, what: string, call: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries += 1) {
      const result = await this.attempt(what, call());
      if (!isRaftError(result)) return result;
      if (result.code === 'RAFT_SESSION_EXPIRED' && tries < triesMax) continue;
      this.report(
        invariant,
        `A call (${what}) failed with ${result.code} after the faults healed: ${result.message}`,
      );
      throw result;
    }
  }

  /** Polls `isDone` for at most `longTimeout.timeoutMs`, and resolves to whether it became true. */
  async until(isDone: () => boolean | Promise<boolean>): Promise<boolean> {
    const thread = this.anyThread();
    const endMs = this.nowMs + longTimeout.timeoutMs;
    while (!(await isDone())) {
      if (this.nowMs > endMs) return false;
      await this.sleep(thread, 20);
    }
    return true;
  }

  report(invariant: string, text: string): void {
    this.world.report(invariant, `${this.plan.kind}: ${text}`);
  }
}

/** Returns the unique number at the start of a `Marked` value. */
export function markOf(value: unknown): number {
  return Number.parseInt(String(value), 10);
}

export function isRejected({ details }: RaftError): boolean {
  return details.outcome === 'rejected';
}

export async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}
