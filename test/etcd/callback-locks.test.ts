/**
 * Tests `withLock` on the simulated etcd, with callbacks that never finish and with writes that
 * reach etcd's limit on comparisons. Each write inside the callback uses one of those
 * comparisons to check that the lock is still held.
 */
import test from 'ava';
import { DrivenEtcd } from './simulated/driven.ts';

test.serial(
  'a withLock() callback that never finishes does not affect the timers of a later simulation',
  async (t) => {
    const timersOfLock = async (): Promise<number[]> => {
      const etcd = new DrivenEtcd();
      const client = etcd.client();
      const delaysMs = [];
      const setTimer = (delayMs, ...rest) => {
        delaysMs.push(delayMs);
        return etcd.clock.setTimer(delayMs, ...rest);
      };
      const limitClock = { nowMs: () => etcd.clock.nowMs(), setTimer };
      Object.assign(client.environment, { limitClock });
      const store = client.store();
      await etcd.until(
        new Promise((held) => void store.withLock('l', () => new Promise(() => held(undefined)))),
      );
      return delaysMs;
    };

    t.deepEqual(await timersOfLock(), await timersOfLock());
  },
);

test.serial(
  'inside withLock(), a write that needs all 127 comparisons itself is rejected, unless lock: [] turns off the lock check',
  async (t) => {
    const etcd = new DrivenEtcd();
    const store = etcd.client().store();
    const entries = Array.from({ length: 127 }, (_, at): [string, number] => [`k${at}`, at]);
    const keep = (some, options) => store.setMany(some, { keepTtl: true, ...options });
    const add = (some, options) =>
      some.reduce((write, [key]) => write.increment(key), store.atomic()).commit(options);
    const locked = (write) => etcd.until(store.withLock('m', async () => await write()));
    await etcd.until(store.setMany(entries));

    for (const write of [keep, add]) {
      const error = await t.throwsAsync(locked(() => write(entries, {})));

      t.like(error, { code: 'RAFT_INVALID_OPTION' });
      t.regex(error.message, /Each lock, .* uses one check/);
      t.true((await locked(() => write(entries.slice(1), {}))).succeeded);
      t.true((await locked(() => write(entries, { lock: [] }))).succeeded);
    }
  },
);
