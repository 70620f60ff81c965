/**
 * The `job` object that a job queue worker passes to handlers and event listeners. `RunningJob`
 * exposes the job's fields, and forwards `signal`, `finish`, `progress` and `snooze` to the attempt
 * that is running the job (`attempt.ts`).
 */

import { tryOrUndefined } from '../../../base/errors.ts';
import type { Transaction, Value } from '../../../for-features.ts';
import type { JobStore, StoredJob } from '../job-store.ts';
import type { Job } from '../types/index.ts';

export type FinishCode<R> = (tx: Transaction) => Promise<R> | R;

/** The operations that a job object delegates to its attempt. */
export interface JobControls {
  readonly signal: AbortSignal;
  finish<R>(code: FinishCode<R>, options: unknown): Promise<R>;
  progress(value: Value): Promise<void>;
  snooze(ms: number): void;
}

/**
 * The implementation of the public `Job`.
 *
 * Its methods are getters that return closures, so that a handler can destructure the job. User
 * code, such as a test's spy, may replace `group`, `progress` and `snooze`. Those members therefore
 * have setters, and the worker never reads them.
 */
export class RunningJob implements Job {
  readonly id: string;
  declare readonly originalId?: string;
  readonly data: unknown;
  readonly attempt: number;
  readonly attemptsMax: number;
  readonly addedAt: number;
  readonly schedule: string | undefined;
  readonly #group: string | undefined;
  readonly #controls: JobControls;

  constructor({ id, record }: StoredJob, controls: JobControls) {
    this.id = id;
    if (record.originalId !== undefined) this.originalId = record.originalId;
    this.attempt = (record.attempts ?? 0) + 1;
    this.attemptsMax = record.attemptsMax;
    this.addedAt = record.addedAt;
    this.schedule = record.schedule;
    this.#group = record.group;
    this.#controls = controls;
  }

  get group(): string | undefined {
    return this.#group;
  }

  set group(value: unknown) {
    shadow(this, 'group', value);
  }

  get signal(): AbortSignal {
    return this.#controls.signal;
  }

  get finish(): Job['finish'] {
    return (code, options) => this.#controls.finish(code as unknown as FinishCode<never>, options);
  }

  get progress(): Job['progress'] {
    return (value) => this.#controls.progress(value);
  }

  set progress(value: unknown) {
    shadow(this, 'progress', value);
  }

  get snooze(): Job['snooze'] {
    return (ms) => void this.#controls.snooze(ms);
  }

  set snooze(value: unknown) {
    shadow(this, 'snooze', value);
  }
}

function shadow(job: RunningJob, name: string, value: unknown): void {
  Object.defineProperty(job, name, { value, writable: true, enumerable: true, configurable: true });
}

/**
 * Creates the job object for the `failed` event of an attempt whose worker died. Its signal is
 * already aborted, and its methods fail with `reason`.
 */
export function lostJob({ records }: JobStore, stored: StoredJob, reason: Error): Job {
  const fail = (): Promise<never> => Promise.reject(reason);
  const signal = AbortSignal.abort(reason);
  const snooze = (): void => signal.throwIfAborted();
  const job = new RunningJob(stored, { signal, finish: fail, progress: fail, snooze });
  return Object.assign(job, { data: tryOrUndefined(() => records.unpack(stored.record.data)) });
}
