/**
 * Tests host failover in a shared store: what client processes see when the host exits, is killed,
 * frozen or busy. The gateway is the part of the host that serves their sockets.
 *
 * Each process also listens on a liveness socket, by which the host can tell whether it is still
 * alive.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../../src/base/time/clock.ts';
import { Assembly } from '../../../src/cluster/assembly.ts';
import { resolveOptions } from '../../../src/cluster/options.ts';
import { all, inShort, until as upTo } from '../../api/suite/stage.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { machineOf, type Puppet } from './puppet.ts';

const hourMs = 3_600_000;

const ends: Record<string, (host: Puppet) => Promise<unknown>> = {
  'is killed': (host) => host.kill(),
  closes: (host) => host.run((store) => store.close()),
  exits: async (host) => void host.run(() => process.exit()),
};

for (const [how, end] of Object.entries(ends)) {
  const register = how === 'is killed' ? test.serial : soak;
  register(
    `when the host ${how}, each write is applied once, and watches and locks survive`,
    async (t) => {
      const machine = machineOf(t);
      const host = await machine.fork();
      const [one, other] = [await machine.open(), await machine.open()];
      await host.run((store, _, ttlMs) => store.lock('host', { ttlMs }).then(() => {}), hourMs);
      const held = await one.lock('held', { ttlMs: 1 });
      const lease = await other.lease({ ttlMs: 1 });
      await other.set('leased', 1, { leaseId: lease.id });
      const waiting = [other.lock('held'), other.lock('host')];
      const changes = other.watch({ prefix: 'n' });
      const count = async (store: typeof one): Promise<void> => {
        for (let left = 50; left > 0; left -= 1) {
          if ((await store.increment('n')) === 100) void end(host);
        }
      };

      await Promise.all([one, other, one, other, one, other].map(count));
      await waiting[1];
      await one.set('n/end', 0);

      const expected = Array.from({ length: 300 }, (_, at) => `n=${at + 1}`);
      t.deepEqual((await upTo(changes, 'n/end')).map(inShort), [...expected, 'n/end=0']);
      await until(() => one.isHost || other.isHost);
      t.not(one.isHost, other.isHost);
      t.is(await one.get('leased'), 1);
      t.like((await one.locks())[0], { name: 'held', token: held.token, waiters: 1 });
      await held.release();
      t.true((await waiting[0]).token > held.token);
    },
  );
}

soak(
  'the locks of a dead process are released immediately, even if its child is still alive',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const host = await machine.open();
    const guest = await machine.fork();
    const pid = await guest.run(async (store, _, ttlMs) => {
      await store.lock('a', { ttlMs });
      return process.getBuiltinModule('node:child_process').spawn('sleep', ['600']).pid;
    }, hourMs);
    t.teardown(() => process.kill(pid));

    await guest.kill();

    t.is((await host.lock('a', { timeoutMs: 60_000 })).name, 'a');
    const names = () => readdirSync(join(machine.dataDir, '.sockets'));
    await until(() => names().filter((name) => name.startsWith('@')).length === 1);
  },
);

soak(
  'after all processes have died, the first read of the reopened store finds none of their leased keys',
  async (t) => {
    // A leader waits two election timeouts for the gateway, and a test must not depend on that.
    const machine = machineOf(t, { electionTimeout: { minMs: 5_000 } });
    const host = await machine.fork();
    await host.run(async (store, _, ttlMs) => {
      await store.set('a', 1, { leaseId: (await store.lease({ ttlMs })).id });
    }, hourMs);
    await host.kill();

    const store = await machine.open({ shared: false });

    t.is(await store.get('a'), undefined);
  },
);

soak('a frozen process keeps its lock and its watch across a host failover', async (t) => {
  const machine = machineOf(t, { size: 1, historyBytes: 0 });
  const host = await machine.fork();
  const [frozen, store] = [await machine.fork(), await machine.open()];
  const token = await frozen.run(async (store, kept) => {
    kept.changes = store.watch('n');
    await store.set('n', 0);
    await kept.changes.next();
    kept.lock = await store.lock('a', { ttlMs: 1 });
    return kept.lock.token;
  });
  frozen.child.kill('SIGSTOP');

  await host.kill();
  for (let left = 200; left > 0; left -= 1) await store.increment('n');

  t.deepEqual(await store.locks(), [{ name: 'a', token, waiters: 0 }]);
  frozen.child.kill('SIGCONT');
  const seen = await frozen.run(async (_, { changes }) => {
    const values = [];
    while (values.length < 200) values.push((await changes.next()).value.changes[0].value);
    return values;
  });
  t.deepEqual(
    seen,
    Array.from({ length: 200 }, (_, at) => at + 1),
  );
  t.false(await frozen.run((_, { lock }) => lock.signal.aborted));
});

soak(
  'a process whose liveness socket was removed loses its lock after its ttlMs, and is notified',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const host = await machine.fork();
    const [frozen, store] = [await machine.fork(), await machine.open()];
    await frozen.run(async (store, kept) => {
      kept.held = [await store.lock('a', { ttlMs: 50 }), await store.lease({ ttlMs: 50 })];
    });
    frozen.child.kill('SIGSTOP');
    rmSync(join(machine.dataDir, '.sockets'), { recursive: true });

    await host.kill();

    await store.lock('a', { timeoutMs: 60_000 });
    frozen.child.kill('SIGCONT');
    await until(() => frozen.run((_, { held }) => held.every(({ signal }) => signal.aborted)));
    t.is(await frozen.run((store) => store.increment('n')), 1);
  },
);

soak(
  'a frozen host is not replaced, and a write to it times out with an unknown outcome, which error.settle() later determines',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const host = await machine.fork();
    const guest = await machine.open();
    await guest.set('n', 0);
    host.child.kill('SIGSTOP');
    // The signal takes a moment.
    await until(() =>
      guest.get('n', { timeoutMs: 200 }).then(
        () => false,
        () => true,
      ),
    );

    const error = await t.throwsAsync(guest.increment('n', 1, { timeoutMs: 200 }));
    await t.throwsAsync(machine.open({ requestTimeoutMs: 100 }), { code: 'RAFT_TIMEOUT' });

    t.like(error, { code: 'RAFT_TIMEOUT', details: { outcome: 'unknown' } });
    t.false(guest.isHost);
    host.child.kill('SIGCONT');
    t.is((await error.settle()).done, (await guest.get('n')) === 1);
    t.true(await host.run((store) => store.isHost));
  },
);

soak(
  'a host whose main thread is blocked still serves client processes and accepts new ones',
  async (t) => {
    const machine = machineOf(t);
    const host = await machine.fork();
    await host.run(() => {
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
    });

    const [one, other] = [await machine.open(), await machine.open()];
    const changes = other.watch('a');
    const lock = await one.lock('a');
    const waiting = other.lock('a');
    await one.transaction(async (tx) => tx.set('a', ((await tx.get('a')) ?? 0) + 1));
    await lock.release();

    await (await waiting).release();
    t.is(inShort((await changes.next()).value), 'a=1');
    t.deepEqual(await all(other.keys({})), ['a']);
  },
);

soak(
  "a read succeeds if its response arrived in time, even though the client's thread was busy past the timeout",
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    await machine.open();
    const guest = await machine.fork();

    const value = await guest.run(async (store) => {
      await store.set('a', 1);
      const reading = store.get('a', { timeoutMs: 100 });
      await new Promise((resolve) => process.nextTick(resolve));
      for (const endMs = Date.now() + 3_000; Date.now() < endMs;);
      return await reading;
    });

    t.is(value, 1);
  },
);

soak(
  'a watch starts at the time of its call, even though the host receives it later',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    const first = await machine.fork();
    const guest = await machine.open();
    await first.run((store) => store.set('a', 'before'));
    const changes = guest.watch('a');
    await first.run((store) => store.set('a', 'after'));
    t.is(inShort((await changes.next()).value), 'a=after');

    // The client has not seen this write when the host dies.
    await changes.return?.();
    const { revision } = await first.run((store) => store.set('b', 'before'));
    // The next host knows the time of that write only to within a tick (`RevisionFinder`).
    const surelyLaterMs = systemClock.nowMs() + resolveOptions({}).tickMs;
    await until(() => systemClock.nowMs() > surelyLaterMs);
    await first.kill();
    const later = guest.watch('b');
    await guest.set('b', 'after');

    t.like((await later.next()).value, { revision: revision + 1 });
  },
);

soak('a crashed gateway is restarted, and its clients lose no write or watch event', async (t) => {
  const machine = machineOf(t);
  const options = resolveOptions({ dataDir: machine.dataDir, requestTimeoutMs: 60_000 });
  const assembly = new Assembly(options, () => undefined, 'shared');
  await assembly.start();
  const [guest, dying] = [await machine.open(), await machine.fork()];
  await dying.run((store, _, ttlMs) => store.lock('a', { ttlMs }).then(() => {}), hourMs);
  const changes = guest.watch('n');
  const counting = Promise.all(Array.from({ length: 1_000 }, () => guest.increment('n')));

  await assembly.supervisor.crash(`the gateway of run ${assembly.options.newClusterId}`);
  await counting;
  await dying.kill();

  await guest.lock('a', { timeoutMs: 60_000 });
  for (let count = 1; count <= 1_000; count += 1) {
    t.is(inShort((await changes.next()).value), `n=${count}`);
  }
  await guest.close();
  await assembly.close();
});
