/** One run of the handler, from its claim to what becomes of the job. */

import type { BalsaTransaction } from '../../api/balsa-store.js';
import { RaftError } from '../../errors.js';
import { callback, checkOption, invalidOption } from '../../options/options.js';
import { after, type Cancel } from '../ambient.js';
import { afterFailure, backoffOf, type Change, JobWriter } from '../changes.js';
import type { Ledger, StoredJob } from '../ledger.js';
import { noteEnd, noteStart, observedCall } from '../observed.js';
import { boundsOf } from '../options.js';
import { jobErrorOf, lost } from '../records.js';
import type { Job, JobHandler } from '../types.js';

export interface AttemptParts {
  readonly ledger: Ledger;
  readonly handler: JobHandler;
  /** Of a `finish` that states no timeout. */
  readonly callTimeoutMs: number | undefined;
  readonly onFailure: (job: Job, error: unknown) => void;
  readonly report: (error: unknown) => void;
  /** The slot is free. Without a change, the store has nothing left to hear. */
  readonly onEnd: (attempt: Attempt, change: Change | undefined) => void;
}

type FinishCode<R> = (tx: BalsaTransaction) => Promise<R> | R;

export class Attempt {
  readonly stored: StoredJob;
  /** The key may be gone because of this attempt's own `finish`. */
  hasCalledFinish = false;
  readonly #parts: AttemptParts;
  readonly #job: Job;
  /** Made when somebody asks for it: it costs more than all the rest. */
  #controller: AbortController | undefined;
  #cancelTimeout: Cancel | undefined;
  #finishing: Promise<unknown> | undefined;
  #isFinished = false;
  #isOver = false;

  constructor(stored: StoredJob, parts: AttemptParts) {
    this.stored = stored;
    this.#parts = parts;
    this.#job = new RunningJob(this);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { ledger, handler } = this.#parts;
    const { record } = this.stored;
    const { timeoutMs } = record;
    if (timeoutMs !== undefined)
      this.#cancelTimeout = after(timeoutMs, () => this.#timeOut(timeoutMs));
    noteStart(ledger, this.stored);
    try {
      await handler(Object.assign(this.#job, { data: ledger.records.dataOf(record) }));
      // Without this wait, a handler that forgets an `await` would complete its job with no effect.
      if (this.#finishing) await this.#finishing;
    } catch (error) {
      if (this.#finishing) await this.#finishing.catch(() => {});
      return this.#fail(error, 'threw');
    }
    this.#end({ job: this.stored, isOwned: !this.hasCalledFinish });
  }

  /** Somebody else decides about the job now. */
  lose(reason: Error): void {
    if (this.#isOver || this.#isFinished) return;
    this.#end(undefined);
    this.#abort(reason);
  }

  /** The worker waits no longer. */
  interrupt(reason: Error): void {
    if (this.#isOver) return;
    if (this.#isFinished) this.#end(undefined);
    else this.#fail(reason, 'interrupted');
    this.#abort(reason);
  }

  async finish<R>(code: FinishCode<R>, options: unknown): Promise<R> {
    checkOption(callback, 'finish', code);
    const { timeoutMs = this.#parts.callTimeoutMs, signal } = boundsOf(options);
    const bounds = { ...(timeoutMs && { timeoutMs }), ...(signal && { signal }) };
    if (this.#finishing || this.#isFinished) {
      throw invalidOption('finish', 'is called twice', 'one call with all the writes of the job');
    }
    this.#checkOwned();
    this.hasCalledFinish = true;
    // A full store accepts it if the code adds less than the job has taken.
    const { store } = this.#parts.ledger;
    const finishing = observedCall('job.finish', () =>
      store.transaction((tx) => this.#complete(tx, code), { reserveBytes: 0, ...bounds }),
    ).then((result) => {
      this.#isFinished = true;
      return result;
    });
    this.#finishing = finishing;
    try {
      return await finishing;
    } finally {
      this.#finishing = undefined;
    }
  }

  /** No later claim has the key of this one. So it commits only if nobody has taken the job away. */
  async #complete<R>(tx: BalsaTransaction, code: FinishCode<R>): Promise<R> {
    if ((await tx.get(this.stored.key)) === undefined) this.lose(takenOver(this.stored));
    this.#checkOwned();
    const writer = new JobWriter(this.#parts.ledger, tx);
    writer.change({ job: this.stored });
    writer.count();
    const result = await code(tx);
    this.#checkOwned();
    return result;
  }

  #checkOwned(): void {
    if (!this.#isOver) return;
    this.signal.throwIfAborted();
    throw invalidOption('finish', 'is called after its handler', 'a call that the handler awaits');
  }

  #timeOut(timeoutMs: number): void {
    const message = `the job ${this.stored.id} has not ended within ${timeoutMs} ms`;
    const reason = new RaftError('RAFT_TIMEOUT', message, { details: { timeoutMs } });
    this.#fail(reason, 'threw');
    this.#abort(reason);
  }

  #fail(error: unknown, how: 'threw' | 'interrupted'): void {
    if (this.#isOver) return;
    this.#end(
      afterFailure(
        this.stored,
        jobErrorOf(error),
        how === 'threw' ? backoffOf(this.stored.record) : 0,
      ),
    );
    // The job stays completed, so no stored error will tell of this one.
    if (this.#isFinished) this.#parts.report(error);
    else this.#parts.onFailure(this.#job, error);
  }

  #end(change: Change | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelTimeout?.();
    noteEnd(this.#parts.ledger, this.stored, { change, isFinished: this.#isFinished });
    this.#parts.onEnd(this, this.#isFinished ? undefined : change);
  }

  #abort(reason: Error): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }
}

export function takenOver({ id }: StoredJob): RaftError {
  return lost(`this worker no longer has the job ${id}`);
}

/** The handler may take it apart, so `finish` needs no `this`. */
class RunningJob implements Job {
  readonly id: string;
  readonly data: unknown;
  readonly attempt: number;
  readonly attemptsMax: number;
  readonly addedAt: number;
  readonly schedule: string | undefined;
  readonly #attempt: Attempt;

  constructor(attempt: Attempt) {
    const { id, record } = attempt.stored;
    this.id = id;
    this.attempt = (record.attempts ?? 0) + 1;
    this.attemptsMax = record.attemptsMax;
    this.addedAt = record.addedAt;
    this.schedule = record.schedule;
    this.#attempt = attempt;
  }

  get signal(): AbortSignal {
    return this.#attempt.signal;
  }

  get finish(): Job['finish'] {
    return (code, options) => this.#attempt.finish(code as unknown as FinishCode<never>, options);
  }
}
