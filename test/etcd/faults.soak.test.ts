/**
 * Tests writes, watches and locks on a real etcd while its members are killed or hang. The tests
 * don't sleep: each fault starts after a given number of calls has succeeded. After a write fails,
 * `error.settle()` finds out whether it was applied.
 */
import { once } from 'node:events';
import type { EtcdMembers } from '../../benchmarks/harness/etcd/etcd-members.ts';
import type { Store } from '../../src/api/store.ts';
import { isRaftError } from '../../src/base/errors.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { openEtcdStore } from '../../src/etcd/store.ts';
import type { HistoryEvent } from '../../src/lab/check/event.ts';
import { checkHistory } from '../../src/lab/check/history-check.ts';
import { operationsOf } from '../../src/lab/check/operation.ts';
import { HistoryRecorder } from '../../src/lab/faults/recorder.ts';
import { until } from '../api/suite/stage.ts';
import { ask, etcdOfFile, leaseNamed, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile();

/** Counts successful calls, and lets a test wait for a number of further ones. */
class Count {
  #value = 0;
  readonly #waits = new Set<{ readonly value: number; readonly resolve: () => void }>();

  add(): void {
    this.#value += 1;
    for (const wait of this.#waits) if (wait.value <= this.#value) wait.resolve();
  }

  async more(count: number): Promise<void> {
    const value = this.#value + count;
    await new Promise<void>((resolve) => this.#waits.add({ value, resolve }));
  }
}

/** Kills and restarts the leader and then a follower, waiting for 100 successes between steps. */
async function killTwo(members: EtcdMembers, good: Count): Promise<void> {
  const portOf = (address: string): number => Number(address.split(':')[1]);
  await good.more(100);
  const { port } = await members.leader();
  await members.kill(port);
  await good.more(100);
  await members.restart(port);
  await good.more(100);
  const leader = await members.leader();
  const follower = members.addresses.map(portOf).find((other) => other !== leader.port) ?? 0;
  await members.kill(follower);
  await good.more(100);
  await members.restart(follower);
  await good.more(100);
}

async function openStores(members: EtcdMembers, count: number): Promise<Store[]> {
  const open = (_: unknown, at: number): Promise<Store> => {
    return openEtcdStore(urlOf(members), { exactlyOnce: at % 2 === 0 });
  };
  return await Promise.all(Array.from({ length: count }, open));
}

for (const workload of ['register', 'cas'] as const) {
  withEtcd(
    `${workload}: the history of calls is linearizable while members are killed`,
    async (t) => {
      const members = await etcd();
      const stores = await openStores(members, 6);
      await stores[0]?.delete({ prefix: '' });
      const events: HistoryEvent[] = [];
      const good = new Count();
      const enough = new AbortController();
      const recorder = new HistoryRecorder({
        stores,
        workload,
        seed: 1,
        clock: systemClock,
        endMs: Number.POSITIVE_INFINITY,
        signal: enough.signal,
        // Longer than an election.
        timeoutMs: 3_000,
        onEvent: (event) => {
          events.push(event);
          if (event.type === 'ok') good.add();
        },
      });

      const running = recorder.run();
      await killTwo(members, good);
      enough.abort();
      await running;

      const { verdict } = await checkHistory(operationsOf(events));
      t.is(verdict, 'linearizable');
      await Promise.all(stores.map((store) => store.close()));
    },
  );
}

interface Written {
  readonly key: string;
  readonly isDone: boolean;
}

/** Writes new keys until `signal` aborts, and calls `settle()` after each failure. */
async function writeKeys(store: Store, name: string, good: Count, signal: AbortSignal) {
  const written: Written[] = [];
  for (let at = 0; !signal.aborted; at += 1) {
    const key = `${name}/${at}`;
    try {
      await store.set(key, at, { timeoutMs: 1_000 });
      written.push({ key, isDone: true });
      good.add();
    } catch (error) {
      if (!isRaftError(error)) throw error;
      written.push({ key, isDone: (await error.settle()).done });
    }
  }
  return written;
}

withEtcd(
  "while members are killed, settle() determines every write's outcome and watches miss no change",
  async (t) => {
    const members = await etcd();
    const [store, ...writers] = await openExact(members, 5);
    await store.delete({ prefix: '' });
    const { revision: since } = await store.set('start', 1);
    const watches = writers.map((writer) => writer.watch({}, { since }));
    const good = new Count();
    const enough = new AbortController();

    const writing = writers.map((writer, at) => writeKeys(writer, `w${at}`, good, enough.signal));
    const seen = watches.map((watch) => until(watch, 'end'));
    await killTwo(members, good);
    enough.abort();
    const written = (await Promise.all(writing)).flat();
    await store.set('end', 1);

    const [first = [], ...others] = await Promise.all(seen);
    for (const other of others) t.deepEqual(other, first);
    t.deepEqual(await until(store.watch({}, { since }), 'end'), first);
    const keys = first.flatMap(({ changes }) => changes.map(({ key }) => key));
    const done = written.filter(({ isDone }) => isDone).map(({ key }) => key);
    t.deepEqual(keys.slice(0, -1).sort(), done.sort());
    await Promise.all([store, ...writers].map((one) => one.close()));
  },
);

async function openExact(members: EtcdMembers, count: number): Promise<[Store, ...Store[]]> {
  const open = (): Promise<Store> => openEtcdStore(urlOf(members), { exactlyOnce: true });
  return [await open(), ...(await Promise.all(Array.from({ length: count - 1 }, open)))];
}

withEtcd('a lock has one holder at a time while members are killed', async (t) => {
  const members = await etcd();
  const stores = await openStores(members, 4);
  const good = new Count();
  const enough = new AbortController();
  const tokens: number[] = [];
  let holders = 0;
  let holdersMax = 0;
  const work = async (store: Store): Promise<void> => {
    while (!enough.signal.aborted) {
      try {
        await using lock = await store.lock('door', { ttlMs: 5_000, timeoutMs: 30_000 });
        tokens.push(lock.token);
        holders += 1;
        holdersMax = Math.max(holdersMax, holders);
        // The lock can be lost while no member is reachable, and another client may then hold it.
        const left = new Promise<void>((resolve) => {
          lock.signal.addEventListener('abort', () => resolve());
        }).then(() => {
          holders -= 1;
        });
        await store.get('door');
        await lock.release();
        await left;
        good.add();
      } catch (error) {
        if (!isRaftError(error)) throw error;
      }
    }
  };

  const working = stores.map(work);
  await killTwo(members, good);
  enough.abort();
  await Promise.all(working);

  t.is(holdersMax, 1);
  t.deepEqual(
    tokens,
    [...new Set(tokens)].sort((a, b) => a - b),
  );
  await Promise.all(stores.map((store) => store.close()));
});

withEtcd('a watch and a pending lock() continue when the member that they use hangs', async (t) => {
  const members = await etcd();
  const { port } = await members.leader();
  const at = members.addresses.indexOf(`127.0.0.1:${port}`);
  const processId = members.processIds[at] ?? Number.NaN;
  const patient = { requestTimeoutMs: 60_000, exactlyOnce: true };
  await using store = await openEtcdStore(urlOf(members), patient);
  const addresses = members.addresses.toSpliced(at, 1);
  await using other = await openEtcdStore(urlOf({ addresses }), patient);
  const held = await other.lock('gate');
  const watch = store.watch({ prefix: 'gate' });
  const waiting = store.lock('gate');
  await other.set('gate open', false);
  await until(watch, 'gate open');

  process.kill(processId, 'SIGSTOP');
  t.teardown(() => void process.kill(processId, 'SIGCONT'));
  await other.set('gate open', true);
  await held.release();

  t.like((await until(watch, 'gate open')).at(-1), { changes: [{ value: true }] });
  t.true((await waiting).token > held.token);
});

withEtcd('a lease that has survived a leader change detects its revocation promptly', async (t) => {
  const members = await etcd();
  await using store = await openEtcdStore(urlOf(members), { retry: true });
  // Its first renewal would be due in 20 minutes.
  const lease = await store.lease({ ttlMs: 3_600_000 });
  const lost = once(lease.signal, 'abort');
  const { port } = await members.leader();
  await members.kill(port);
  await store.set('term', 'new');
  await members.restart(port);

  // Revoke the lease, as a leader can when it resumes after a hang.
  await ask(members, 'lease/revoke', leaseNamed(lease.id));

  await lost;
  t.is(lease.signal.reason.code, 'RAFT_LEASE_ENDED');
});
