/** `add` with `replace`. Of the calls for one id that wait together, only the last one is written. */

import type { BalsaTransaction } from '../../api/balsa-store.js';
import type { Call } from '../../api/bounds/bounded-call.js';
import { failureOf } from '../../api/write-outcome.js';
import { onAbort } from '../../base/time/on-abort.js';
import type { Adder, NewJob } from './adder.js';
import { type Decide, edit, editWithin, removalsOf } from './edits.js';
import type { JobStore } from './job-store.js';

interface Waiting {
  readonly job: NewJob;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

export class Replacer {
  readonly #jobStore: JobStore;
  readonly #adder: Adder;
  /** By id, as long as a commit for that id is under way. */
  readonly #lines = new Map<string, Set<Waiting>>();

  constructor(jobStore: JobStore, adder: Adder) {
    this.#jobStore = jobStore;
    this.#adder = adder;
  }

  async replace(
    id: string,
    job: NewJob,
    tx: BalsaTransaction | undefined,
    call: Call,
  ): Promise<void> {
    const { signal } = call;
    if (tx) {
      await editWithin({ tx, signal }, this.#jobStore.boundTo(call), id, this.#decide(job, tx));
      return;
    }
    let listener: Disposable | undefined;
    const done = new Promise<void>((resolve, reject) => {
      const waiting = { job, resolve, reject };
      const line = this.#lines.get(id) ?? new Set();
      line.add(waiting);
      if (!this.#lines.has(id)) void this.#sendAll(id, line);
      const giveUp = (): void =>
        reject(failureOf(signal?.reason, line.delete(waiting) ? 'rejected' : 'unknown'));
      listener = signal && onAbort(signal, giveUp);
    });
    await call.track(done).finally(() => listener?.[Symbol.dispose]());
  }

  async #sendAll(id: string, line: Set<Waiting>): Promise<void> {
    this.#lines.set(id, line);
    // The calls of one moment share the first commit.
    await undefined;
    while (line.size > 0) {
      const calls = [...line];
      line.clear();
      try {
        await edit(this.#jobStore, id, this.#decide((calls.at(-1) as Waiting).job));
        for (const { resolve } of calls) resolve();
      } catch (error) {
        for (const { reject } of calls) reject(error);
      }
    }
    this.#lines.delete(id);
  }

  #decide(next: NewJob, tx?: BalsaTransaction): Decide {
    return async ({ job, successor }) => {
      const position = await this.#adder.positionFor('replace');
      await this.#adder.hint([next], tx);
      const replaces = job?.state === 'active' ? job.rank : undefined;
      return {
        changes: removalsOf(successor, replaces ? undefined : job),
        add: (writer) => this.#adder.write(writer, next, position, replaces),
      };
    };
  }
}
