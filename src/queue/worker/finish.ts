/** `job.finish` of one attempt: a transaction that also completes the job. */

import type { BalsaTransaction } from '../../api/balsa-store.js';
import type { Bounds } from '../../api/bounds/call-limit.js';
import { outcomeSaidBy } from '../../api/write-outcome.js';
import { ExponentialBackoff } from '../../time/backoff.js';
import { pause } from '../ambient.js';
import { fitted, moved } from '../changes.js';
import type { Ledger, StoredJob } from '../ledger.js';
import { observedCall } from '../observed.js';
import { headBytes, type JobRecord, without } from '../records.js';
import { isStoreFull, withoutResult, withResult } from '../results.js';
import { JobWriter, type Target } from '../writer.js';
import type { FinishCode } from './job.js';
import { type Presence, takenOver } from './presence.js';
import { pauses } from './task.js';

/** As much of its attempt as it needs. */
export interface FinishOwner {
  readonly stored: StoredJob;
  /** The record of the job, with the progress of the attempt. */
  readonly record: JobRecord;
  readonly hasProgress: boolean;
  /** Throws if the attempt is over. */
  checkOwned(): void;
  /** The key of the job is gone. */
  missing(): Promise<void>;
}

export class Finish {
  /** The transaction that is under way. */
  running: Promise<unknown> | undefined;
  isDone = false;
  /** What the code has returned. */
  value: unknown;
  readonly #ledger: Ledger;
  readonly #presence: Presence;
  readonly #owner: FinishOwner;
  #isCommitting = false;
  #isInDoubt = false;
  /** Where the completed job may be. A commit whose outcome is unknown adds one. */
  readonly #keys = new Set<string>();

  constructor(ledger: Ledger, presence: Presence, owner: FinishOwner) {
    this.#ledger = ledger;
    this.#presence = presence;
    this.#owner = owner;
  }

  /** The key of the job may be gone because of this. */
  get mayBeDone(): boolean {
    return this.isDone || this.#isCommitting || this.#isInDoubt;
  }

  async run<R>(code: FinishCode<R>, bounds: Bounds): Promise<R> {
    const { keepMs, group } = this.#owner.stored.record;
    // A full store accepts it if the code adds less than the job has taken.
    const options = { reserveBytes: keepMs || group ? headBytes : 0, ...bounds } as object;
    const running = observedCall('job.finish', () =>
      this.#ledger.store.transaction((tx) => this.#complete(tx, code), options),
    ).then(
      (result) => {
        this.isDone = true;
        return result;
      },
      (error: unknown) => {
        this.#isInDoubt ||= this.#isCommitting && outcomeSaidBy(error) !== 'rejected';
        throw error;
      },
    );
    this.running = running;
    try {
      return await running;
    } finally {
      this.running = undefined;
      this.#isCommitting = false;
    }
  }

  /**
   * Stores the result of a kept job, which `result` waits for as long as the worker lives. So it
   * tries until it succeeds. Without `returned`, the value of the code stays.
   */
  async storeResult(returned: { readonly value: unknown } | undefined): Promise<void> {
    const { signal, report } = this.#presence;
    const backoff = new ExponentialBackoff(pauses);
    for (const key of this.#keys) {
      while (!signal.aborted) {
        try {
          await this.#storeAt(key, returned);
          break;
        } catch (error) {
          if (!signal.aborted) report(error);
          await pause(backoff.next(), signal);
        }
      }
    }
  }

  /** No later claim has the key of this one. So it commits only if nobody has taken the job away. */
  async #complete<R>(tx: BalsaTransaction, code: FinishCode<R>): Promise<R> {
    const [ledger, owner] = [this.#ledger, this.#owner];
    const { stored: job, hasProgress } = owner;
    this.#isCommitting = false;
    const isGone = (await tx.get(job.key)) === undefined;
    // A run may see the time before the claim. Then it throws below, and is repeated.
    if (isGone && !(await ledger.store.has(job.key))) await owner.missing();
    owner.checkOwned();
    // An earlier call, whose outcome was unknown, may have completed it.
    if (isGone) throw takenOver(job);
    const writer = JobWriter.within(tx, ledger);
    writer.change({ job, isCompleted: true, hasProgress });
    writer.flush();
    const value = await code(tx);
    if (job.record.keepMs) {
      // The code may have given the id to another job.
      const hasId = (await tx.get(`${ledger.prefix}id/${job.id}`)) === undefined;
      const record = {
        ...withResult(ledger, owner.record, value).record,
        worker: this.#presence.name,
      };
      const { to } = fitted(ledger, moved(job, 'completed', record)).change;
      this.#keys.add(writer.add(job.rank, to as Target, hasId));
      writer.flush();
    }
    owner.checkOwned();
    this.value = value;
    this.#isCommitting = true;
    return value;
  }

  async #storeAt(key: string, returned: { readonly value: unknown } | undefined): Promise<void> {
    const ledger = this.#ledger;
    const job = await ledger.at(ledger.pathOf(key));
    if (job?.record.worker === undefined) return;
    const { progress } = this.#owner.record;
    const before = { ...without(job.record, 'worker'), ...(progress && { progress }) };
    const { record, refusal } = returned
      ? withResult(ledger, before, returned.value)
      : { record: before };
    const write = (next: JobRecord): Promise<unknown> => {
      const { to } = fitted(ledger, moved(job, 'completed', next)).change;
      const value = ledger.records.toValue((to as Target).record);
      const atomic = ledger.store.atomic().check(job).set(key, value, { keepTtl: true });
      return atomic.commit({ reserveBytes: headBytes });
    };
    try {
      await write(record);
      if (refusal) this.#presence.report(refusal);
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      await write(withoutResult(record, error));
      this.#presence.report(error);
    }
  }
}
