/**
 * Provides what the Next.js and Nitro tests share: a module that uses balsa, and functions to build
 * and serve an application.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { etcdOfFile, isEtcdInstalled, quickEtcd, urlOf } from '../etcd/members.ts';
import { directoryOf } from '../support/directory.ts';
import { hangMs } from '../support/hang.ts';
import { until } from '../support/until.ts';
import { addPackages, installed, type ProjectFiles, root, run } from './project.ts';

const etcd = etcdOfFile(quickEtcd);

/**
 * A smoke test module that uses each entry point that a server may need. `tour()` resolves to the
 * results. It omits express-session, which itself fails with Nitro's `noExternals`.
 */
const tour = `import { createCluster, openStore } from 'balsa';
import { checkHistory, operationsOf } from 'balsa/chaos';
import { dashboard } from 'balsa/dashboard';
import { RateLimitStore } from 'balsa/express-rate-limit';
import { FastifySessionStore } from 'balsa/fastify-session';
import { KeyvStore } from 'balsa/keyv';
import { BalsaLevel } from 'balsa/level';
import { openQueue } from 'balsa/queue';
import { balsaDriver } from 'balsa/unstorage';

async function served(store, set = 'set', get = 'get') {
  await store[set]('k', 'served');
  return await store[get]('k');
}

async function once(opening) {
  const store = await opening;
  return await served(store).finally(() => store.close());
}

/** Bundlers remember a module that has failed, so the second call may differ from the first. */
const onEtcd = () => once(openStore(process.env.ETCD_URL)).catch((error) => error.code);

function session(store) {
  return new Promise((resolve) => store.set('id', { cookie: {}, is: 'served' }, () =>
    store.get('id', (error, found) => resolve(found?.is ?? error))));
}

async function job(store) {
  const queue = openQueue(store, 'jobs');
  await queue.schedule('yearly', '0 0 1 1 *');
  await queue.add('served');
  let worker;
  const data = await new Promise((resolve) => (worker = queue.work((job) => resolve(job.data))));
  await worker.close();
  return data;
}

async function page() {
  const cluster = await createCluster({ size: 1, threads: 0 });
  const html = await (await fetch((await dashboard(cluster)).url, { cache: 'no-store' })).text();
  await cluster.close();
  return html.includes('uplot') && html.includes('<script>');
}

/** A history of this length is checked on a worker thread. */
async function verdict() {
  const events = Array.from({ length: 40_002 }, (_, at) => ({
    process: 0, op: 'increment', key: 'k', time: at,
    ...(at % 2 ? { type: 'ok', value: (at + 1) / 2 } : { type: 'invoke', value: 1 }),
  }));
  return (await checkHistory(operationsOf(events), { timeoutMs: 200_000 })).verdict;
}

export async function tour() {
  const patient = { requestTimeoutMs: 200_000 };
  const store = await openStore({ dataDir: process.env.DATA_DIR, shared: true, ...patient });
  const limiter = new RateLimitStore(store, { namespace: 'default' });
  limiter.init({ windowMs: 60_000 });
  return {
    threads: await once(openStore(patient)),
    noThreads: await once(openStore({ threads: 0, ...patient })),
    shared: await served(store),
    etcd: [await onEtcd(), await onEtcd()].join(),
    queue: await job(store),
    fastifySession: await session(new FastifySessionStore(store)),
    keyv: await served(new KeyvStore(store, { namespace: 'default' })),
    level: await served(new BalsaLevel(store, { namespace: 'default' }), 'put'),
    unstorage: await served(balsaDriver({ namespace: 'default', store }), 'setItem', 'getItem'),
    hits: (await limiter.increment('client')).totalHits,
    page: await page(),
    verdict: await verdict(),
    advice: await createCluster({ worker: 7 }).catch((error) => error.message.split(', ').at(-1)),
  };
}`;

export interface Application {
  readonly framework: 'next' | 'nitro';
  /** The project's files, in addition to `tour.js`. */
  readonly files: ProjectFiles;
  readonly hasGrpc: boolean;
}

/** Creates the project, and resolves to its directory. */
export async function application(
  t: ExecutionContext,
  { framework, files, hasGrpc }: Application,
): Promise<string> {
  t.timeout(600_000);
  const cwd = await installed(t, { 'tour.js': tour, ...files });
  await addPackages(cwd, framework);
  if (!hasGrpc) rmSync(join(cwd, 'node_modules/@grpc'), { recursive: true });
  return cwd;
}

export interface Server {
  readonly dataDir: string;
  text(path: string): Promise<string>;
}

/** Copies the build output, deletes the project, and starts `script` from the copy. */
export async function serve(
  t: ExecutionContext,
  { cwd, output, script }: Record<'cwd' | 'output' | 'script', string>,
): Promise<Server> {
  const [copy, dataDir] = [directoryOf(t), directoryOf(t)];
  cpSync(join(cwd, output), copy, { recursive: true, verbatimSymlinks: true });
  rmSync(cwd, { recursive: true });
  const port = await freePort();
  // If etcd is not installed, the store still loads gRPC, and then fails to connect to this server.
  const ETCD_URL = isEtcdInstalled ? urlOf(await etcd()) : `etcd://127.0.0.1:${port}`;
  const address = { HOST: '127.0.0.1', HOSTNAME: '127.0.0.1', PORT: `${port}` };
  const env = { ...process.env, ...address, DATA_DIR: dataDir, ETCD_URL };
  const server = spawn(process.execPath, [script], { cwd: copy, env });
  const closed = once(server, 'close');
  let printed = '';
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (s) => (printed += s));
  t.teardown(async () => {
    server.kill('SIGKILL');
    await closed;
  });
  await until(() => server.exitCode !== null || /Ready|Listening/.test(printed));
  t.is(server.exitCode, null, printed);
  return {
    dataDir,
    async text(path) {
      const signal = AbortSignal.timeout(hangMs);
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { signal });
      const text = await response.text();
      if (!response.ok) throw new Error(`${path} has the status ${response.status}: ${printed}`);
      return text;
    },
  };
}

export async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), 'close');
  return port;
}

/** Reads a key from the server's shared store in another process. */
export async function readBeside({ dataDir }: Server, key: string): Promise<string> {
  const words = ['lib/src/cli/main.js', 'get', key, '--data-dir', dataDir];
  return (await run(root, process.execPath, ...words)).stdout;
}

/** Requests `/tour`, and checks that it responds with the result of `tour()`. */
export async function checkTour(
  t: ExecutionContext,
  server: Server,
  { hasGrpc }: Pick<Application, 'hasGrpc'>,
): Promise<void> {
  const { etcd, ...found } = JSON.parse(await server.text('/tour'));

  const stores = ['threads', 'noThreads', 'shared', 'queue'];
  const adapters = ['fastifySession', 'keyv', 'level', 'unstorage'];
  t.deepEqual(found, {
    ...Object.fromEntries([...stores, ...adapters].map((name) => [name, 'served'])),
    hits: 1,
    page: true,
    verdict: 'linearizable',
    advice: 'import.meta.url)',
  });
  if (!hasGrpc) t.is(etcd, 'RAFT_GRPC_MISSING,RAFT_GRPC_MISSING');
  else if (isEtcdInstalled) t.is(etcd, 'served,served');
  else t.notRegex(etcd, /RAFT_GRPC_MISSING/);
  t.regex(await readBeside(server, 'k'), /served/);
}
