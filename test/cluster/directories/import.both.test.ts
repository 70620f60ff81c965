/** `importSnapshot` replaces the state of a running cluster, whole or not at all. */
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { Cluster } from '../../../src/cluster/cluster.js';
import { createCluster } from '../../../src/cluster/create-cluster.js';
import { EncodedValue } from '../../../src/protocol/value.js';
import { StateMachine } from '../../../src/state-machine/state-machine.js';
import { all, inShort } from '../../api/suite/stage.js';
import { apply, type Command, payloadOf, set } from '../../protocol/batches.js';
import { restore, snapshotOf } from '../../protocol/snapshots.js';
import { directoryOf } from '../../support/directory.js';
import { soak, test } from '../../support/soak.js';

const quick = { size: 1, threads: 0 };
const small = { entryBytesMax: 2 ** 13, checkpointBytes: 2 ** 13, requestTimeoutMs: 30_000 };
const rejected = { details: { outcome: 'rejected' } };

async function exported(t: ExecutionContext, cluster: Cluster): Promise<string> {
  const file = join(directoryOf(t), 'backup');
  await cluster.exportSnapshot(file);
  return file;
}

function fill(cluster: Cluster, count: number): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, at) => cluster.set(`k${at}`, `v${at}`)));
}

function machineOf(name: string, restoreCode = ''): URL {
  const source = `export function createStateMachine() {
    let total = 0;
    return {
      name: '${name}',
      apply: (by) => (total += by),
      query: () => total,
      snapshot: () => Uint8Array.of(total),
      restore(state) { total = state[0]; ${restoreCode} },
    };
  }`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}

test('an import is one revision, which a watch sees, and leaves locks alone', async (t) => {
  await using source = await createCluster(quick);
  await source.set('', 'first');
  await source.set('large', 'x'.repeat(400_000));
  await source.set('token', 1, { ttlMs: 3_600_000 });
  await source.lock('theirs');
  const file = await exported(t, source);
  await using cluster = await createCluster({ ...quick, ...small });
  const lock = await cluster.lock('ours');
  const { revision } = await cluster.set('old', 1);
  const watch = cluster.watch({ gte: 'm' });

  await cluster.importSnapshot(file);

  const { value: seen } = await watch.next();
  t.deepEqual([seen.revision, inShort(seen)], [revision + 1, 'token=1 -old']);
  t.truthy((await cluster.entry('token'))?.leaseId);
  t.false(lock.signal.aborted);
  await lock.release();
  t.deepEqual(await all(cluster.keys()), ['', 'large', 'token']);
  t.is(await cluster.get('large'), 'x'.repeat(400_000));
});

soak('an import survives a crash of the leader, a node that is away, and a restart', async (t) => {
  const options = { ...small, dataDir: directoryOf(t), threads: 0 };
  const cluster = await createCluster(options);
  await fill(cluster, 3_000);
  const file = await exported(t, cluster);
  await cluster.set('later', 1);
  const { index } = await cluster.set('k0', 'changed');

  const importing = cluster.importSnapshot(file);
  await cluster.waitForApplied(index + 3);
  const away = await cluster.crash(await cluster.waitForLeader(), { restart: false });
  await importing;
  await cluster.restart(away);
  await cluster.waitForConverged();
  await cluster.close();

  await using again = await createCluster(options);
  t.deepEqual(await again.getMany(['k0', 'k2999', 'later']), ['v0', 'v2999', undefined]);
});

soak('an import that fails changes nothing, and leaves nothing behind', async (t) => {
  await using cluster = await createCluster({ ...quick, ...small, snapshotBytesMax: 400_000 });
  await fill(cluster, 2_000);
  const file = await exported(t, cluster);
  const { index } = await cluster.set('k0', 'changed');
  const sizeOf = async () => (await cluster.exportSnapshot(`${file}-again`)).byteLength;
  const before = await sizeOf();
  const controller = new AbortController();

  const aborted = cluster.importSnapshot(file, { signal: controller.signal, timeoutMs: 2 ** 40 });
  const importStep = cluster.client.importStep.bind(cluster.client);
  cluster.client.importStep = async (step, call) => {
    const answer = await importStep(step, call);
    if (answer.index > index + 2) controller.abort();
    return answer;
  };
  t.is(await aborted.catch((error) => error), controller.signal.reason);
  await cluster.delete('nothing');

  t.true((await sizeOf()) < before + 1_000);
  t.like(await t.throwsAsync(cluster.importSnapshot(file, { timeoutMs: 1 })), rejected);
  await t.throwsAsync(cluster.importSnapshot(`${file}-gone`), { code: 'RAFT_STORAGE_FAILED' });
  await t.throwsAsync(cluster.importSnapshot(''), { code: 'RAFT_INVALID_OPTION' });
  await fill(cluster, 9_000);
  await cluster.set('k0', 'changed');
  t.like(await t.throwsAsync(cluster.importSnapshot(file)), {
    code: 'RAFT_OVERLOADED',
    ...rejected,
  });
  t.is(await cluster.get('k0'), 'changed');
});

soak('an export with a different codec is rejected', async (t) => {
  await using source = await createCluster({ ...quick, codec: 'json' });
  await using cluster = await createCluster(quick);

  const error = await t.throwsAsync(cluster.importSnapshot(await exported(t, source)));

  t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option: 'codec' } });
});

soak('custom machines are replaced together with the keys, or not at all', async (t) => {
  const open = (machines: Record<string, URL>) => createCluster({ ...quick, machines });
  await using source = await open({ a: machineOf('sum'), b: machineOf('sum') });
  await source.machine('a').submit(5);
  await source.machine('b').submit(6);
  const file = await exported(t, source);
  await source.machine('a').submit(1);
  const picky = machineOf('sum', "if (total === 6) throw new Error('not six');");
  await using failing = await open({ a: machineOf('sum'), b: picky });
  await failing.set('k', 1);

  await source.importSnapshot(file);
  const error = await t.throwsAsync(failing.importSnapshot(file), {
    // Sessions store this text, so it must not change between releases.
    message: /the restore of the state machine failed: not six/,
  });

  t.is(await source.machine('a').query(0), 5);
  t.like(error, { code: 'RAFT_MACHINE_FAILED', ...rejected });
  const state = [failing.machine('a').query(0), failing.machine('b').query(0), failing.get('k')];
  t.deepEqual(await Promise.all(state), [0, 0, 1]);
  const sum = machineOf('sum');
  for (const machines of [{}, { a: sum, b: machineOf('other') }, { a: sum, b: sum, c: sum }]) {
    await using other = await open(machines);
    await t.throwsAsync(other.importSnapshot(file), { code: 'RAFT_WRONG_MACHINE' });
  }
});

/** The commands that import one key, in two parts. */
function stepsOf(id: string): Command[] {
  const { bytes, end } = payloadOf([{ commands: [set('from', id)] }]);
  const stage = (start: number, stop: number): Command => {
    const value = new EncodedValue(bytes.subarray(start, stop));
    return { kind: 'stage', key: id, value, args: [start, end, 1e6, 1_000] };
  };
  return [stage(0, 16), stage(16, end), { kind: 'adopt', key: id, args: [end] }];
}

test('the parts of an import are in a snapshot, and only the last import goes on', (t) => {
  const [first, second] = [stepsOf('first'), stepsOf('second')];
  const [machine, heir] = [new StateMachine(), new StateMachine()];
  apply(machine, 1, { commands: [...first.slice(0, 1), ...second.slice(0, 1)] });

  restore(heir, snapshotOf(machine));
  const answers = apply(heir, 2, { commands: [...first.slice(1), ...second.slice(1)] });

  t.deepEqual(
    answers.map(({ outcome }) => outcome),
    ['mismatch', 'mismatch', 'done', 'ok'],
  );
  t.deepEqual([...heir.entries()], [['from', 'second']]);
});

test('the parts of an import whose process has died are dropped in time', (t) => {
  const steps = stepsOf('dead');
  const machine = new StateMachine();
  apply(machine, 1, { commands: steps.slice(0, 2) });

  const [answer] = apply(machine, 2, { commands: steps.slice(2), timeMs: 1_001 });

  t.is(answer?.outcome, 'mismatch');
});
