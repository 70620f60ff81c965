/** Tests what a transaction learns from the one whose key lock it has waited for. */
import test from 'ava';
import { KeyLocker, KeyLocks, observationOf } from '../../src/api/transactions/key-locks.ts';
import { systemClock } from '../../src/base/time/clock.ts';

const seenAt = (revision) => observationOf(Uint8Array.of(revision), revision, revision);

test('a waiter inherits the newest state of its key, and the writes to other keys', async (t) => {
  const locks = new KeyLocks(systemClock);
  const [holder, waiter] = [new KeyLocker(locks), new KeyLocker(locks)];
  await holder.take('a');
  holder.publish('a', seenAt(5));
  const taking = waiter.take('a');

  holder.publish('a', seenAt(3));
  holder.publish('b', seenAt(6));
  holder.end();

  t.deepEqual([await taking, await waiter.take('b')], [seenAt(5), seenAt(6)]);
  t.is(locks.waiters, 0);
});

test('a transaction that ends while it waits stops counting as a waiter once', async (t) => {
  const locks = new KeyLocks(systemClock);
  const [holder, waiter] = [new KeyLocker(locks), new KeyLocker(locks)];
  await holder.take('a');
  const taking = waiter.take('a');
  t.is(locks.waiters, 1);

  waiter.end();
  await taking;
  holder.share('a');

  t.is(locks.waiters, 0);
});
