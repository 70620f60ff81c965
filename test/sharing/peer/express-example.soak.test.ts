/** Tests the Express example from the packed package, under node:cluster and under PM2. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { addPackages, emptyProject, link, run, unpacked } from '../../package/project.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';

const example = 'node_modules/balsa/examples/express';
const workerCount = 3;
const limit = 1_000_000;
const settings = { PORT: '0', WORKERS: String(workerCount), RATE_LIMIT: String(limit) };

interface HttpResponse {
  readonly status: number | undefined;
  readonly cookie: string | undefined;
  /** The number that the rate limit has given the request. */
  readonly number: number;
  readonly visits?: number;
  readonly pid?: number;
  readonly error?: string;
}

async function project(t: ExecutionContext): Promise<string> {
  const cwd = await unpacked(t);
  for (const name of ['express', 'express-session', 'express-rate-limit']) link(cwd, name);
  return cwd;
}

/** Resolves to the address when all workers have printed it. */
async function addressIn(output: () => string): Promise<string> {
  const addresses = () => output().match(/http:\S+(?=\n)/g) ?? [];
  await until(() => addresses().length >= workerCount);
  return addresses()[0] as string;
}

async function visit(url: string, agent: Agent, cookie = ''): Promise<HttpResponse> {
  const request = get(url, { agent, headers: { cookie } });
  const response: IncomingMessage | undefined = await once(request, 'response').then(
    ([first]) => first,
    (error) => {
      // HTTP lets a server close an idle connection, and the client then sends its request again.
      if (!request.reusedSocket || error.code !== 'ECONNRESET') throw error;
    },
  );
  if (response === undefined) return await visit(url, agent, cookie);
  const { statusCode: status, headers } = response;
  const body = await text(response);
  return {
    status,
    cookie: headers['set-cookie']?.[0]?.split(';')[0],
    number: Number(headers['x-ratelimit-limit']) - Number(headers['x-ratelimit-remaining']),
    ...(status === 200 ? JSON.parse(body) : { error: body }),
  };
}

/** Visitors send one request after the other while all workers are replaced twice. */
async function checkReloads(
  t: ExecutionContext,
  url: string,
  reload: () => Promise<unknown>,
): Promise<void> {
  const pids = new Set<number | undefined>();
  let isOver = false;
  const browse = async (keepAlive: boolean): Promise<HttpResponse[]> => {
    const agent = new Agent({ keepAlive });
    const responses: HttpResponse[] = [];
    while (!isOver) {
      responses.push(await visit(url, agent, responses[0]?.cookie));
      pids.add(responses.at(-1)?.pid);
    }
    agent.destroy();
    return responses;
  };
  const reloadTwice = async (): Promise<void> => {
    for (let generation = 1; generation <= 3; generation += 1) {
      if (generation > 1) await reload();
      await until(() => isOver || pids.size >= generation * workerCount);
    }
  };
  const end = (): void => {
    isOver = true;
  };

  const visitors = Promise.all([false, false, false, false, true, true].map(browse)).finally(end);
  const reloads = reloadTwice().finally(end);
  // Let a reload finish even after a failure. `pm2 reload` never exits if its daemon is killed.
  await Promise.allSettled([visitors, reloads]);
  const [sessions] = await Promise.all([visitors, reloads]);

  const all = sessions.flat();
  const isOutOfTurn = (number: number | undefined, at: number): boolean => number !== at + 1;
  t.is(
    all.find(({ status }) => status !== 200),
    undefined,
  );
  t.is(pids.size, 3 * workerCount);
  for (const responses of sessions) {
    t.is(responses.map(({ visits }) => visits).findIndex(isOutOfTurn), -1, 'no visit is lost');
    t.true(new Set(responses.map(({ pid }) => pid)).size >= 3, 'each session has moved');
  }
  const numbers = all.map(({ number }) => number).sort((a, b) => a - b);
  t.is(numbers.findIndex(isOutOfTurn), -1, 'each request is counted once');
  t.log(`${all.length} requests`);
}

async function startCluster(t: ExecutionContext, cwd: string, more = {}) {
  const env = { ...process.env, ...settings, ...more };
  const primary = spawn(process.execPath, [join(example, 'cluster.js')], { cwd, env });
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    primary[name].on('data', (chunk) => {
      printed[name] += chunk;
    });
  }
  const closed = once(primary, 'close');
  const stop = async (): Promise<unknown> => {
    primary.kill('SIGTERM');
    return (await closed)[0];
  };
  t.teardown(stop);
  const reload = async (): Promise<void> => {
    const { length } = printed.stdout;
    primary.kill('SIGHUP');
    await until(() => printed.stdout.includes('reloaded', length));
  };
  return { url: await addressIn(() => printed.stdout), printed, reload, stop };
}

test.serial('a rolling restart loses no session and counts no request twice', async (t) => {
  const cwd = await project(t);
  const { url, printed, reload, stop } = await startCluster(t, cwd);

  await checkReloads(t, url, reload);

  t.is(await stop(), 0);
  t.is(printed.stderr, '');
  t.false(existsSync(join(cwd, 'data/.sockets')));
});

test.serial(
  'a stopping server answers new and slow clients, lets idle ones time out and drops stalled ones',
  async (t) => {
    const cwd = await project(t);
    const env = { ...process.env, ...settings };
    const server = spawn(process.execPath, [join(example, 'app.js')], { cwd, env });
    t.teardown(() => server.kill('SIGKILL'));
    const [line] = await once(server.stdout, 'data');
    const url = new URL(/http:\S+/.exec(line)[0]);
    const open = async () => {
      const socket = connect(Number(url.port), url.hostname);
      await once(socket, 'connect');
      return socket;
    };
    const request = 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n';
    const [silent, slow, stalled, idle] = [await open(), await open(), await open(), await open()];
    const response = text(silent);
    const slowResponse = text(slow);
    slow.write(request.slice(0, 20));
    stalled.resume().write(request.slice(0, 20));
    const sentAt = performance.now();
    const idleMs = once(idle, 'close').then(() => performance.now() - sentAt);
    // Connections are accepted in order, so the server has them all once it answers the last.
    idle.write(request);
    const [head] = await once(idle, 'data');
    t.regex(String(head), /Keep-Alive: timeout=5\r/);

    const closed = once(server, 'close', { signal: AbortSignal.timeout(55_000) });
    server.kill('SIGTERM');
    const isRefused = ({ code }) => code === 'ECONNREFUSED';
    await until(() => visit(url.href, new Agent()).then(() => false, isRefused));
    silent.write(request);

    t.regex(await response, /^HTTP\/1.1 200 OK/);
    t.true((await idleMs) >= 5_000, 'an idle connection stays open for the advertised time');
    // The slow client completes its request about 12 seconds after the signal.
    await sleep(6_000);
    if (slow.writable) slow.write(request.slice(20));
    t.regex(await slowResponse, /^HTTP\/1.1 200 OK/);
    t.deepEqual(await closed, [0, null]);
  },
);

test.serial(
  'all workers share one rate limit during a burst, and it persists across a restart',
  async (t) => {
    const cwd = await project(t);
    const agent = new Agent();
    const first = await startCluster(t, cwd, { RATE_LIMIT: '50' });

    const responses = await Promise.all(Array.from({ length: 200 }, () => visit(first.url, agent)));
    await first.stop();
    const second = await startCluster(t, cwd, { RATE_LIMIT: '50' });

    const countOf = (wanted: number) => responses.filter(({ status }) => status === wanted).length;
    t.deepEqual([countOf(200), countOf(429)], [50, 150]);
    t.like(await visit(second.url, agent), { status: 429 });
  },
);

test.serial(
  'each order is confirmed exactly once, and SIGTERM waits for the running jobs',
  async (t) => {
    const cwd = await project(t);
    const first = await startCluster(t, cwd);
    const dataDir = join(cwd, 'data');
    await using store = await openStore({ dataDir, shared: true, requestTimeoutMs: 60_000 });
    const mails = openQueue(store, 'mails');
    const order = (email: unknown): Promise<Response> => {
      const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify({ email })];
      return fetch(`${first.url}/orders`, { method: 'POST', headers, body });
    };
    t.is((await order(7)).status, 400);

    // With this backlog, each worker has jobs when the signal comes.
    const backlog = Array.from({ length: 400 }, (_, at) => ({ orderId: -1 - at, to: 'bob' }));
    const responses = await Promise.all(Array.from({ length: 20 }, () => order('ann')));
    await mails.addMany(backlog);
    await until(async () => (await mails.counts()).active > 0);
    t.is(await first.stop(), 0);

    const { jobs } = await mails.jobs('waiting', { limit: 1_000 });
    t.like(await mails.counts(), { active: 0, delayed: 0, failed: 0 });
    t.true(jobs.every(({ attempts }) => attempts === 0));
    t.is(await store.get('confirmations'), 420 - jobs.length);
    const second = await startCluster(t, cwd);
    await until(async () => Object.values(await mails.counts()).every((count) => count === 0));
    t.is(await store.get('confirmations'), 420);
    for (const response of responses) {
      const found = await fetch(`${second.url}/orders/${(await response.json()).id}`);
      t.deepEqual(await found.json(), { email: 'ann', isConfirmed: true });
    }
    t.is(first.printed.stderr + second.printed.stderr, '');
  },
);

test.serial('pm2 reload loses no session and counts no request twice', async (t) => {
  const tools = emptyProject(t);
  const [cwd] = await Promise.all([project(t), addPackages(tools, 'tools')]);
  const home = directoryOf(t);
  // The last two keep PM2 from asking a server for its newest version.
  const env = { ...settings, PM2_HOME: home, PM2_DISCRETE_MODE: 1, PM2_DISABLE_VERSION_CHECK: 1 };
  const words = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const pm2 = (line: string) =>
    run(cwd, 'env', ...words, join(tools, 'node_modules/.bin/pm2'), ...line.split(' '));
  t.teardown(() => pm2('kill'));
  const pathOf = (name: string): string => join(home, `logs/app-${name}.log`);
  const log = (name: string): string => readFileSync(pathOf(name), 'utf8');
  const limits = '--listen-timeout 60000 --kill-timeout 60000';

  await pm2(`start ${example}/app.js --instances ${workerCount} --merge-logs ${limits}`);
  // The command may end before the daemon has made its logs.
  await until(() => existsSync(pathOf('out')));
  await checkReloads(t, await addressIn(() => log('out')), () => pm2('reload app'));
  await pm2('stop app');

  t.is(log('error'), '');
  t.false(existsSync(join(cwd, 'data/.sockets')));
});
