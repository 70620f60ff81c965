/**
 * A simulator workload that starts watches, scans, lock waits and lease requests, and aborts them
 * after a short random time, like a server whose clients hang up. Its purpose is to provoke leaks:
 * afterwards, `leftovers.ts` checks that neither clients nor nodes retain any state for these
 * calls.
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { longTimeout, type Program } from './program.ts';

type Poll = (store: Client, name: string, signal: AbortSignal) => Promise<unknown>;

const ttlMs = 500;

const kinds: readonly Poll[] = [
  (store, name, signal) => store.watch(name, { signal }).next(),
  (store, name, signal) => {
    const watch = store.watch({ prefix: name });
    signal.addEventListener('abort', () => void watch.return?.());
    return watch.next();
  },
  async (store, _name, signal) => {
    for await (const _entry of store.entries({}, { signal })) break;
  },
  async (store, _name, signal) => {
    const lock = await store.lock('poll', { signal, ttlMs });
    await lock.release();
  },
  async (store, _name, signal) => {
    const lease = await store.lease({ signal, ttlMs });
    await lease.close();
  },
];

export async function polls(program: Program): Promise<void> {
  const { prng, plan } = program;
  const chosen = prng.shuffle(kinds).slice(0, prng.int(1, kinds.length));
  const hangUp = new Error('The simulated client cancelled its request.');
  let count = 0;
  const poll = async (store: Client, thread: SimClient): Promise<void> => {
    count += 1;
    const controller = new AbortController();
    const afterMs = prng.next() * prng.pick([1, 10, 100]);
    using _timer = thread.clock.setTimer(afterMs, () => controller.abort(hangUp));
    try {
      await prng.pick(chosen)(store, `job/${count}`, controller.signal);
    } catch (error) {
      if (error !== hangUp && !isRaftError(error)) throw error;
    }
  };

  await program.repeat(plan.pauseMs, async (store, thread) => {
    await program.attempt('set', store.set('poll', count));
    await Promise.all(Array.from({ length: prng.int(1, plan.count) }, () => poll(store, thread)));
  });
  await program.healed;
  const { store } = program.anyThread();
  await program.mustSucceed('a cluster at rest serves reads', 'count', () =>
    store.count({}, longTimeout),
  );
  program.world.countCoverage('polls ended');
}
