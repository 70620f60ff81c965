/**
 * Tests examples/next from the installed package: a Next.js cache handler that two server processes
 * share through one store.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { directoryOf } from '../support/directory.ts';
import { hangMs } from '../support/hang.ts';
import { until } from '../support/until.ts';
import { freePort } from './application.ts';
import { addPackages, installed, run } from './project.ts';

const next = 'node_modules/next/dist/bin/next';

/** Additional kinds of route that the example lacks. They fetch from this file's origin server. */
const files = {
  'origin.js': `export async function origin(name) {
    const options = { cache: 'force-cache', next: { tags: [name] } };
    return await (await fetch(process.env.ORIGIN + name, options)).text();
  }`,
  'app/fetched/[name]/[copy]/page.js': `import { notFound } from 'next/navigation';
    import { origin } from '../../../../origin.js';
    export const generateStaticParams = () => [];
    export default async function Page({ params }) {
      const text = await origin((await params).name);
      return text === 'gone' ? notFound() : <p>{text}</p>;
    }`,
  'app/feed/[name]/route.js': `import { origin } from '../../../origin.js';
    export const generateStaticParams = () => [];
    export const GET = async (_, { params }) => new Response(await origin((await params).name));`,
  'app/counters/route.js': `import { readCounters } from '../../tags.js';
    export const GET = async () => Response.json(await readCounters());`,
  'app/listed/[name]/page.js': `export const dynamicParams = false;
    export const generateStaticParams = () => [{ name: 'known' }];
    export default () => <p>listed</p>;`,
  'app/timed/page.js': `export const revalidate = 1;
    export default () => <p>{Date.now()}</p>;`,
  'pages/old/[name].js': `export const getStaticPaths = () => ({ paths: [], fallback: 'blocking' });
    export const getStaticProps = ({ params }) =>
      params.name === 'gone' ? { notFound: true } : { props: { pid: process.pid } };
    export default ({ pid }) => <p>{pid}</p>;`,
};

interface Answer {
  readonly status: number;
  /** `HIT`, `MISS` or `STALE`. */
  readonly cache: string | null;
  readonly text: string;
}

interface Server {
  readonly child: ChildProcess;
  ask(path: string, init?: RequestInit): Promise<Answer>;
}

/** The origin server's response for each name, which it looks up when a request arrives. */
const texts = new Map<string, string | (() => Promise<string>)>();
const origin = createServer(async ({ url }, response) => {
  const text = texts.get(url.slice(1));
  response.end(typeof text === 'function' ? await text() : text);
});

const teardowns: (() => unknown)[] = [];
const lifetime = { teardown: (end: () => unknown) => void teardowns.push(end) };
let cwd: string;
let dataDir: string;
let host: Server;
let guest: Server;
let printed = '';

async function start(): Promise<Server> {
  const port = await freePort();
  const ORIGIN = `http://127.0.0.1:${(origin.address() as AddressInfo).port}/`;
  const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1', DATA_DIR: dataDir, ORIGIN };
  const words = [next, 'start', '--hostname', '127.0.0.1', '--port', `${port}`];
  const child = spawn(process.execPath, words, { cwd, env });
  const closed = once(child, 'close');
  lifetime.teardown(() => child.kill('SIGKILL') && closed);
  let own = '';
  child.stdout.on('data', (text) => (own += text));
  child.stderr.on('data', (text) => (printed += text));
  await until(() => child.exitCode !== null || /Ready/.test(own));
  const ask: Server['ask'] = async (path, init) => {
    const signal = AbortSignal.timeout(hangMs);
    const answer = await fetch(`http://127.0.0.1:${port}${path}`, { ...init, signal });
    const cache = answer.headers.get('x-nextjs-cache');
    return { status: answer.status, cache, text: await answer.text() };
  };
  // The first process that uses the store is its host.
  await ask('/');
  return { child, ask };
}

function describe(server: Server, id: string, body: string): Promise<Answer> {
  return server.ask(`/api/products/${id}`, { method: 'PUT', body });
}

/**
 * Next.js responds before it calls the cache handler, so this waits until a counter changes.
 * Polling a page would not work, because a request that overlaps the revalidation is a miss that
 * stores nothing.
 */
async function revalidate(server: Server, what: object): Promise<void> {
  const counters = async () => (await server.ask('/counters')).text;
  const before = await counters();
  await server.ask('/api/revalidate', { method: 'POST', body: JSON.stringify(what) });
  await until(async () => (await counters()) !== before);
}

test.serial.before(async (t) => {
  t.timeout(600_000);
  cwd = await installed(lifetime, files);
  cpSync(join(cwd, 'node_modules/balsa/examples/next'), cwd, { recursive: true });
  await addPackages(cwd, 'next');
  dataDir = join(directoryOf(lifetime), 'data');
  await once(origin.listen(0, '127.0.0.1'), 'listening');
  lifetime.teardown(() => origin.close().closeAllConnections());

  const built = await run(cwd, process.execPath, next, 'build');

  t.notRegex(built.stdout + built.stderr, /warning|error/i);
  t.false(existsSync(dataDir));
  host = await start();
  guest = await start();
});

test.serial.after.always(async () => {
  for (const end of teardowns.reverse()) await end();
});

test.serial('a page that one process has rendered is a cache hit in the other', async (t) => {
  texts.set('shared', 'first').set('none', 'gone');
  const found = ['/products/tea', '/fetched/shared/1', '/feed/shared', '/listed/known', '/old/1'];

  for (const path of [...found, '/fetched/none/1', '/old/gone']) {
    const rendered = await host.ask(path);

    t.like(rendered, { cache: 'MISS', status: found.includes(path) ? 200 : 404 }, path);
    t.deepEqual(await guest.ask(path), { ...rendered, cache: 'HIT' }, path);
  }
  t.is((await guest.ask('/listed/unknown')).status, 404);
});

test.serial(
  'client navigation and prefetch requests get the right parts of a cached page',
  async (t) => {
    await describe(host, 'jam', 'Apricot');
    await host.ask('/products/jam');
    const prefetch = { 'next-router-prefetch': '1', 'next-router-segment-prefetch': '/_tree' };

    const navigation = await guest.ask('/products/jam', { headers: { rsc: '1' } });
    const tree = await guest.ask('/products/jam', { headers: { rsc: '1', ...prefetch } });

    for (const answer of [navigation, tree]) t.like(answer, { status: 200, cache: 'HIT' });
    t.regex(navigation.text, /^\w+:.*"Apricot"/s);
    t.regex(tree.text, /__PAGE__/);
    t.notRegex(tree.text, /Apricot/);
  },
);

test.serial('after a write, both processes serve the new page on the next request', async (t) => {
  for (let round = 0; round < 10; round += 1) {
    const [writer, other] = round % 2 ? [host, guest] : [guest, host];

    await describe(writer, 'tea', `Harvest ${round}.`);

    const rendered = await other.ask('/products/tea');
    t.true(rendered.text.includes(`Harvest ${round}.`));
    t.deepEqual(await writer.ask('/products/tea'), { ...rendered, cache: 'HIT' });
  }
  t.is((await guest.ask('/products/jam')).cache, 'HIT');
});

test.serial('revalidateTag invalidates the data, pages and routes with that tag', async (t) => {
  texts.set('shared', 'second');
  t.regex((await guest.ask('/fetched/shared/2')).text, /<p>first</);

  await revalidate(host, { tag: 'shared' });

  const seen = await host.ask('/fetched/shared/1');
  t.is(seen.cache, 'MISS');
  t.regex(seen.text, /<p>second</);
  t.regex((await guest.ask('/fetched/shared/2')).text, /<p>second</);
  t.like(await guest.ask('/feed/shared'), { cache: 'MISS', text: 'second' });
  t.is((await guest.ask('/products/jam')).cache, 'HIT');
});

test.serial(
  'revalidatePath invalidates a page and the fetched data that it shares with another page',
  async (t) => {
    texts.set('shared', 'third');

    await revalidate(guest, { path: '/fetched/shared/2' });

    const seen = await guest.ask('/fetched/shared/2');
    t.is(seen.cache, 'MISS');
    t.regex(seen.text, /<p>third</);
    t.deepEqual(await host.ask('/fetched/shared/2'), { ...seen, cache: 'HIT' });
    t.is((await host.ask('/fetched/shared/1')).cache, 'HIT');
  },
);

test.serial(
  'a render that started before a revalidation is not served from the cache afterwards',
  async (t) => {
    const answer = await new Promise<{ end(text: string): void; late: Promise<Answer> }>(
      (begun) => {
        texts.set('product/slow', () => new Promise((end) => begun({ end, late })));
        const late = host.ask('/feed/product%2Fslow');
      },
    );
    texts.set('product/slow', 'new');

    await describe(guest, 'slow', 'This revalidates the tag.');
    answer.end('old');

    t.is((await answer.late).text, 'old');
    t.like(await guest.ask('/feed/product%2Fslow'), { cache: 'MISS', text: 'new' });
    t.like(await host.ask('/feed/product%2Fslow'), { cache: 'HIT', text: 'new' });
  },
);

test.serial('a page is rendered again after its revalidate time', async (t) => {
  const { text } = await host.ask('/timed');

  await until(async () => (await guest.ask('/timed')).cache === 'STALE');

  await t.notThrowsAsync(until(async () => (await host.ask('/timed')).text !== text));
});

test.serial('pages of 383 kB and of 1 MB are cached', async (t) => {
  for (const length of [383_000, 1_000_000]) {
    texts.set(`${length}`, 'x'.repeat(length));

    const rendered = await guest.ask(`/fetched/${length}/1`);

    const cached = await host.ask(`/fetched/${length}/1`);
    t.deepEqual([rendered.cache, cached.cache], ['MISS', 'HIT']);
    t.true(cached.text.length > length && cached.text === rendered.text);
  }
  t.notRegex(printed, /cache|RAFT_/i);
});

test.serial(
  'cached pages and revalidation keep working after the host process is killed',
  async (t) => {
    const before = await host.ask('/products/jam');

    host.child.kill('SIGKILL');
    await describe(guest, 'tea', 'After the kill');

    t.deepEqual(await guest.ask('/products/jam'), before);
    t.regex((await guest.ask('/products/tea')).text, /After the kill/);
  },
);

test.serial(
  "a new build reuses the previous build's fetched data, but none of its pages",
  async (t) => {
    texts.set('shared', 'not fetched');
    writeFileSync(join(cwd, '.next/BUILD_ID'), 'another');

    const answer = await (await start()).ask('/feed/shared');

    t.like(answer, { cache: 'MISS', text: 'third' });
  },
);
