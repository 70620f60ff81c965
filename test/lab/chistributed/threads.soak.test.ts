/**
 * Tests the cluster features that chistributed scripts rely on, using real nodes on threads:
 * partitions that hold messages back, injected messages, and starting nodes one by one.
 */
import test from 'ava';
import { systemClock } from '../../../src/base/time/clock.ts';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { Printer } from '../../../src/lab/chistributed/printer.ts';
import type { QueuedMessage } from '../../../src/lab/chistributed/runtime.ts';
import { ThreadRuntime } from '../../../src/lab/chistributed/threads.ts';
import type { ReleasableFault } from '../../../src/lab/faults/nemesis.ts';
import { until } from '../../support/until.ts';

const nodes = ['a', 'b', 'c'];

/** Creates a cluster as a script would, with none of its nodes running. */
async function open(names: readonly string[] = nodes): Promise<Cluster> {
  const silent = { write: () => {} };
  const output = {
    stdout: silent,
    stderr: silent,
    logLevel: 'warning',
    clock: systemClock,
  } as const;
  return (await new ThreadRuntime().prepare(names, new Printer(output))(1)) as Cluster;
}

async function running(names: readonly string[] = nodes): Promise<Cluster> {
  const cluster = await open(names);
  await cluster.restart([...names]);
  await cluster.waitForLeader();
  return cluster;
}

function cut(cluster: Cluster, name: string, side1: string[], side2: string[]): ReleasableFault {
  return cluster.partition({ kind: 'symmetric', groups: [side1, side2] }, { mode: 'hold', name });
}

function heldBetween(cluster: Cluster, ...ends: readonly string[]): QueuedMessage[] {
  return cluster.held().filter(({ source, destination }) => {
    return ends.includes(source) && ends.includes(destination);
  });
}

test('a message held by two partitions is dropped as soon as one of them is removed', async (t) => {
  await using cluster = await running();
  // Followers do not talk to each other, so a and b exchange messages only if one of them leads.
  await cluster.transferLeadership('b');
  const first = cut(cluster, 'p', ['a'], ['b', 'c']);
  const other = cut(cluster, 'q', ['a'], ['b']);
  const isHeld = (...ends: string[]): true | undefined =>
    heldBetween(cluster, ...ends).length > 0 || undefined;
  await until(() => isHeld('a', 'b'));
  await until(() => isHeld('a', 'c'));

  first.release({ deliver: false });

  // The event loop has not run since the release, so any held message would be an old one.
  t.deepEqual(heldBetween(cluster, 'a', 'b'), []);
  t.deepEqual(heldBetween(cluster, 'a', 'c'), []);
  // The other partition still holds back new messages.
  await until(() => isHeld('a', 'b'));
  other.release({ deliver: true });
  t.deepEqual(cluster.held(), []);
});

test('held messages are listed in the order in which they were sent, with readable contents', async (t) => {
  await using cluster = await running();
  const leader = await cluster.waitForLeader();
  const [follower = '', ...others] = nodes.filter((node) => node !== leader);
  await cluster.set('A', 'before', { node: leader });
  const partition = cut(cluster, 'p', [follower], [leader, ...others]);
  await cluster.set('A', 'missed', { node: leader });

  const held = await until(() => {
    const records = cluster.held().map(({ record }) => record);
    const beats = records.filter(({ type, fields }) => {
      return type === 'appendEntries' && !Object.hasOwn(fields, 'prevLogIndex');
    });
    return beats.length > 3 ? { records, beats } : undefined;
  });

  const sentAt = held.beats.map(({ fields }) => Number(fields['sentAt']));
  t.deepEqual(
    sentAt,
    sentAt.toSorted((one, next) => one - next),
  );
  t.true(sentAt[0] !== sentAt.at(-1));
  const entries = held.records.flatMap(({ fields }) => fields['entries'] ?? []) as {
    commands?: object[];
  }[];
  t.deepEqual(entries.at(0)?.commands?.at(-1), { op: 'set', key: 'A', value: 'missed' });
  partition.release({ deliver: true });
  t.is(await cluster.get('A', { node: follower }), 'missed');
});

test('an injected requestVote with a higher term causes an election, after which the cluster still works', async (t) => {
  await using cluster = await running();
  const source = await cluster.waitForLeader();
  const [destination = ''] = nodes.filter((node) => node !== source);
  const fields = { term: 500, lastLogIndex: 0, lastLogTerm: 0, isTransfer: true };

  t.true(cluster.inject({ type: 'requestVote', source, destination, fields }));

  // The higher term forces an election, and all nodes adopt it.
  await cluster.waitForLeader({ afterTerm: 499 });
  await cluster.set('A', '1', { node: destination });
  t.is(await cluster.get('A', { node: source }), '1');
});

test('inject() returns false for a node that is down, and the node stays down', async (t) => {
  await using cluster = await running();
  await cluster.crash(['c'], { restart: false });

  const fields = { term: 900 };
  t.false(cluster.inject({ type: 'timeoutNow', source: 'a', destination: 'c', fields }));

  t.is(cluster.status().nodes.find(({ id }) => id === 'c')?.state, 'down');
});

test('nodes stay down until they are started, so a request fails while only one of three is running', async (t) => {
  await using cluster = await open();
  await cluster.restart(['a']);

  const states = cluster.status().nodes.map(({ id, state }) => [id, state]);

  t.deepEqual(states, [
    ['a', 'running'],
    ['b', 'down'],
    ['c', 'down'],
  ]);
  const error = await t.throwsAsync(cluster.get('A', { node: 'a' }));
  t.regex(String((error as { code?: string }).code), /^RAFT_(?:NO_QUORUM|NO_LEADER|TIMEOUT)$/);
});

test('nodes can have names such as c2 that look like client ids', async (t) => {
  await using cluster = await running(['c2', 'c3', 'c4', 'c5']);

  await cluster.set('A', '1', { node: 'c5' });

  t.is(await cluster.get('A', { node: 'c2' }), '1');
});
