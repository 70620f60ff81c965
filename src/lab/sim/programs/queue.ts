/**
 * A simulator workload that checks that locks are fair. It holds a lock, lets waiters join the
 * lock's wait queue one at a time, and releases it. The waiters must then acquire the lock in the
 * order in which they joined. After the faults have ended, it also checks that locks can be listed
 * and broken.
 *
 * This workload is unrelated to the job queue.
 */

import type { Lock } from '../../../api/store.ts';
import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { longTimeout, type Program } from './program.ts';

/** `ttlMs` is how long a lock may outlive its process. */
const lockOptions = { ...longTimeout, ttlMs: 500 } as const;
/** How many times the list of locks is polled for a new waiter to appear. */
const pollsMax = 5;
const listed = 'locks can be listed and broken';

export async function queue(program: Program): Promise<void> {
  let rounds = 0;

  await program.repeat(program.plan.pauseMs, (_store, thread) => {
    rounds += 1;
    return checkWaitOrder(program, thread, `line ${rounds}`);
  });

  await program.healed;
  await breakWhenHealed(program, program.anyThread().store);
}

/** Runs one round: builds up a wait queue for the lock `name`, and checks the order of service. */
async function checkWaitOrder(program: Program, thread: SimClient, name: string): Promise<void> {
  const first = await program.attempt(`lock ${name}`, thread.store.lock(name, lockOptions));
  if (isRaftError(first)) return;
  const served: number[] = [];
  const waits: Promise<void>[] = [];
  const wait = async (position: number): Promise<void> => {
    const { store } = program.anyThread();
    const lock = await program.attempt(
      `wait ${position} for ${name}`,
      store.lock(name, lockOptions),
    );
    if (isRaftError(lock)) return;
    served.push(position);
    await program.attempt(`release ${position} of ${name}`, lock.release());
  };
  // Start each waiter only after the previous one is visible in the wait queue, so their order is
  // known.
  do waits.push(wait(waits.length));
  while (
    waits.length < program.plan.count &&
    (await hasWaiters(program, thread, first, waits.length))
  );
  await program.attempt(`release ${name}`, first.release());
  await Promise.all(waits);
  if (served.length > 2) program.world.countCoverage('line served');
  if (served.every((position, at) => position > (served[at - 1] ?? -1))) return;
  program.report(
    'locks are fair',
    `The lock '${name}' was not granted in order of arrival. Its waiters got it in the order ${served}.`,
  );
}

async function hasWaiters(
  program: Program,
  thread: SimClient,
  { name, token }: Lock,
  count: number,
): Promise<boolean> {
  for (let polls = 0; polls < pollsMax && !program.isOver; polls += 1) {
    await program.sleep(thread, 2 ** polls);
    const locks = await program.attempt('locks', thread.store.locks());
    if (isRaftError(locks)) return false;
    const info = locks.find((one) => one.name === name);
    if (info?.token !== token) return false;
    if (info.waiters > count)
      program.report(
        listed,
        `locks() reported ${info.waiters} waiters for a lock that has at most ${count}.`,
      );
    if (info.waiters === count) return true;
  }
  return false;
}

async function breakWhenHealed(program: Program, store: Client): Promise<void> {
  const name = 'last line';
  const other = program.anyThread().store;
  const lock = await program.mustSucceed(listed, 'lock', () => store.lock(name, lockOptions));
  const tokenOf = async (): Promise<number | undefined> => {
    const locks = await program.mustSucceed(listed, 'locks', () => other.locks(longTimeout));
    return locks.find((info) => info.name === name)?.token;
  };
  const breakWith = (token: number): Promise<boolean> =>
    program.mustSucceed(listed, 'breakLock', () =>
      other.breakLock(name, { ...longTimeout, token }),
    );

  if (await breakWith(lock.token + 1))
    program.report(listed, 'breakLock() broke a lock although it was given the wrong token.');
  if ((await tokenOf()) !== lock.token)
    program.report(listed, 'locks() did not list a lock that is held.');
  await breakWith(lock.token);
  if ((await tokenOf()) !== undefined)
    program.report(listed, 'locks() still listed a lock after breakLock() broke it.');
  if (await program.until(() => lock.signal.aborted)) return;
  program.report(listed, 'The holder of a lock was not notified after breakLock() broke it.');
}
