/**
 * A simulator workload that checks that idempotent writes (the `once` option) are applied exactly
 * once. Each "payment" increments its own counter, and is retried much later: from other threads,
 * after process restarts, and after wall-clock jumps. No counter may ever exceed 1, and an
 * acknowledged payment must not be lost.
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import { listOf, longTimeout, type Program } from './program.ts';

const once = 'a named write happens once';

/** The lifetime of an idempotency key, which is longer than all wall-clock jumps together. */
const ttlMs = 100 * 365 * 86_400_000;

export async function payments(program: Program): Promise<void> {
  const { prng, plan } = program;
  const acknowledged = new Set<string>();
  const pay = async (store: Client, number: number): Promise<void> => {
    const key = `paid/${number}`;
    const name = `payment ${number}`;
    const guard = plan.hasKeys ? { key: name, ttlMs } : { session: name, serial: 1 };
    const call = store.increment(key, 1, { once: guard });
    const sum = await program.attempt(`increment ${key}`, call);
    if (isRaftError(sum)) return;
    if (acknowledged.has(key)) program.world.countCoverage('named write repeated');
    acknowledged.add(key);
    if (sum !== 1)
      program.report(once, `An idempotent increment of ${key} returned ${sum} instead of 1.`);
  };
  const payAny = (store: Client): Promise<void> => pay(store, prng.int(1, plan.count));

  await Promise.all([program.repeat(plan.pauseMs, payAny), program.repeat(plan.pauseMs, payAny)]);

  await program.healed;
  const { store } = program.anyThread();
  for (let number = 1; number <= plan.count; number += 1) await pay(store, number);
  const entries = await program.mustSucceed('a cluster at rest serves reads', 'entries', () => {
    return listOf(store.entries({ prefix: 'paid/' }, longTimeout));
  });
  for (const { key, value } of entries) {
    acknowledged.delete(key);
    if (value !== 1)
      program.report(
        once,
        `The counter ${key} is ${value} instead of 1 after an idempotent increment.`,
      );
  }
  for (const key of acknowledged)
    program.report(once, `A write of ${key} was acknowledged, but the key does not exist.`);
}
