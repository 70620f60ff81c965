/** Retries, removes or cancels many jobs, for the dashboard and `balsa queue`. */
import { isRaftError } from '../errors.js';
import type { BalsaQueue } from './balsa-queue.js';

/** So many jobs are changed at the same time. */
const batchMax = 32;

export interface BulkChange {
  readonly queue: BalsaQueue<unknown>;
  readonly verb: 'retry' | 'remove' | 'cancel';
  /** `failed`: all jobs that are failed now. */
  readonly ids: readonly string[] | 'failed';
  /** After its abort, no further batch begins. */
  readonly signal: AbortSignal;
}

export interface BulkResult {
  readonly changed: number;
  /** The jobs that do not exist, or whose state forbids the change. */
  readonly refused: readonly string[];
  /** Why it has stopped early. With `isUnknown`, some more jobs may have changed. */
  readonly failure?: { readonly error: unknown; readonly isUnknown: boolean };
}

/** Never rejects, so that the caller can say how far it has come. */
export async function changeJobs({ queue, verb, ids, signal }: BulkChange): Promise<BulkResult> {
  const refused: string[] = [];
  const errors: unknown[] = [];
  let changed = 0;
  // Somebody may have retried a job since it was listed.
  const isGuarded = verb === 'remove' && ids === 'failed';
  const change = async (id: string): Promise<void> => {
    if (await (isGuarded ? queue.remove(id, { state: 'failed' }) : queue[verb](id))) changed += 1;
    else refused.push(id);
  };
  try {
    for await (const batch of ids === 'failed' ? failedIds(queue) : inBatches(ids)) {
      signal.throwIfAborted();
      await Promise.all(batch.map((id) => change(id).catch((error) => errors.push(error))));
      if (errors.length > 0) throw errors[0];
    }
  } catch (error) {
    const isUnknown = errors.some((one) => isRaftError(one) && one.details.outcome === 'unknown');
    return { changed, refused: refused.sort(), failure: { error, isUnknown } };
  }
  return { changed, refused: refused.sort() };
}

function* inBatches(ids: readonly string[]): Generator<string[]> {
  for (let at = 0; at < ids.length; at += batchMax) yield ids.slice(at, at + batchMax);
}

/**
 * A job that fails again goes to the end of the list. So the newest failure at the start is the
 * last one. The count ends the list, too, because the clock of a worker may be behind.
 */
async function* failedIds(queue: BalsaQueue<unknown>): AsyncGenerator<string[]> {
  const [newest] = (await queue.jobs('failed', { limit: 1, reverse: true })).jobs;
  const lastAt = newest?.failedAt ?? 0;
  let after: string | undefined;
  for (let left = (await queue.counts()).failed; left > 0; left -= batchMax) {
    const { jobs, next } = await queue.jobs('failed', { limit: Math.min(left, batchMax), after });
    const earlier = jobs.filter(({ failedAt = 0 }) => failedAt <= lastAt);
    yield earlier.map(({ id }) => id);
    if (next === undefined || earlier.length < jobs.length) return;
    after = next;
  }
}
