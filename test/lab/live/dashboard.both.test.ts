/**
 * Tests `dashboard()` over HTTP against a running cluster. The page sends commands (`Order`
 * objects), for example to inject faults, and receives a recording of the cluster as a stream of
 * events. A viewer is an open page. Demo clients are clients that the dashboard runs to generate
 * load.
 */
import type { Cluster } from '../../../src/index.ts';
import { dashboard } from '../../../src/lab/live/index.ts';
import type { Order, OrderResult } from '../../../src/lab/recording/live.ts';
import type { RecordedEvent } from '../../../src/lab/recording/recording.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { ask, begin, pathOf } from './request.ts';
import { steadyCluster } from './steady-cluster.ts';
import { Viewer } from './viewer.ts';

async function give(url: string, order: Order): Promise<OrderResult> {
  const { text } = await ask(pathOf(url, '/order'), {
    method: 'POST',
    body: JSON.stringify(order),
  });
  return JSON.parse(text) as OrderResult;
}

/** Follows the event stream, as the page does. */
async function watch(url: string): Promise<Viewer> {
  const viewer = new Viewer();
  const response = await begin(pathOf(url, '/events'));
  let text = '';
  response.on('error', () => {});
  response.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk;
    const messages = text.split('\n\n');
    text = messages.pop() ?? '';
    for (const message of messages)
      viewer.watch(JSON.parse(message.replace(/^data: /, '')) as RecordedEvent[]);
  });
  return viewer;
}

function stateOf(cluster: Cluster, node: string): string | undefined {
  return cluster.status().nodes.find(({ id }) => id === node)?.state;
}

test.serial(
  'each dashboard command is executed, and responds with a sentence that describes the result @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3, dataDir: directoryOf(t) });
    await using page = await dashboard(cluster);
    const orders: readonly (readonly [Order, string | RegExp])[] = [
      [{ order: 'call', node: 'n2', line: 'set x 1' }, /^OK \(revision \d+\)$/],
      [{ order: 'lead', node: 'n1' }, 'n1 is now the leader.'],
      [{ order: 'pause', node: 'n3' }, 'n3 is paused.'],
      [{ order: 'resume', node: 'n3' }, 'Resumed n3.'],
      [{ order: 'crash', node: 'n3' }, 'n3 is down.'],
      [{ order: 'restart', node: 'n3' }, 'Restarted n3.'],
      [{ order: 'isolate', node: 'n3' }, 'n3 is cut off from n1 and n2.'],
      [{ order: 'heal' }, 'All faults were healed.'],
      [{ order: 'link', between: ['n1', 'n2'], fault: 'cut' }, 'n1 is cut off from n2.'],
      [
        { order: 'link', between: ['n1', 'n3'], fault: 'slow' },
        /^all messages between n1 and n3 are delayed /,
      ],
      [
        { order: 'link', between: ['n1', 'n3'], fault: 'lossy' },
        /^30 ?% of messages .* are lost\.$/,
      ],
      [{ order: 'disk', node: 'n2', fault: 'slow' }, 'the disk of n2 is slow.'],
      [{ order: 'disk', node: 'n2', fault: 'sound' }, "n2's disk is healthy again."],
      [{ order: 'heal', fault: 'nothing' }, 'The fault is no longer active.'],
      [{ order: 'heal' }, 'All faults were healed.'],
      [{ order: 'pace', hopMs: 20 }, 'Each message takes 20 ms.'],
      [{ order: 'pace', hopMs: 0 }, 'The cluster runs at normal speed.'],
    ];

    for (const [order, expected] of orders) {
      const { isDone, text } = await give(page.url, order);
      t.true(isDone, text);
      if (typeof expected === 'string') t.is(text, expected);
      else t.regex(text, expected);
    }

    t.is(await cluster.get('x'), 1);
    t.deepEqual(cluster.faults, []);
  },
);

test.serial(
  'dashboard commands add, promote and replace nodes, and the recording shows each membership step',
  async (t) => {
    await using cluster = await steadyCluster({ size: 1 });
    await using page = await dashboard(cluster);
    const viewer = await watch(page.url);
    // The cluster may not emit an event for a very short joint phase, so compare with the events that
    // it did emit.
    const told: string[] = [];
    cluster.on('configuration-changed', ({ configuration: { outgoing, voters } }) => {
      if (outgoing) told.push(`${outgoing} to ${voters}`);
    });
    const respond = async (order: Order): Promise<string> => (await give(page.url, order)).text;

    t.is(await respond({ order: 'add', isLearner: true }), 'Added n2 as a learner.');
    t.is(
      await respond({ order: 'remove', node: 'n1' }),
      'Could not remove n1. It is the only voter.',
    );
    t.is(
      await respond({ order: 'promote', node: 'n1' }),
      'Could not promote n1. It is not a learner.',
    );
    t.is(await respond({ order: 'promote', node: 'n2' }), 'Promoted n2 to a voter.');
    t.is(await respond({ order: 'replace', node: 'n2' }), 'Replaced n2 with n3.');
    t.like(await give(page.url, { order: 'remove', node: 'n2' }), { isDone: false });
    await cluster.removeNode('n1');
    const last = await viewer.sees(({ members, logs }) => {
      return String(members.nodes) === 'n3' && logs.get('n3')?.entries.at(-1) !== undefined;
    });

    t.deepEqual([...last.nodes.keys(), ...last.logs.keys()], ['n3', 'n3']);
    const joints = viewer.events.flatMap((event) => {
      return event.kind === 'members' && event.outgoing
        ? `${event.outgoing} to ${event.voters}`
        : [];
    });
    t.deepEqual([...new Set(joints)], [...new Set(told)]);
    t.deepEqual(
      viewer.events.filter(({ kind }) => kind === 'fault'),
      [],
    );
  },
);

soak(
  'if adding a node is aborted and then repeated with the same name, the node appears in the recording again',
  async (t) => {
    await using cluster = await steadyCluster({ size: 1 });
    await using page = await dashboard(cluster);
    const viewer = await watch(page.url);
    // Isolate the new node, so that it never catches up and looks the same in each round.
    cluster.on('node-started', ({ nodeId }) => void cluster.isolate([nodeId]));

    for (let round = 0; round < 2; round += 1) {
      const ending = new AbortController();
      const adding = t.throwsAsync(cluster.addNode('spare', { signal: ending.signal }));
      await viewer.sees(({ nodes, logs }) => nodes.has('spare') && logs.has('spare'));
      const second = await give(page.url, { order: 'add' });
      await cluster.crash(['spare'], { restart: false });
      t.is(stateOf(cluster, 'spare'), 'down');
      ending.abort(new Error('given up'));
      await adding;

      t.regex(second.text, /Another membership change/);
      await viewer.sees(({ nodes, logs }) => nodes.size === 1 && logs.size === 1);
    }
  },
);

soak('the heal command restarts a node that a full disk has stopped', async (t) => {
  await using cluster = await steadyCluster({ size: 3, dataDir: directoryOf(t) });
  await using page = await dashboard(cluster);
  const node = cluster.nodes.find((id) => id !== cluster.leaderId) ?? '';
  const down = cluster.once('node-down');
  await give(page.url, { order: 'disk', node, fault: 'full' });
  await Promise.all([cluster.set('x', 1), down]);

  const result = await give(page.url, { order: 'heal' });

  t.deepEqual(result, { isDone: true, text: 'All faults were healed.' });
  t.is(stateOf(cluster, node), 'running');
});

soak('a command that cannot be executed responds with the reason', async (t) => {
  await using cluster = await steadyCluster({ size: 2 });
  await using page = await dashboard(cluster);

  const noDisk = await give(page.url, { order: 'disk', node: 'n1', fault: 'full' });
  const noNode = await give(page.url, { order: 'crash', node: 'n9' });
  const noOrder = await give(page.url, { order: 'shout' } as unknown as Order);
  const nothing = await give(page.url, { order: 'check' });

  t.deepEqual(noDisk, {
    isDone: false,
    text: 'Cannot inject a disk fault, because n1 keeps its data in memory. Disk faults need a cluster with a data directory.',
  });
  t.deepEqual(noNode, { isDone: false, text: "crash.node is 'n9'; expected one of n1, n2" });
  t.regex(noOrder.text, /^order is 'shout'; expected one of pause, /);
  t.deepEqual(nothing, {
    isDone: false,
    text: 'Cannot check linearizability, because there are no recent calls to check. Start the clients first.',
  });
});

soak(
  'a viewer that connects late gets earlier events, then new ones, and the verdict of a linearizability check',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    await using page = await dashboard(cluster, { isAlwaysRecording: true });
    await cluster.set('</script><b>', '\n\ndata: []\n\n');

    const viewer = await watch(page.url);
    await viewer.sees(({ logs }) => {
      return logs.size === 3 && logs.get('n1')?.entries.at(-1)?.text === 'set </script><b>';
    });
    await give(page.url, { order: 'load', isOn: true });
    // Only the keys of these clients have a tilde.
    await viewer.finds('call', ({ text }) => text.includes('~'));
    await give(page.url, { order: 'load', isOn: false });
    await give(page.url, { order: 'check' });
    const { verdict, nodes } = await viewer.sees((scene) => scene.verdict !== undefined);

    t.like(verdict, { verdict: 'linearizable', reason: '' });
    t.true((verdict?.operations ?? 0) > 0);
    t.deepEqual([...nodes.keys()], ['n1', 'n2', 'n3']);
  },
);

test.serial(
  'with hasClients, the demo clients start for the first viewer, but not again for a later one @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    await using page = await dashboard(cluster, { hasClients: true, isAlwaysRecording: true });
    t.is(await cluster.count({}), 0);

    const first = await watch(page.url);
    await first.sees(({ hasClients }) => hasClients);
    await give(page.url, { order: 'load', isOn: false });
    const second = await watch(page.url);
    await give(page.url, { order: 'pace', hopMs: 1 });

    t.false((await second.sees(({ hopMs }) => hopMs === 1)).hasClients);
  },
);

soak(
  'closing the dashboard undoes its faults and removes its demo data, but keeps those of the application',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    await cluster.transferLeadership('n3', { timeoutMs: 60_000 });
    await cluster.set('own', 1);
    const own = cluster.link({ delayMs: 1 });
    const page = await dashboard(cluster);
    await give(page.url, { order: 'crash', node: 'n1' });
    await give(page.url, { order: 'pause', node: 'n2' });
    await give(page.url, { order: 'link', between: ['n1', 'n2'], fault: 'cut' });
    await give(page.url, { order: 'load', isOn: true });
    await give(page.url, { order: 'pace', hopMs: 100 });

    await page.close();

    t.deepEqual([stateOf(cluster, 'n1'), stateOf(cluster, 'n2')], ['running', 'running']);
    t.deepEqual(cluster.faults, [own]);
    t.is(cluster.hopMs, 0);
    t.is(await cluster.count({}), 1);
    await t.throwsAsync(ask(page.url), { code: 'ECONNREFUSED' });
  },
);

test.serial(
  'a dashboard closes with its cluster, and cannot be opened for a closed cluster',
  async (t) => {
    const cluster = await steadyCluster({ size: 1, name: '</title><script>' });
    const page = await dashboard(cluster);
    const { text } = await ask(page.url);

    await cluster.close();
    await page.close();

    t.true(text.includes('<title>&lt;/title&gt;&lt;script&gt;</title>'));
    await t.throwsAsync(ask(page.url), { code: 'ECONNREFUSED' });
    await t.throwsAsync(dashboard(cluster), { code: 'RAFT_STOPPED' });
    await t.throwsAsync(dashboard({} as Cluster), { code: 'RAFT_INVALID_OPTION' });
  },
);
