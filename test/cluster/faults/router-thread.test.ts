/**
 * Tests the router thread, which applies network delays and rules so that they keep working while
 * the application's thread is blocked. A viewer is an `onMessage()` listener. A rule, added with
 * `cluster.rule()`, drops, delays or holds the messages that match it. Held messages wait until the
 * rule is released.
 */
import test from 'ava';
import { connect } from '../../../src/index.ts';
import { steadyCluster } from '../../lab/live/steady-cluster.ts';

const steady = (options) => steadyCluster({ threads: 1, heartbeatMs: 10, ...options });

/** Blocks this thread until the followers have responded to 20 more heartbeats. */
function talksWhileBlocked(cluster) {
  const { leaderId } = cluster.status();
  const responses = () =>
    cluster
      .traffic()
      .reduce((sum, link) => sum + (link.source === leaderId ? 0 : link.messages), 0);
  const [goal, endMs] = [responses() + 20, performance.now() + 20_000];
  const word = new Int32Array(new SharedArrayBuffer(4));
  while (responses() < goal && performance.now() < endMs) Atomics.wait(word, 0, 0, 5);
  return responses() >= goal;
}

function threadsStarted(t) {
  const threads = [];
  const note = (thread) => threads.push(thread);
  process.on('worker', note);
  t.teardown(() => process.off('worker', note));
  return threads;
}

test.serial(
  "delayed messages are delivered while the application's thread is blocked @slow",
  async (t) => {
    await using cluster = await steady();

    cluster.link({ delayMs: 0.25 });

    t.true(talksWhileBlocked(cluster));
  },
);

test.serial(
  'a delayed message waits for the onMessage listener, which can still hold it back @slow',
  async (t) => {
    await using cluster = await steady();
    cluster.link({ delayMs: 0.25 });
    const seen = new Promise((resolve) => {
      const viewer = cluster.onMessage(({ kind, source, destination, at, arrivesAt }) => {
        if (kind !== 'append-entries') return;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
        viewer[Symbol.dispose]();
        const cut = cluster.isolate(source, { mode: 'hold' });
        const held = cluster.held().filter((one) => one.destination === destination);
        resolve([(arrivesAt - at).toFixed(3), held.at(-1)?.record.type]);
        cut.release();
      });
    });

    await cluster.set('k', 1);

    t.deepEqual(await seen, ['0.250', 'appendEntries']);
    t.true(talksWhileBlocked(cluster));
  },
);

test.serial(
  'a message without a delay is delivered even if the onMessage listener cuts its link @slow',
  async (t) => {
    await using cluster = await steady();
    cluster.link({ delayMs: 0 });
    const heldAtCut = new Promise((resolve) => {
      const viewer = cluster.onMessage(({ source }) => {
        viewer[Symbol.dispose]();
        using _ = cluster.isolate(source, { mode: 'hold' });
        resolve(cluster.held().length);
      });
    });

    await cluster.set('k', 1);

    t.is(await heldAtCut, 0);
  },
);

test.serial(
  'link delays start one router thread, which exits with the cluster, while isolate() does not start one @slow',
  async (t) => {
    await using cluster = await steady();
    const threads = threadsStarted(t);
    cluster.isolate('random follower');
    await cluster.set('k', 1);
    t.is(threads.length, 0);

    cluster.link({ delayMs: 1 });
    cluster.heal();
    const fault = cluster.link({ delayMs: 2 });
    await cluster.set('k', 2);
    await cluster.close();

    t.deepEqual(
      threads.map(({ threadId }) => threadId),
      [-1],
    );
    t.true(fault.isInstalled);
    fault.release();
    t.false(fault.isInstalled);
  },
);

for (const threads of [0, 1]) {
  test.serial(
    `with a link delay, no write completes faster than a round trip (threads: ${threads}) @slow`,
    async (t) => {
      await using cluster = await steady({ threads });
      const started = threadsStarted(t);
      for (const delayMs of [0.25, 1.5, 3]) {
        using _ = cluster.link({ delayMs });
        for (let round = 0; round < 20; round++) {
          const beganMs = performance.now();
          await cluster.set('k', round);
          t.true(performance.now() - beganMs >= 2 * delayMs);
        }
      }
      t.is(started.length, threads);
    },
  );
}

test.serial(
  'held messages are kept when a rule with a content() filter is added, and that filter may remove its own rule @slow',
  async (t) => {
    await using cluster = await steady();
    cluster.link({ delayMs: 1 });
    const hold = cluster.rule({ kinds: ['append-entries'], effect: { kind: 'hold' } });
    const isHeld = new Promise((resolve) => {
      const viewer = cluster.onMessage(({ arrivesAt }) => arrivesAt ?? resolve(viewer));
    });
    const write = cluster.set('k', 1);
    (await isHeld)[Symbol.dispose]();
    const [first] = cluster.held();

    await new Promise((resolve) => {
      const content = () => resolve(rule.release()) ?? true;
      const rule = cluster.rule({ effect: { kind: 'delay', delay: 50 }, content });
    });
    await new Promise(setImmediate);

    t.true(talksWhileBlocked(cluster));
    t.deepEqual(cluster.held()[0].record, first.record);
    hold.release();
    await write;
  },
);

test.serial(
  'existing rules apply to a client that connects later, and a drop rule with skip: 1 makes it lose its lock @slow',
  async (t) => {
    await using cluster = await steady();
    cluster.link({ between: 'everyone', delayMs: 1 });
    await using client = await connect(await cluster.port());
    const lock = await client.lock('k', { ttlMs: 100 });
    const isLost = new Promise((resolve) => lock.signal.addEventListener('abort', resolve));

    using _ = cluster.rule({ between: { from: client }, effect: { kind: 'drop' }, skip: 1 });
    for (const value of [1, 2]) await client.set('k', value, { timeoutMs: 100 }).catch(() => {});

    await isLost;
    t.throws(() => client.peek('k'));
  },
);
