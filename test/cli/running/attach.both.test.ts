/**
 * Tests `balsa dashboard` and `balsa top` when attached to the cluster of a running application.
 * The dashboard is read-only by default. `--write` allows data changes, and `--control` also allows
 * faults and membership changes. An order is a command that the page sends to its server. On a
 * closed directory, the dashboard runs the cluster itself until an application starts.
 */
import { once } from 'node:events';
import type { ExecutionContext } from 'ava';
import { openStore } from '../../../src/index.ts';
import type { Order, OrderResult } from '../../../src/lab/recording/live.ts';
import type { RecordedEvent } from '../../../src/lab/recording/recording.ts';
import { Projector, type Scene } from '../../../src/lab/recording/scene.ts';
import { ask, begin, pathOf } from '../../lab/live/request.ts';
import { type StoreClient, storeClient } from '../../lab/live/store-client.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { lineWith, type Running, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { kill, placeOf, runningCluster, startProgram, startSharing } from './running.ts';

interface Page {
  readonly running: Running;
  readonly store: StoreClient;
  order(order: Order): Promise<OrderResult>;
  /** Resolves once the cluster state that the page shows satisfies the predicate. */
  sees(isIt: (scene: Scene, events: readonly RecordedEvent[]) => boolean): Promise<void>;
  /** Ends the event stream, as closing the browser tab does. */
  closeTab(): void;
}

async function pageOf(t: ExecutionContext, words: readonly string[]): Promise<Page> {
  const running = start(['dashboard', '--data-dir', ...words]);
  t.teardown(() => kill(running.process));
  const [url = ''] = /http:\S+/.exec(await lineWith(running, 'See the cluster at ')) ?? [];
  const recording = new Projector();
  const stream = (await begin(pathOf(url, '/events'))).setEncoding('utf8').on('error', () => {});
  let rest = '';
  stream.on('data', (chunk: string) => {
    const messages = (rest + chunk).split('\n\n');
    rest = messages.pop() ?? '';
    for (const message of messages) recording.add(JSON.parse(message.slice('data: '.length)));
  });
  return {
    running,
    store: storeClient(url),
    order: async (order) => {
      const headers = { 'content-type': 'application/json', origin: new URL(url).origin };
      const asked = { method: 'POST', headers, body: JSON.stringify(order) };
      return JSON.parse((await ask(pathOf(url, '/order'), asked)).text);
    },
    closeTab: () => void stream.destroy(),
    sees: async (isIt) => {
      while (!isIt(recording.sceneAt(recording.endsAt), recording.events))
        await once(stream, 'data');
    },
  };
}

const hasLeader = ({ nodes }: Scene): boolean =>
  [...nodes.values()].some(({ role, state }) => role === 'leader' && state === 'running');

const faults: readonly Order[] = [
  ...(['pause', 'resume', 'crash', 'restart', 'isolate', 'lead'] as const).map((order) => {
    return { order, node: 'n1' };
  }),
  { order: 'add' },
  ...(['promote', 'replace', 'remove'] as const).map((order) => ({ order, node: 'n1' })),
  { order: 'link', between: ['n1', 'n2'], fault: 'cut' },
  { order: 'disk', node: 'n1', fault: 'full' },
  { order: 'heal' },
  { order: 'pace', hopMs: 100 },
  { order: 'load', isOn: true },
  { order: 'check' },
];

const changes: readonly Order[] = [
  { order: 'retry-job', queue: 'q', id: 'a' },
  { order: 'remove-job', queue: 'q', id: 'a', state: 'failed' },
  { order: 'cancel-job', queue: 'q', id: 'a' },
  ...(['retry-failed', 'pause-queue', 'resume-queue'] as const).map((order) => ({
    order,
    queue: 'q',
  })),
  { order: 'clear-cache', name: 'c' },
  { order: 'edit-key', key: 'k', revision: 1, text: '{}' },
  { order: 'delete-key', key: 'k' },
  { order: 'break-lock', name: 'a', token: 1 },
  ...['set k 2', ' delete k', '\nincrement\tn'].map((line) => ({ order: 'call' as const, line })),
];

test.serial(
  'by default, an attached dashboard shows the cluster and rejects every fault and data change',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    const { revision } = await cluster.set('k', { n: 1 });
    cluster.link({ delayMs: 1 });
    const page = await pageOf(t, [dataDir]);

    await page.sees(
      (scene) => hasLeader(scene) && scene.faults.size === 1 && scene.logs.size === 3,
    );
    for (const order of [...faults, ...changes]) {
      const { isDone, text } = await page.order(order);
      t.false(isDone);
      t.regex(text, /read-only.*--control/);
    }

    t.deepEqual(await page.order({ order: 'call', line: 'get k' }), {
      isDone: true,
      text: '{ n: 1 }',
    });
    t.notRegex((await page.order({ order: 'call', line: 'help' })).text, /set|delete|increment/);
    t.is(cluster.faults.length, 1);
    t.is((await cluster.set('k', 2)).revision, revision + 1);
  },
);

for (const start of ['running', 'closed']) {
  soak(
    `with --write, a dashboard on a ${start} directory changes data but rejects every fault`,
    async (t) => {
      const { cluster, dataDir } = await runningCluster(t);
      await cluster.set('k', 1);
      if (start === 'closed') await cluster.close();
      const page = await pageOf(t, [dataDir, '--write']);

      for (const order of faults)
        t.regex((await page.order(order)).text, /change data only.*--control/);
      for (const order of changes) t.notRegex((await page.order(order)).text, /--control/);

      t.like(await page.order({ order: 'call', line: 'get n' }), { text: '1' });
      t.like(await page.store.ask('overview', {}), {
        access: 'write',
        isAttached: start === 'running',
      });
      page.running.process.kill('SIGINT');
      await page.running.ended;
    },
  );
}

for (const [flags, access] of [
  [[], 'read'],
  [['--write'], 'write'],
  [['--control'], 'control'],
]) {
  soak(
    `when an application takes over the directory, a dashboard with [${flags}] attaches with ${access} access`,
    async (t) => {
      const { cluster, dataDir } = await runningCluster(t);
      await cluster.close();
      const page = await pageOf(t, [dataDir, ...flags]);
      const { isDone: hasClients } = await page.order({ order: 'load', isOn: true });
      await page.sees((scene) => scene.hasClients === hasClients);

      await startProgram(t, dataDir);

      await until(async () => (await page.store.ask('overview', {})).isAttached);
      await page.sees((scene) => !scene.hasClients);
      t.like(await page.store.ask('overview', {}), { access, isReadOnly: access === 'read' });
    },
  );
}

soak('log replay after a host failover is not counted in the calls per second', async (t) => {
  const { dataDir } = placeOf(t);
  const first = await startSharing(t, dataDir);
  await using store = await openStore({ dataDir, shared: true, retry: true });
  await Promise.all(Array.from({ length: 20_000 }, (_, at) => store.set(`k/${at}`, at)));
  await store.close();
  const page = await pageOf(t, [dataDir]);
  await page.sees(({ load }) => load !== undefined);

  await kill(first);
  await page.sees((scene) => !hasLeader(scene));
  await using again = await openStore({ dataDir, shared: true, retry: true });
  await page.sees(hasLeader);
  let [most, isSeen] = [0, false];
  void page
    .sees(({ load }, events) => {
      const loads = events.filter(({ kind }) => kind === 'load');
      most = Math.max(...loads.map(({ callsPerSecond }) => callsPerSecond));
      return load?.isOfLeader === true && load.p50Ms !== null;
    })
    .then(() => {
      isSeen = true;
    });
  let writes = 0;
  await until(async () => {
    writes += 1;
    await again.set('k', 1);
    return isSeen;
  });

  // Each sample covers half a second. Opening and closing a store also make a few calls.
  t.true(most <= 2 * (writes + 20), `${most} calls a second from ${writes} writes`);
});

soak(
  'the dashboard lists keys of the maximum length, and the keys of an application whose thread is blocked',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t, { entryBytesMax: 4_096 });
    const keys = Array.from({ length: 30 }, (_, at) => `${10 + at}${'\x01'.repeat(1_020)}/.`);
    for (const key of keys) await cluster.set(key, 1);
    for (const key of keys) await cluster.lock(key.slice(0, 1_000));
    const { store } = await pageOf(t, [dataDir]);
    const blocked = placeOf(t).dataDir;
    await startProgram(t, blocked, 'block');
    const other = await pageOf(t, [blocked]);

    const { rows, next } = await store.ask('keys', { prefix: '' });
    t.is(next, keys[rows.length]);
    t.is((await store.ask('locks', { prefix: '' })).count, 30);
    t.like((await store.ask('prefixes', { prefix: '' })).rows.at(-1), { kind: 'rest' });
    t.like((await other.store.ask('keys', { prefix: '' })).rows, [{ key: 'greeting' }]);
  },
);

soak(
  'with --control, the dashboard can inject and heal faults, write keys and generate load',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    const page = await pageOf(t, [dataDir, '--control']);
    const [node = '', other = ''] = cluster.nodes.filter((id) => id !== cluster.leaderId);
    const seen = () => cluster.status().nodes.find(({ id }) => id === node);
    const done = async (order: Order): Promise<string> => {
      const { isDone, text } = await page.order(order);
      t.true(isDone, text);
      return text;
    };

    t.is(await done({ order: 'crash', node }), `${node} is down.`);
    await done({ order: 'restart', node });
    t.like(seen(), { state: 'running', incarnation: 2 });
    await done({ order: 'disk', node, fault: 'slow' });
    await done({ order: 'pause', node });
    t.like(seen(), { state: 'paused', diskFaults: { stallChance: 1 } });
    t.regex(await done({ order: 'isolate', node }), /is cut off/);
    await done({ order: 'link', between: [node, other], fault: 'lossy' });
    await page.sees(({ faults }) => faults.size === 4);
    await done({ order: 'heal' });
    t.deepEqual([cluster.faults, seen()?.state, seen()?.diskFaults], [[], 'running', undefined]);
    await done({ order: 'lead', node });
    await page.sees((_, events) =>
      events.some((one) => one.kind === 'election' && one.id === node),
    );
    await done({ order: 'call', line: 'set k [1]' });
    t.deepEqual(await cluster.get('k'), [1]);
    await page.sees(({ write }) => write?.text === 'set k' && write.entry !== null);
    await done({ order: 'load', isOn: true });
    await done({ order: 'pace', hopMs: 5 });
    await page.sees((_, events) =>
      events.some((one) => one.kind === 'message' && /term=/.test(one.text)),
    );
    t.regex(await done({ order: 'check' }), /^linearizable/);
    page.running.process.kill('SIGINT');

    t.like(await page.running.ended, { exitCode: 130, stderr: '' });
    await until(() => cluster.hopMs === 0);
    t.is(await cluster.count({ prefix: 'demo-' }), 0);
  },
);

soak(
  'an attached dashboard changes the members, and shows membership changes made by the application',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t, { size: 2 });
    const page = await pageOf(t, [dataDir, '--control']);

    await cluster.addNode('spare', { learner: true });
    await page.sees(({ members, logs }) => members.learners.includes('spare') && logs.has('spare'));
    t.like(await page.order({ order: 'promote', node: 'spare' }), { isDone: true });
    t.regex(
      (await page.order({ order: 'replace', node: 'spare' })).text,
      /^Replaced spare with n\d/,
    );
    t.regex(
      (await page.order({ order: 'add', isLearner: true })).text,
      /^Added n\d as a learner\.$/,
    );
    t.like(await page.order({ order: 'remove', node: 'n1' }), { text: 'Removed n1.' });
    t.like(await page.order({ order: 'promote', node: 'n2' }), { isDone: false });

    await page.sees(
      ({ nodes }) => String([...nodes.keys()].sort()) === String(cluster.nodes.toSorted()),
    );
    t.is(cluster.nodes.length, 3);
  },
);

soak(
  "when the dashboard process is killed, the faults that it injected are healed, while the application's faults remain",
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t, { size: 5 });
    const own = cluster.link({ delayMs: 1 });
    const page = await pageOf(t, [dataDir, '--control']);
    const [a = '', b = '', c = ''] = cluster.nodes.filter((id) => id !== cluster.leaderId);
    const orders: readonly Order[] = [
      { order: 'crash', node: a },
      { order: 'pause', node: b },
      { order: 'disk', node: c, fault: 'slow' },
      { order: 'isolate', node: c },
      { order: 'pace', hopMs: 50 },
    ];
    for (const order of orders) t.like(await page.order(order), { isDone: true });

    await kill(page.running.process);

    const { nodes } = cluster;
    await until(() => {
      const sound = cluster
        .status()
        .nodes.filter((one) => one.state === 'running' && !one.diskFaults);
      return sound.length === nodes.length;
    });
    t.deepEqual(cluster.faults, [own]);
    t.is(cluster.hopMs, 0);
  },
);

soak(
  "closing the browser tab heals the faults that the dashboard injected, while the application's faults remain",
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t, { size: 5 });
    const [a = '', b = '', c = ''] = cluster.nodes.filter((id) => id !== cluster.leaderId);
    const own = cluster.link({ delayMs: 1 });
    await cluster.pause(c);
    const page = await pageOf(t, [dataDir, '--control']);
    const orders: readonly Order[] = [
      { order: 'crash', node: a },
      { order: 'isolate', node: a },
      { order: 'disk', node: b, fault: 'slow' },
      { order: 'pace', hopMs: 5 },
    ];
    for (const order of orders) t.like(await page.order(order), { isDone: true });

    page.closeTab();

    const affected = () =>
      cluster.status().nodes.filter((one) => one.state !== 'running' || one.diskFaults);
    await until(() => affected().length === 1);
    t.like(affected(), [{ id: c, state: 'paused' }]);
    t.deepEqual([cluster.faults, cluster.hopMs], [[own], 0]);
  },
);

soak(
  "the dashboard survives the application's death, leaves the directory free, and attaches to the next one",
  async (t) => {
    const { dataDir } = placeOf(t);
    const first = await startProgram(t, dataDir);
    const page = await pageOf(t, [dataDir]);
    await page.sees(hasLeader);

    await kill(first);
    await page.sees(({ faults }) =>
      [...faults.values()].some(({ text }) => /^No process/.test(text)),
    );
    t.like(await page.order({ order: 'call', line: 'get greeting' }), { isDone: false });
    const second = await startProgram(t, dataDir, 'block');
    await page.sees((scene) => hasLeader(scene) && scene.faults.size === 0);

    const { text } = await page.order({ order: 'call', line: 'get greeting' });
    t.is(text, `'from ${second.pid}'`);
  },
);

soak(
  'on a closed directory, the dashboard runs the cluster itself and accepts faults without --control',
  async (t) => {
    const { cluster, dataDir } = await runningCluster(t);
    await cluster.close();

    const page = await pageOf(t, [dataDir]);

    t.like(await page.order({ order: 'crash', node: 'n3' }), { isDone: true });
    // After a kill, its child would still be closing the directory.
    page.running.process.kill('SIGINT');
    await page.running.ended;
  },
);

soak('balsa top prints a running and a closed cluster, and writes no key', async (t) => {
  const { cluster, dataDir } = await runningCluster(t, { size: 2 });
  const { revision } = await cluster.set('k', 1);

  const running = await balsaHere(['top', '--data-dir', dataDir]);
  const wrong = await balsaHere(['top', '--data-dir', dataDir, '--nodes', '3']);
  t.is((await cluster.set('k', 2)).revision, revision + 1);
  await cluster.close();
  const closed = await balsaHere(['top', '--data-dir', dataDir]);

  for (const { exitCode, stdout, stderr } of [running, closed]) {
    t.is(exitCode, 0, stderr);
    t.regex(stdout, /^n\d is the leader in term \d+\.\n.*\nn1 .*\nn2 .*\nA term/s);
  }
  t.is(wrong.exitCode, 2);
});
