/**
 * A simulator workload that checks the store's atomic `move` operation, used as a work queue. One
 * loop adds keys under `todo/`, while two workers repeatedly move the first few to their own
 * prefixes under `doing/`. No key may be moved twice, duplicated or lost.
 */
import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import { listOf, longTimeout, type Program } from './program.ts';

const once = 'a key is moved once';

export async function moves(program: Program): Promise<void> {
  const { prng, plan } = program;
  const acknowledged = new Set<unknown>();
  /** For each moved value, the key that the move reported. */
  const taken = new Map<unknown, string>();
  let added = 0;
  const add = async (store: Client): Promise<void> => {
    // The random digit makes some new keys sort before keys that have already been moved.
    const entries = [1, 2, 3].map(() => [`todo/${prng.int(0, 9)}/${++added}`, added] as const);
    const result = await program.attempt(`add up to ${added}`, store.setMany(entries));
    if (!isRaftError(result)) for (const [, value] of entries) acknowledged.add(value);
  };
  const takeFor = (worker: string) => async (store: Client) => {
    const head = { prefix: 'todo/', limit: prng.int(1, plan.count) };
    const write = store.atomic().move(head, `doing/${worker}/`);
    const result = await program.attempt(`move to ${worker}`, write.commit());
    for (const { key, value } of isRaftError(result) ? [] : result.moved) {
      if (taken.has(value))
        program.report(once, `One key was moved twice, to ${taken.get(value)} and to ${key}.`);
      taken.set(value, key);
    }
  };

  await Promise.all(
    [add, takeFor('a'), takeFor('b')].map((one) => program.repeat(plan.pauseMs, one)),
  );

  await program.healed;
  const { store } = program.anyThread();
  const { revision } = await program.mustSucceed(
    'a cluster at rest serves reads',
    'revision',
    () => {
      return store.atomic().commit(longTimeout);
    },
  );
  const found = new Set<unknown>();
  for (const prefix of ['doing/', 'todo/']) {
    const entries = await program.mustSucceed('a cluster at rest serves reads', prefix, () => {
      return listOf(store.entries({ prefix, revision }, longTimeout));
    });
    for (const { key, value } of entries) {
      if (found.has(value))
        program.report(once, `The value of ${key} also exists under another key.`);
      if ((taken.get(value) ?? key) !== key)
        program.report(once, `A key was moved to ${taken.get(value)}, but was found at ${key}.`);
      found.add(value);
    }
  }
  for (const value of [...acknowledged, ...taken.keys()]) {
    if (!found.has(value))
      program.report(once, `The key with the value ${value} was written, but no longer exists.`);
  }
}
