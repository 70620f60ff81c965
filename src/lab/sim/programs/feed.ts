/** Bursts of writes with large values, and watches that must be told of every one. */

import { isRaftError } from '../../../base/errors.js';
import type { Client } from '../../../client/client.js';
import { markOf, type Program, patient } from './program.js';
import { type Acknowledged, Watcher } from './watcher.js';

const keysMax = 8;

export async function feed(program: Program): Promise<void> {
  const { prng, plan } = program;
  const writes: Acknowledged[] = [];
  const watchers = [
    new Watcher(program, { prefix: 'feed/' }),
    new Watcher(program, { prefix: 'feed/', pauseMs: prng.pick([1, 20]) }),
    new Watcher(program, { prefix: 'feed/1' }),
    // Nothing changes here before the end.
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
  const { revision } = await program.demand('a cluster at rest serves writes', key, () => {
    return store.set(key, 0, patient);
  });
  writes.push({ key, mark: 0, revision });
  await Promise.all(watchers.map((watcher) => watcher.finish(writes)));
}
