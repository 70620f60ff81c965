/**
 * What a program of the simulator works with.
 *
 * A program uses the store as an application does, and judges what it is told at once. So it can
 * make thousands of calls with large values, which no search for a linearization could check.
 *
 *     until `isOver`     it works, and any call may fail
 *     after `healed`     the cluster has healed, and every call has to succeed
 */

import { isRaftError, type RaftError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { sleep } from '../../../base/time/clock.js';
import type { Client } from '../../../client/client.js';
import type { SimClient } from '../client.js';
import type { PlannedProgram } from '../scenario.js';
import type { World } from '../world.js';

/** What all programs of a run share. */
export interface ProgramContext {
  readonly world: World;
  /** No new work begins from here on. */
  readonly untilMs: number;
  /** Resolves when the cluster has come to rest after the last fault. */
  readonly healed: Promise<void>;
  /** Calls by how they ended. */
  readonly ended: Record<'ok' | 'fail' | 'info', number>;
}

/** A value that tells which write has stored it. */
export type Marked = `${number} ${string}`;

/** The time limit of a call at rest. */
export const patient = { timeoutMs: 5_000 } as const;

/** The nodes may have forgotten the session of a client. Its next call has a new one. */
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

  get isOver(): boolean {
    return this.nowMs >= this.#context.untilMs;
  }

  /** One of the threads of the process. Its `store` is a new one after the thread has ended. */
  anyThread(): SimClient {
    return this.prng.pick(this.world.clients);
  }

  /** A value of about `bytes` bytes that no other write of this program has. */
  value(bytes: number = this.plan.valueBytes): Marked {
    this.#marks += 1;
    return `${this.#marks} ${'x'.repeat(bytes)}`;
  }

  async sleep(thread: SimClient, ms: number): Promise<void> {
    await sleep(thread.clock, ms);
  }

  /** Does `round` again and again, with pauses of up to `pauseMs`, until the time is over. */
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

  /** Resolves to the result of a call, or to its error. `what` is for the trace. */
  async attempt<T>(what: string, call: Promise<T>): Promise<T | RaftError> {
    const { ended } = this.#context;
    const begunMs = this.nowMs;
    try {
      const result = await call;
      ended.ok += 1;
      this.world.note(`${this.plan.kind}: ${what}: ok`);
      return result;
    } catch (error) {
      if (!isRaftError(error) || /^RAFT_(?:BROKEN|INVALID)/.test(error.code)) throw error;
      ended[isRejected(error) ? 'fail' : 'info'] += 1;
      this.world.callFailed(error.code, begunMs);
      this.world.note(`${this.plan.kind}: ${what}: ${error.code}`);
      return error;
    }
  }

  /** Makes a call at rest. If it fails, `invariant` is broken and the program ends. */
  async demand<T>(invariant: string, what: string, call: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries += 1) {
      const result = await this.attempt(what, call());
      if (!isRaftError(result)) return result;
      if (result.code === 'RAFT_SESSION_EXPIRED' && tries < triesMax) continue;
      this.report(invariant, `${what}: ${result.code}: ${result.message}`);
      throw result;
    }
  }

  /** Waits until something is true, for at most `patient.timeoutMs`. Resolves to whether it is. */
  async until(isDone: () => boolean | Promise<boolean>): Promise<boolean> {
    const thread = this.anyThread();
    const endMs = this.nowMs + patient.timeoutMs;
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
