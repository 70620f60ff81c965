/**
 * Tests `recordCluster()`, which turns the activity of a running cluster into the recording (a
 * stream of events) that the dashboard displays. In slow motion, the cluster delays every message
 * so that it can be followed on the page.
 */
import { tracingChannel } from 'node:diagnostics_channel';
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { recordCluster } from '../../../src/lab/live/recorder.ts';
import type { FaultEvent } from '../../../src/lab/recording/recording.ts';
import { Projector } from '../../../src/lab/recording/scene.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';
import { steadyCluster } from './steady-cluster.ts';
import { Viewer } from './viewer.ts';

test.serial('a recording shows the leader, the votes, and the tail of each log', async (t) => {
  await using cluster = await steadyCluster({ size: 3 });
  const viewer = new Viewer();
  using _recording = recordCluster(cluster, { onEvents: viewer.watch });

  await cluster.set('seats/12', 'Ann');
  const scene = await viewer.sees(({ logs, load, lastCall }) => {
    const ends = [...logs.values()].filter(
      ({ entries }) => entries.at(-1)?.text === 'set seats/12',
    );
    return ends.length === 3 && load !== undefined && lastCall !== undefined;
  });

  const leaders = [...scene.nodes.values()].filter(({ role }) => role === 'leader');
  t.deepEqual(
    leaders.map(({ id, leaderId, votedFor }) => [id, leaderId, votedFor]),
    [[cluster.leaderId, cluster.leaderId, cluster.leaderId]],
  );
  t.like(scene.lastCall, { text: 'set seats/12', outcome: 'ok' });
  const times = viewer.events.map(({ at }) => at);
  t.deepEqual(
    times,
    [...times].sort((a, b) => a - b),
  );
});

test.serial('a fault is described in a sentence, even if it ends immediately @slow', async (t) => {
  await using cluster = await steadyCluster({ size: 3 });
  const viewer = new Viewer();
  using _recording = recordCluster(cluster, { onEvents: viewer.watch });
  const faults = (): FaultEvent[] => viewer.events.filter((event) => event.kind === 'fault');

  cluster.isolate('n1').release();
  cluster.link({ between: { from: 'n2', to: 'n3' }, delayMs: 5 });
  await viewer.sees(() => faults().length === 3);

  t.like(faults(), [
    { text: 'n1 is cut off from n2 and n3', isCut: true, isOver: false },
    { text: 'n1 is cut off from n2 and n3', isCut: true, isOver: true },
    { text: 'all messages from n2 to n3 are delayed by 5 ms', isCut: false, links: [['n2', 'n3']] },
  ]);
});

test.serial(
  'a recording shows dead and paused nodes, and the election that follows @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    const first = await cluster.waitForLeader();
    const viewer = new Viewer();
    using _recording = recordCluster(cluster, { onEvents: viewer.watch });

    await cluster.crash(first, { restart: false });
    const dead = await viewer.sees(({ nodes }) => {
      return [...nodes.values()].some(({ role, id }) => role === 'leader' && id !== first);
    });
    await cluster.restart(first);
    await cluster.pause(first);
    const paused = await viewer.sees(({ nodes }) => nodes.get(first)?.state === 'paused');

    t.like(dead.nodes.get(first), { state: 'down', role: 'follower' });
    t.deepEqual(
      [...dead.faults.values()].map(({ text }) => text),
      [`${first} is down`],
    );
    t.deepEqual(
      [...paused.faults.values()].map(({ text }) => text),
      [`${first} is paused`],
    );
    await viewer.finds('election', ({ id, step }) => id !== first && step === 'won');
  },
);

test.serial(
  'in slow motion, a recording shows each message while it is in flight @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 2 });
    await cluster.set('x', 0);
    const viewer = new Viewer();
    using _recording = recordCluster(cluster, { onEvents: viewer.watch });

    using _slow = cluster.slowMotion({ hopMs: 300 });
    await cluster.set('x', 1);
    const append = await viewer.finds('message', ({ text }) => text.endsWith('entries=[1]'));
    await viewer.sees(({ hopMs }) => hopMs === 300);

    t.like(append, { type: 'AppendEntries', from: cluster.leaderId });
    t.regex(append.text, /^term=1 prevLogIndex=\d+ .*entries=\[1\]$/);
    // It was sent after the recording began, and before it was seen.
    const sentAt = (append.until ?? 0) - 300;
    t.true(sentAt >= 0 && sentAt < append.at + 1, `sent at ${sentAt}, seen at ${append.at}`);
  },
);

test.serial(
  'a fault on all links also covers the links of a node that is added later @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 2 });
    const viewer = new Viewer();
    using _recording = recordCluster(cluster, { onEvents: viewer.watch });
    cluster.link({ delayMs: 1 });

    await cluster.addNode('spare', { learner: true });
    const { faults } = await viewer.sees(({ logs }) => logs.has('spare'));

    t.deepEqual(
      [...faults.values()].map(({ links }) => links.length),
      [6],
    );
  },
);

test.serial('a disk fault appears in the recording until it is healed @slow', async (t) => {
  await using cluster = await steadyCluster({ size: 1, dataDir: directoryOf(t) });
  const viewer = new Viewer();
  using _recording = recordCluster(cluster, { onEvents: viewer.watch });

  await cluster.disk('n1', { stallChance: 1, stallMs: 1 });
  const slow = await viewer.sees(({ faults }) => faults.size === 1);
  await cluster.disk('n1', {});
  await viewer.sees(({ faults }) => faults.size === 0);

  t.deepEqual(
    [...slow.faults.values()].map(({ text }) => text),
    ['the disk of n1 is slow'],
  );
});

test.serial(
  'a recorder stops tracing calls through diagnostics_channel when it is disposed or its cluster closes',
  async (t) => {
    const cluster = await steadyCluster({ size: 1 });
    const { start, asyncEnd } = tracingChannel('balsa:call');
    const recording = recordCluster(cluster, { onEvents: () => {} });
    const isWatched = start.hasSubscribers && asyncEnd.hasSubscribers;

    recording[Symbol.dispose]();
    const isWatchedLater = start.hasSubscribers || asyncEnd.hasSubscribers;
    recordCluster(cluster, { onEvents: () => {} });
    await cluster.close();

    t.true(isWatched);
    t.false(isWatchedLater);
    t.false(start.hasSubscribers || asyncEnd.hasSubscribers);
  },
);

test.serial(
  'the writesServed counter in status() counts an atomic commit as one write, and ignores writes that are replayed from the log',
  async (t) => {
    await using cluster = await createCluster({ size: 1, threads: 0 });
    const served = (): number => cluster.status().nodes[0].writesServed;
    await cluster.set('first', 1);
    await until(() => served() > 0 && cluster.status().nodes[0].pending === 0);
    const before = served();

    await cluster.set('a', 1, { once: 'a' });
    await cluster.atomic().set('b', 1).set('c', 1).commit();
    await Promise.all([cluster.set('d', 1), cluster.increment('n')]);
    const { lastApplied } = await cluster.inspect('n1');
    t.is(served() - before, 4);
    await cluster.crash('n1', { restart: false });
    await cluster.restart('n1');
    await cluster.waitForApplied(lastApplied);

    t.is(served(), 0);
  },
);

test.serial(
  'in slow motion, a recording shows election timers, and the reason for a rejected vote @slow',
  async (t) => {
    await using cluster = await createCluster({ electionTimeout: { minMs: 300, maxMs: 600 } });
    await cluster.set('a', 1);
    const viewer = new Viewer();
    using _recording = recordCluster(cluster, { onEvents: viewer.watch });

    const slow = cluster.slowMotion({ hopMs: 500 });
    const { id, span } = await viewer.finds('timer', (timer) => timer.span !== null);
    slow[Symbol.dispose]();
    await viewer.sees(({ timers }) => [...timers.values()].every((timer) => timer.span === null));
    cluster.partition({
      kind: 'links',
      links: cluster.nodes
        .filter((one) => one !== id)
        .map((source) => ({ source, destination: id })),
    });
    const { text } = await viewer.finds('refusal', (refusal) => refusal.id !== id);

    const slowness = 1 + (3 * 500) / (300 - cluster.options.heartbeatMs);
    const timeoutMs = Math.round((span.to - span.from) / slowness);
    t.true(timeoutMs >= 300 && timeoutMs <= 600, `${timeoutMs}`);
    t.regex(text, /^n\d rejected n\d's (pre-)?vote request for term \d+: n\d/);
  },
);

test.serial(
  'the winner of an election is already shown as the leader at the time of the election event @slow',
  async (t) => {
    await using cluster = await steadyCluster({ size: 3 });
    const leader = await cluster.waitForLeader();
    const next = cluster.nodes.find((id) => id !== leader);
    const viewer = new Viewer();
    using _recording = recordCluster(cluster, { onEvents: viewer.watch });

    await cluster.transferLeadership(next);
    const { at } = await viewer.finds('election', ({ id, step }) => id === next && step === 'won');

    const projector = new Projector();
    projector.add(viewer.events);
    t.is(projector.sceneAt(at).nodes.get(next).role, 'leader');
  },
);
