/**
 * Tests that the client processes of a shared store keep working through membership changes. The
 * gateway is the part of the host that serves their sockets.
 */
import { existsSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { MemberList } from '../../../src/cli/commands/member/list.ts';
import { startParts } from '../../../src/cluster/opening.ts';
import { resolveOptions } from '../../../src/cluster/options.ts';
import type { SharedStore } from '../../../src/open-store.ts';
import { inShort, until as upTo } from '../../api/suite/stage.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { soak, times } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { machineOf } from './puppet.ts';

const hourMs = 3_600_000;

/** Resolves to the JSON of a command that succeeds. */
async function member<T = MemberList>(dataDir: string, ...words: string[]): Promise<T> {
  const flags = ['--data-dir', dataDir, '--json', '--timeout-ms', '120000'];
  const { exitCode, stdout, stderr } = await balsaHere(['member', ...words, ...flags]);
  if (exitCode !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}

/** Increments a counter and reads it back until `work` settles. Resolves to the last count. */
async function countDuring(
  t: ExecutionContext,
  store: SharedStore,
  work: Promise<unknown>,
): Promise<number> {
  let isOver = false;
  const ending = work.finally(() => {
    isOver = true;
  });
  ending.catch(() => undefined);
  let count = 0;
  do {
    count += 1;
    const seen = [await store.increment('n'), await store.get('n')];
    if (seen.some((value) => value !== count)) t.deepEqual(seen, [count, count]);
  } while (!isOver);
  await ending;
  return count;
}

function countsUpTo(last: number): string[] {
  return [...Array.from({ length: last }, (_, at) => `n=${at + 1}`), 'n/end=0'];
}

soak(
  "a client's writes, watches and locks survive the replacement of every node, and then a host failover",
  async (t) => {
    const size = times(1, 3);
    const machine = machineOf(t, { size });
    const host = await machine.fork();
    const guest = await machine.open();
    await host.run(async (store, kept, ttlMs) => {
      kept.changes = store.watch('n/end');
      await store.lock('host', { ttlMs });
    }, hourMs);
    const held = await guest.lock('held', { ttlMs: 1 });
    const waiting = guest.lock('host');
    const changes = guest.watch({ prefix: 'n' });
    const replaceAll = async (): Promise<void> => {
      for (let at = 1; at <= size; at += 1) await member(machine.dataDir, 'replace', `n${at}`);
    };

    const count = await countDuring(t, guest, replaceAll());
    await guest.set('n/end', 0);

    const last = `n${2 * size}`;
    t.deepEqual((await upTo(changes, 'n/end')).map(inShort), countsUpTo(count));
    t.is(
      await host.run(async (_, kept) => (await kept.changes.next()).value.changes[0].key),
      'n/end',
    );
    t.is(await host.run((store, _, node) => store.get('n', { node }), last), count);
    t.is(await guest.get('n', { node: last }), count);
    await t.throwsAsync(guest.get('n', { node: 'n1' }), { code: 'RAFT_UNKNOWN_NODE' });

    await host.kill();
    await waiting;

    t.true(guest.isHost);
    t.is(await guest.get('n', { node: last }), count);
    t.like((await guest.locks())[0], { name: 'held', token: held.token });
  },
);

soak(
  'after a membership change, a process can join with the original nodes option or without one',
  async (t) => {
    const machine = machineOf(t);
    const host = await machine.open({ nodes: ['a', 'b'] });
    await host.set('key', 1);
    await member(machine.dataDir, 'replace', 'a', '--name', 'n1');
    await member(machine.dataDir, 'add', 'c');

    const [bootstrapping, plain] = [
      await machine.open({ nodes: ['a', 'b'] }),
      await machine.open(),
    ];

    t.deepEqual([bootstrapping.isHost, plain.isHost], [false, false]);
    t.deepEqual([await bootstrapping.get('key'), await plain.get('key', { node: 'c' })], [1, 1]);
    await host.close();
    await bootstrapping.close();
    t.is(await plain.increment('key'), 2);
    t.is(await (await machine.open({ nodes: ['a', 'b'] })).get('key'), 2);
  },
);

soak(
  'if the host is killed during a node replacement, the next host completes it or rolls it back',
  async (t) => {
    const machine = machineOf(t);
    const { dataDir } = machine;
    const host = await machine.fork();
    const [one, other] = [await machine.open(), await machine.open()];
    const held = await other.lock('held', { ttlMs: 1 });
    const changes = other.watch({ prefix: 'n' });
    const order = balsaHere(['member', 'replace', 'n1', '--data-dir', dataDir]);
    const killing = until(() => existsSync(join(dataDir, 'n4'))).then(() => host.kill());

    const count = await countDuring(t, one, Promise.all([killing, order]));
    await one.set('n/end', 0);

    t.deepEqual((await upTo(changes, 'n/end')).map(inShort), countsUpTo(count));
    await until(() => one.isHost || other.isHost);
    t.not(one.isHost, other.isHost);
    t.like((await one.locks())[0], { name: 'held', token: held.token });
    await until(async () => (await member(dataDir, 'list')).nodes.length === 3);
    const { nodes } = await member(dataDir, 'list');
    const isDone = (await order).exitCode === 0;
    t.true([0, 3].includes((await order).exitCode ?? -1));
    t.regex(`${nodes.map(({ id }) => id).sort()}`, isDone ? /^n2,n3,n4$/ : /^(n1,n2,n3|n2,n3,n4)$/);
  },
);

soak(
  'processes still find each other after the node whose directory holds the sockets is removed',
  async (t) => {
    const machine = machineOf(t);
    const pathOf = (name: string): string => join(dirname(machine.dataDir), `disk-${name}`);
    const options = { nodes: ['a', 'b'], dataDir: { a: pathOf('a'), b: pathOf('b') } };
    const [host, guest] = [await machine.open(options), await machine.open(options)];
    const held = await guest.lock('held', { ttlMs: 1 });

    await member(pathOf('a'), 'replace', 'a', '--name', 'c', '--node-dir', pathOf('c'));
    const late = await machine.open(options);
    await host.close();

    t.like((await late.locks())[0], { name: 'held', token: held.token });
    await until(() => guest.isHost || late.isHost);
    t.not(guest.isHost, late.isHost);
    t.like(await member(pathOf('a'), 'list'), { configuration: { voters: ['b', 'c'] } });
    await Promise.all([guest.close(), late.close()]);
    rmSync(pathOf('a'), { recursive: true, force: true });
    const [next, other] = [await machine.open(options), await machine.open(options)];
    t.deepEqual([next.isHost, other.isHost, await other.increment('n')], [true, false, 1]);
  },
);

soak(
  "after the gateway restarts and every node is replaced, watches work and a killed process's lock is released",
  async (t) => {
    const machine = machineOf(t);
    const given = { dataDir: machine.dataDir, size: 1, requestTimeoutMs: 60_000 };
    const options = resolveOptions({ ...given, checkpointBytes: 2 ** 20 });
    const parts = await startParts(options, 'shared', { isListed: false });
    const { assembly, client } = parts;
    t.teardown(() => assembly.close(client));
    const [guest, dying] = [await machine.open(), await machine.fork()];
    await dying.run((store, _, ttlMs) => store.lock('a', { ttlMs }).then(() => {}), hourMs);
    while (assembly.members.node('n1').gauges().firstLogIndex <= 1) {
      await guest.set('filler', 'x'.repeat(2 ** 18));
    }

    await parts.changes.replaceNode('n1');
    await assembly.supervisor.crash(`the gateway of run ${options.newClusterId}`);
    await parts.changes.replaceNode('n2');
    const changes = guest.watch('n');
    await guest.set('n', 1);
    await dying.kill();

    t.is(inShort((await changes.next()).value), 'n=1');
    t.is((await guest.lock('a', { timeoutMs: 60_000 })).name, 'a');
    await guest.close();
  },
);
