/**
 * Executes the dashboard's commands (`StoreOrder`s) that change data: retrying, cancelling or
 * removing jobs, pausing or resuming a queue, clearing a cache, editing or deleting a key and
 * breaking a lock.
 *
 * The page may be out of date, so some commands carry the job state, revision or lock token that
 * the user saw. If a command no longer applies, it changes nothing and rejects with a message for
 * the user.
 */
import type { Store } from '../../../api/store.ts';
import { assertNever, isRaftError, RaftError } from '../../../base/errors.ts';
import { describe } from '../../../base/options/options.ts';
import { clearCache } from '../../../features/cache/overview.ts';
import { changeFailedJobs } from '../../../features/queue/bulk.ts';
import { openQueue } from '../../../features/queue/index.ts';
import type { StoreOrder } from '../../recording/live.ts';
import { deleteKey, saveKey } from './key-changes.ts';

/** Executes one command and resolves to a confirmation message for the user. */
export async function changeStore(
  store: Store,
  order: StoreOrder,
  signal: AbortSignal,
): Promise<string> {
  switch (order.order) {
    case 'retry-job':
      if (await openQueue(store, order.queue).retry(order.id)) return 'The job was queued to run.';
      throw rejection(
        `Cannot retry job ${describe(order.id)}, because its state has changed since it was ` +
          'listed. Only failed or delayed jobs can be retried.',
      );
    case 'retry-failed':
      return await retryFailed(store, order.queue, signal);
    case 'cancel-job':
      if (await openQueue(store, order.queue).cancel(order.id)) return 'The job was cancelled.';
      throw rejection(
        `Cannot cancel job ${describe(order.id)}, because it has already finished or been removed.`,
      );
    case 'pause-queue':
      await openQueue(store, order.queue).pause();
      return 'The queue was paused. Active jobs keep running.';
    case 'resume-queue':
      await openQueue(store, order.queue).resume();
      return 'The queue was resumed.';
    case 'clear-cache':
      if (await clearCache(store, order.name)) return 'The cache was cleared.';
      throw rejection(
        `The cache ${describe(order.name)} is already empty, so there is nothing to clear.`,
      );
    case 'remove-job': {
      const { queue, id, state } = order;
      if (await openQueue(store, queue).remove(id, { state })) return 'The job was removed.';
      throw rejection(
        state === 'active'
          ? `Cannot remove job ${describe(id)}, because it is active. Cancel it instead.`
          : `Cannot remove job ${describe(id)}, because it has left the '${state}' state ` +
              'since it was listed. Check its current state and try again.',
      );
    }
    case 'edit-key':
      return await saveKey(store, order);
    case 'delete-key':
      return await deleteKey(store, order);
    case 'break-lock':
      if (await store.breakLock(order.name, { token: order.token })) return 'The lock was broken.';
      throw rejection(
        `The lock ${describe(order.name)} was not broken, because the holder shown on the page ` +
          'has already released it.',
      );
    default:
      return assertNever(order);
  }
}

async function retryFailed(store: Store, name: string, signal: AbortSignal): Promise<string> {
  const { changed, failure } = await changeFailedJobs({ store, name }, 'retry', signal);
  const done = `Retried ${changed.toLocaleString('en')} ${changed === 1 ? 'job' : 'jobs'}`;
  if (failure) {
    const more = failure.isUnknown ? ' (possibly more)' : '';
    const { error } = failure;
    const why = isRaftError(error, 'RAFT_STOPPED')
      ? 'The process that hosts the store exited.'
      : Object(error).message;
    throw new Error(
      `${done}${more} before an error occurred: ${why} Click "Retry all" again to retry the rest.`,
    );
  }
  if (changed > 0) return `${done}.`;
  throw rejection('There are no failed jobs to retry.');
}

function rejection(why: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', why, { details: { outcome: 'rejected' } });
}
