/** The orders of the page that change the data of a store. Each rejects if it has changed nothing. */
import type { BalsaStore } from '../../../api/balsa-store.js';
import { assertNever, RaftError } from '../../../errors.js';
import { openQueue } from '../../../queue/index.js';
import type { StoreOrder } from '../../recording/live.js';
import { kindOf } from './keys.js';

/** Resolves to what to tell the person. */
export async function changeStore(store: BalsaStore, order: StoreOrder): Promise<string> {
  switch (order.order) {
    case 'retry-job':
      if (await openQueue(store, order.queue).retry(order.id)) return 'The job waits again.';
      throw refused('This job is no longer failed or delayed.');
    case 'remove-job': {
      const { queue, id, state } = order;
      if (await openQueue(store, queue).remove(id, { state })) return 'The job is removed.';
      throw refused(
        state === 'active' ? 'A worker runs this job.' : `This job is not ${state} now.`,
      );
    }
    case 'delete-key': {
      // The counts of a queue would be wrong from then on.
      if (kindOf(order.key) === 'queue') throw refused('This key is of a queue. Remove its job.');
      if (kindOf(order.key) === 'once') throw refused('This key is a record of once.');
      const { key, revision: ifRevision } = order;
      const { succeeded, existed, entry } = await store.delete(
        key,
        ifRevision ? { ifRevision } : {},
      );
      if (succeeded && existed) return 'The key is deleted.';
      if (entry === undefined) throw refused('This key is gone already.');
      throw refused(
        'This key has changed since it was listed. Try again, or delete it under "Ask the store".',
      );
    }
    case 'break-lock':
      if (await store.breakLock(order.name, { token: order.token })) return 'The lock is broken.';
      throw refused('That holder has released the lock meanwhile.');
    default:
      return assertNever(order);
  }
}

function refused(why: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', why, { details: { outcome: 'rejected' } });
}
