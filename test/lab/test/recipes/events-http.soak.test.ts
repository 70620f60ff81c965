/**
 * Tests the server-sent events recipe from the documentation over real HTTP. The recipe streams
 * changes, and sends a `reset` event with the full state when it cannot resume from the client's
 * last event id.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import test, { type ExecutionContext } from 'ava';
import { createCluster, openStore } from '../../../../src/index.ts';
import { createTestCluster } from '../../../../src/lab/test/index.ts';
import { exampleFiles } from '../../../docs/markdown.ts';
import { directoryOf } from '../../../support/directory.ts';
import { until } from '../../../support/until.ts';
import { eventOf, type SentEvent } from './event-stream.ts';
import { runFile } from './recipe-code.ts';

const program = `
import { createServer } from 'node:http';
import { openStore } from '${new URL('../../../../src/index.ts', import.meta.url)}';
import streamEvents from './events.mjs';

const store = await openStore('./data', { shared: true, retry: true });
const server = createServer((request, response) => streamEvents(store, 'feed/', request, response));
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
`;

async function startServer(t: ExecutionContext, cwd: string) {
  const child = spawn(process.execPath, ['program.mjs'], { cwd });
  const exit = once(child, 'exit');
  const kill = () => void child.kill('SIGKILL');
  t.teardown(async () => {
    kill();
    await exit;
  });
  const { value: port } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  return { port: Number(port), kill };
}

async function request(port: number, id?: string): Promise<IncomingMessage> {
  const headers = id === undefined ? {} : { 'last-event-id': id };
  return (await once(get({ host: '127.0.0.1', port, headers, agent: false }), 'response'))[0];
}

/** Yields events until the connection closes, and drops a truncated one, as a browser does. */
async function* eventsOf(response: IncomingMessage): AsyncGenerator<SentEvent> {
  let rest = '';
  try {
    for await (const chunk of response.setEncoding('utf8')) {
      const texts = (rest + chunk).split('\n\n');
      rest = texts.pop();
      yield* texts.map(eventOf);
    }
  } catch (error) {
    if (error.code !== 'ECONNRESET') throw error;
  }
}

/** Serves in this process, after a middleware. `ended` has a promise for each request. */
async function serve(t: ExecutionContext, store, middleware = (_request, _response): unknown => 0) {
  const streamEvents = await runFile('events.mjs', { once });
  const ended: Promise<void>[] = [];
  const server = createServer((request, response) => {
    const before = Promise.resolve(middleware(request, response));
    ended.push(before.then(() => streamEvents(store, 'feed/', request, response)));
  });
  t.teardown(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: server.address().port, ended };
}

test.serial(
  "no event is lost or duplicated when the shared store's host process is killed mid-stream",
  async (t) => {
    const cwd = directoryOf(t);
    writeFileSync(join(cwd, 'events.mjs'), exampleFiles['events.mjs']);
    writeFileSync(join(cwd, 'program.mjs'), program);
    const host = await startServer(t, cwd);
    const guest = await startServer(t, cwd);
    await using store = await openStore(join(cwd, 'data'), { shared: true, retry: true });
    const values = Array.from({ length: 200 }, (_, at) => `${at}\n\nid: 0\r\n`);
    const follow = async (first: IncomingMessage) => {
      const seen: unknown[] = [];
      let lastId: string;
      for (let response = first; ; response = await request(guest.port, lastId)) {
        for await (const { type, id, entries } of eventsOf(response)) {
          seen.push(type === 'reset' ? type : entries[0].value);
          lastId = id;
          if (seen.length === 80) host.kill();
          if (seen.at(-1) === values.at(-1)) return seen;
        }
      }
    };
    const responses = [await request(host.port), await request(guest.port)];
    await Promise.all(responses.map((response) => once(response, 'readable')));
    const browsers = responses.map(follow);
    const takeover = store.once('host-found');

    for (const [at, value] of values.entries()) {
      if (at === 150) await takeover;
      await store.set('feed/news', value);
    }

    t.deepEqual(await Promise.all(browsers), Array(2).fill(['reset', ...values]));
  },
);

test.serial(
  'a stalled client does not delay other clients, and catches up through a reset event',
  async (t) => {
    const history = { historyBytes: 2 ** 20, historyBytesMax: 2 ** 21 };
    await using cluster = await createCluster({ threads: 0, retry: true, ...history });
    const { port } = await serve(t, cluster);
    const { revision } = await cluster.set('feed/text', '');
    const stalled = await request(port, `${revision}`);
    const quick = eventsOf(await request(port, `${revision}`));

    let last: SentEvent;
    for (let count = 0; count < 300; count += 1) {
      await cluster.set('feed/text', `${count}`.padEnd(100_000));
      last = (await quick.next()).value;
      t.is(Number(last.entries[0].value), count);
    }

    for await (const event of eventsOf(stalled)) {
      if (event.id !== last.id) continue;
      return t.deepEqual(event, { ...last, type: 'reset' });
    }
    t.fail('the stream has ended');
  },
);

test.serial('the watch is closed when a client disconnects from an idle stream', async (t) => {
  await using cluster = await createTestCluster({ threads: 0, retry: true });
  const client = await cluster.connect('server');
  // A framework may have read the request, which then closes before the client leaves.
  const { port, ended } = await serve(t, client, (request) => once(request.resume(), 'close'));
  const response = await request(port);
  await until(() => client.counters.readers > 0 && response.readableLength > 0);

  response.destroy();

  await ended[0];
  t.is(client.counters.readers, 0);
});

test.serial(
  'the store is not read for a client that disconnected before the route handler ran',
  async (t) => {
    const store = { atomic: () => t.fail('the store is read') };
    const { port, ended } = await serve(t, store, (_, response) => once(response, 'close'));
    const early = get({ host: '127.0.0.1', port, agent: false }).on('error', () => {});
    await until(() => ended.length > 0);

    early.destroy();

    await t.notThrowsAsync(ended[0]);
  },
);

test.serial(
  'after a restore from a backup, a client with a newer event id gets a reset event',
  async (t) => {
    const restoreFrom = join(directoryOf(t), 'backup');
    await using cluster = await createCluster({ threads: 0 });
    await cluster.set('feed/a', 'kept');
    await cluster.exportSnapshot(restoreFrom);
    const { revision } = await cluster.set('feed/a', 'lost');
    await using restored = await createCluster({ threads: 0, name: 'restored', restoreFrom });
    for (const value of [1, 2]) await restored.set('other', value);
    const { port } = await serve(t, restored);

    const { value } = await eventsOf(await request(port, `${revision}`)).next();

    t.like(value, { type: 'reset', entries: [{ key: 'feed/a', value: 'kept' }] });
  },
);
