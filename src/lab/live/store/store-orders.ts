/**
 * Executes the dashboard's commands (`StoreOrder`s) that change data: retrying, cancelling or
 * removing jobs, pausing or resuming a queue, clearing a cache, deleting a key and breaking a lock.
 *
 * The page may be out of date, so some commands carry the job state, revision or lock token that
 * the user saw. If a command no longer applies, it changes nothing and rejects with a message for
 * the user.
 */
import type { BalsaStore } from '../../../api/balsa-store.js';
import { assertNever, isRaftError, RaftError } from '../../../base/errors.js';
import { clearCache } from '../../../features/cache/overview.js';
import { changeFailedJobs } from '../../../features/queue/bulk.js';
import { openQueue } from '../../../features/queue/index.js';
import type { StoreOrder } from '../../recording/live.js';
import { kindOf } from './keys.js';

/** Executes one command and resolves to a confirmation message for the user. */
export async function changeStore(
  store: BalsaStore,
  order: StoreOrder,
  signal: AbortSignal,
): Promise<string> {
  switch (order.order) {
    case 'retry-job':
      if (await openQueue(store, order.queue).retry(order.id)) return 'The job waits again.';
      throw rejection('This job is no longer failed or delayed.');
    case 'retry-failed':
      return await retryFailed(store, order.queue, signal);
    case 'cancel-job':
      if (await openQueue(store, order.queue).cancel(order.id)) return 'The job is cancelled.';
      throw rejection('This job has ended meanwhile.');
    case 'pause-queue':
      await openQueue(store, order.queue).pause();
      return 'The queue is paused. Running jobs go on.';
    case 'resume-queue':
      await openQueue(store, order.queue).resume();
      return 'The workers start jobs again.';
    case 'clear-cache':
      if (await clearCache(store, order.name)) return 'The cache is cleared.';
      throw rejection('This cache is empty already.');
    case 'remove-job': {
      const { queue, id, state } = order;
      if (await openQueue(store, queue).remove(id, { state })) return 'The job is removed.';
      throw rejection(
        state === 'active' ? 'A worker runs this job. Cancel it.' : `This job is not ${state} now.`,
      );
    }
    case 'delete-key': {
      // Deleting an internal key directly would corrupt the counters of its queue or cache.
      if (kindOf(order.key) === 'queue') throw rejection('This key is of a queue. Remove its job.');
      if (kindOf(order.key) === 'cache')
        throw rejection('This key is of a cache. Clear the cache.');
      if (kindOf(order.key) === 'once') throw rejection('This key is a record of once.');
      const { key, revision: ifRevision } = order;
      const { succeeded, existed, entry } = await store.delete(
        key,
        ifRevision ? { ifRevision } : {},
      );
      if (succeeded && existed) return 'The key is deleted.';
      if (entry === undefined) throw rejection('This key is gone already.');
      throw rejection(
        'This key has changed since it was listed. Try again, or delete it under "Ask the store".',
      );
    }
    case 'break-lock':
      if (await store.breakLock(order.name, { token: order.token })) return 'The lock is broken.';
      throw rejection('That holder has released the lock meanwhile.');
    default:
      return assertNever(order);
  }
}

async function retryFailed(store: BalsaStore, name: string, signal: AbortSignal): Promise<string> {
  const { changed, failure } = await changeFailedJobs({ store, name }, 'retry', signal);
  const done =
    changed === 1 ? '1 job waits again' : `${changed.toLocaleString('en')} jobs wait again`;
  if (failure) {
    const more = failure.isUnknown ? ', and perhaps some more' : '';
    const { error } = failure;
    const why = isRaftError(error, 'RAFT_STOPPED') ? 'the host has ended' : Object(error).message;
    throw new Error(`${done}${more}. Then it stopped: ${why}. Press "Retry all" for the rest.`);
  }
  if (changed > 0) return `${done}.`;
  throw rejection('No job is failed now.');
}

function rejection(why: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', why, { details: { outcome: 'rejected' } });
}
