/**
 * A simulator workload that checks that watches miss no changes. It makes bursts of writes,
 * possibly with large values, while four watches read them: a fast one, a slow one, one on a single
 * key, and one that stays idle until the end. After the faults have ended, each watch must have
 * delivered every acknowledged write in its range.
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import { longTimeout, markOf, type Program } from './program.ts';
import { type Acknowledged, Watcher } from './watcher.ts';

const keysMax = 8;

export async function feed(program: Program): Promise<void> {
  const { prng, plan } = program;
  const writes: Acknowledged[] = [];
  const watchers = [
    new Watcher(program, { prefix: 'feed/' }),
    new Watcher(program, { prefix: 'feed/', pauseMs: prng.pick([1, 20]) }),
    new Watcher(program, { prefix: 'feed/1' }),
    // This prefix gets its only write at the very end.
    new Watcher(program, { prefix: 'feed/quiet' }),
  ];
  const write = async (store: Client): Promise<void> => {
    const key = `feed/${prng.int(1, keysMax)}`;
    const value = program.value();
    const result = await program.attempt(`set ${key}`, store.set(key, value));
    if (!isRaftError(result)) writes.push({ key, mark: markOf(value), revision: result.revision });
  };

  await program.repeat(plan.pauseMs, (store) => {
    return Promise.all(Array.from({ length: prng.int(1, plan.count) }, () => write(store)));
  });

  await program.healed;
  const { store } = program.anyThread();
  const key = 'feed/quiet';
  const { revision } = await program.mustSucceed('a cluster at rest serves writes', key, () => {
    return store.set(key, 0, longTimeout);
  });
  writes.push({ key, mark: 0, revision });
  await Promise.all(watchers.map((watcher) => watcher.finish(writes)));
}
