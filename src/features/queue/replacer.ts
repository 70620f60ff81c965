/**
 * Implements the job queue's `add` with `replace: true`, which debounces jobs by id.
 *
 * The new job replaces the existing job with its id. If that job is running, the new one is stored
 * as its _successor_, which stays blocked until the running job finishes. Outside a transaction,
 * one commit per id is in flight at a time. Of the calls that queue up in the meantime, only the
 * last one is written, and they all settle together.
 */

import { onAbort } from '../../base/time/on-abort.ts';
import {
  type Call,
  failureOf,
  type Settle,
  settledBy,
  type Transaction,
} from '../../for-features.ts';
import type { Adder, NewJob } from './adder.ts';
import { commitEdit, type Decide, editWithin, removalsOf } from './edits.ts';
import type { JobStore } from './job-store.ts';

interface Waiting {
  readonly job: NewJob;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
  /** Set once the call's job, or a later one that supersedes it, is being written. */
  settle?: Settle;
}

export class Replacer {
  readonly #jobStore: JobStore;
  readonly #adder: Adder;
  /** The calls waiting for each id. An id has an entry while its commits are in progress. */
  readonly #waitingById = new Map<string, Set<Waiting>>();

  constructor(jobStore: JobStore, adder: Adder) {
    this.#jobStore = jobStore;
    this.#adder = adder;
  }

  async replace(id: string, job: NewJob, tx: Transaction | undefined, call: Call): Promise<void> {
    const { signal } = call;
    if (tx) {
      await editWithin({ tx, signal }, this.#jobStore.boundTo(call), id, this.#decide(job, tx));
      return;
    }
    let listener: Disposable | undefined;
    const done = new Promise<void>((resolve, reject) => {
      const waiting: Waiting = { job, resolve, reject };
      const waitingCalls = this.#waitingById.get(id) ?? new Set();
      waitingCalls.add(waiting);
      if (!this.#waitingById.has(id)) void this.#sendAll(id, waitingCalls);
      const abortCall = (): void => {
        const outcome = waitingCalls.delete(waiting) ? 'rejected' : 'unknown';
        reject(failureOf(signal?.reason, outcome, waiting.settle));
      };
      listener = signal && onAbort(signal, abortCall);
    });
    await call.track(done).finally(() => listener?.[Symbol.dispose]());
  }

  async #sendAll(id: string, waitingCalls: Set<Waiting>): Promise<void> {
    this.#waitingById.set(id, waitingCalls);
    // Yield once, so that calls made in the same tick share the first commit.
    await undefined;
    while (waitingCalls.size > 0) {
      const calls = [...waitingCalls];
      waitingCalls.clear();
      const commit = commitEdit(this.#jobStore, id, this.#decide((calls.at(-1) as Waiting).job));
      for (const call of calls) call.settle = () => settledBy(commit);
      try {
        await commit;
        for (const { resolve } of calls) resolve();
      } catch (error) {
        for (const { reject } of calls) reject(error);
      }
    }
    this.#waitingById.delete(id);
  }

  #decide(next: NewJob, tx?: Transaction): Decide {
    return async ({ job, successor }) => {
      const position = await this.#adder.readPosition();
      await this.#adder.raisePriorityHint([next], tx);
      const replaces = job?.state === 'active' ? job.rank : undefined;
      return {
        changes: removalsOf(successor, replaces ? undefined : job),
        add: (writer) => this.#adder.write(writer, next, position, replaces),
      };
    };
  }
}
