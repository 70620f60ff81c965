/**
 * Tests three socket.io server processes with real clients. Each server broadcasts a stream of
 * numbered messages, and one is terminated in the middle.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../../../etcd/members.ts';
import { directoryOf } from '../../../support/directory.ts';
import { hangMs } from '../../../support/hang.ts';
import { until } from '../../../support/until.ts';
import { numbers, type Visitor, visit } from './sites.ts';

const program = fileURLToPath(new URL('fixtures/server.ts', import.meta.url));
const etcd = etcdOfFile(quickEtcd);

async function start(t: ExecutionContext, place: string, name: string) {
  const child = spawn(process.execPath, [program, place, name], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exit = once(child, 'exit');
  t.teardown(async () => {
    child.kill('SIGKILL');
    await exit;
  });
  const { value: port } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  const visitor = await visit(t, Number(port));
  visitor.client.on('ask', (respond) => respond(name));
  return { child, exit, ...visitor };
}

function streamOf({ got }: Visitor, sender: string): unknown[] {
  return got.filter(([event, name]) => event === 'n' && name === sender).map(([, , n]) => n);
}

function hasLast({ got }: Visitor, sender: string): boolean {
  return got.some(([event, name]) => event === 'last' && name === sender);
}

async function endFirst(t: ExecutionContext, place: string, signal: NodeJS.Signals): Promise<void> {
  t.timeout(hangMs);
  // On a shared store, the first one is the host.
  const a = await start(t, place, 'a');
  const others = await Promise.all(['b', 'c'].map((name) => start(t, place, name)));
  const [b, c] = others;
  const count = () => b.client.timeout(hangMs).emitWithAck('count');
  await until(async () => String(await count()) === '3,3');
  for (const { client } of [a, b, c]) client.emit('stream');
  await until(() => ['a', 'b'].every((name) => streamOf(c, name).length > 100));

  a.child.kill(signal);

  t.deepEqual(await a.exit, signal === 'SIGKILL' ? [null, signal] : [0, null]);
  t.deepEqual(await count(), [2, 2]);
  const sent = streamOf(b, 'b').length;
  await until(() => streamOf(c, 'b').length > sent + 100);
  for (const { client } of others) client.emit('stop');
  const ended = signal === 'SIGKILL' ? ['b', 'c'] : ['a', 'b', 'c'];
  await until(() => others.every((one) => ended.every((name) => hasLast(one, name))));
  for (const name of ['a', 'b', 'c']) {
    const expected = numbers(streamOf(b, name).length).join();
    t.deepEqual([streamOf(b, name).join(), streamOf(c, name).join()], [expected, expected]);
  }
  for (const { child } of others) child.kill('SIGTERM');
  for (const { exit } of others) t.deepEqual(await exit, [0, null]);
}

for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
  test.serial(
    `no socket.io message is lost or duplicated if the store's host process receives ${signal}`,
    (t) => {
      return endFirst(t, directoryOf(t), signal);
    },
  );
}

withEtcd(
  'on etcd, socket.io messages and requests continue after a server is killed',
  async (t) => {
    await endFirst(t, urlOf(await etcd()), 'SIGKILL');
  },
);
