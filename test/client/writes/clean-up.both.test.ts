/**
 * Tests that cleanup after a call, such as releasing a lock or deleting a partial file, does not
 * make the caller wait beyond its timeout or abort signal. The cleanup continues in the background.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { cleanUp, cleanUpGraceMs } from '../../../src/base/time/clean-up.ts';
import { connect, createCluster } from '../../../src/index.ts';
import { nodeFileSystem } from '../../../src/storage/file-system/file-system.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { ManualClock } from '../manual-clock.ts';

const patient = { threads: 0, retry: true };
const enough = new Error('enough');

for (const [what, limit, expectedMs] of [
  ['an error', { timeoutMs: 0 }, cleanUpGraceMs],
  ['an aborted signal', { signal: AbortSignal.abort() }, cleanUpGraceMs],
  ['a timeout', { timeoutMs: 1_000 }, 1_000],
  ['no timeout', {}, undefined],
] as const) {
  test(`a caller with ${what} waits ${expectedMs ?? 'any'} ms for a cleanup step that hangs`, async (t) => {
    const clock = new ManualClock();
    const beganMs = clock.nowMs();
    let waitedMs: number | undefined;

    void cleanUp(new Promise(() => {}), { clock, ...limit }).then(() => {
      waitedMs = clock.nowMs() - beganMs;
    });
    for (let round = 0; round < 40; round += 1) {
      clock.advance(50);
      clock.advance(0);
      await setImmediate();
    }

    t.is(waitedMs, expectedMs);
    t.is(clock.timers, 0);
  });
}

test('a cleanup step reports its failure only to a caller that is still waiting', async (t) => {
  const clock = new ManualClock();
  const limit = { clock, signal: AbortSignal.abort() };
  let fail = (_: unknown): void => {};
  const step = new Promise((_, reject) => {
    fail = reject;
  });
  await t.throwsAsync(cleanUp(Promise.reject(enough), limit), { is: enough });

  const left = cleanUp(step, limit);
  clock.advance(cleanUpGraceMs);
  fail(enough);

  t.is(await left, undefined);
  t.is(clock.timers, 0);
});

test.serial(
  "withLock() and an 'await using' block finish even while no node responds, and their locks are released later",
  async (t) => {
    await using cluster = await createCluster(patient);
    const stop = new AbortController();
    const { signal } = stop;
    let holders = 0;
    const stalled = until(() => holders === 6).then(() => cluster.pause(cluster.nodes));
    const stall = async (): Promise<string> => {
      holders += 1;
      await stalled;
      return 'done';
    };
    const calls = [
      cluster.withLock('signal', stall, { signal }),
      cluster.withLock('error', () => stall().then(() => Promise.reject(enough))).catch((e) => e),
      cluster.withLock('write', (locked) => stall().finally(() => void locked.set('a', 1)), {
        signal,
      }),
      (async () => {
        await using _ = await cluster.lock('scope', { signal });
        return await stall();
      })(),
      (async () => {
        await using lease = await cluster.lease({ signal });
        await cluster.set('leased', 1, { leaseId: lease.id });
        return await stall();
      })(),
      (async () => {
        await using _ = await cluster.lock('failing scope', { signal });
        await stall();
        throw enough;
      })().catch((error) => error),
    ];

    await stalled;
    stop.abort();

    t.deepEqual(await Promise.all(calls), ['done', enough, 'done', 'done', 'done', enough]);
    cluster.resume(cluster.nodes);
    await until(async () => (await cluster.locks()).length === 0 && !(await cluster.has('leased')));
    t.is(await cluster.get('a'), 1);
  },
);

soak(
  "while no node responds, withLock() finishes at its timeout, and an 'await using' block finishes even without a timeout",
  async (t) => {
    await using cluster = await createCluster(patient);
    const scope = async (): Promise<void> => {
      await using _ = await cluster.lock('scope');
      await cluster.withLock('l', () => cluster.pause(cluster.nodes), { timeoutMs: 3_000 });
      throw enough;
    };

    await t.throwsAsync(scope, { is: enough });

    cluster.resume(cluster.nodes);
    await until(async () => (await cluster.locks()).length === 0);
  },
);

test.serial(
  'close() waits for a lock release that is still running in the background',
  async (t) => {
    await using cluster = await createCluster({ ...patient, requestTimeoutMs: 60_000 });
    const client = await connect(await cluster.port(), { retry: true });
    const code = async (): Promise<never> => {
      await cluster.crash(cluster.nodes, { restart: false });
      throw enough;
    };
    await t.throwsAsync(client.withLock('l', code, { ttlMs: 600_000 }), { is: enough });

    await Promise.all([client.close(), cluster.restart(cluster.nodes)]);

    t.deepEqual(await cluster.locks(), []);
  },
);

/** Stalls every sync of a matching file until the returned function is called. */
function stallSyncs(t: ExecutionContext, paths: RegExp, onStall: () => void): () => void {
  const { open } = nodeFileSystem;
  const stalled: (() => void)[] = [];
  let isOver = false;
  nodeFileSystem.open = (path, ...others) => {
    const file = open(path, ...others);
    const sync = file.syncLater.bind(file);
    file.syncLater = (done) => {
      if (isOver || !paths.test(path)) return sync(done);
      stalled.push(() => sync(done));
      onStall();
    };
    return file;
  };
  const end = (): void => {
    isOver = true;
    nodeFileSystem.open = open;
    for (const sync of stalled.splice(0)) sync();
  };
  t.teardown(end);
  return end;
}

test.serial(
  'a signal aborts exportSnapshot() while the disk is stalled, and the partial file is removed later',
  async (t) => {
    const directory = directoryOf(t);
    await using cluster = await createCluster({ size: 1, threads: 0 });
    const stop = new AbortController();
    const endStall = stallSyncs(t, /backup/, () => stop.abort(enough));

    const exporting = cluster.exportSnapshot(join(directory, 'backup'), { signal: stop.signal });

    await t.throwsAsync(exporting, { is: enough });
    endStall();
    await until(() => readdirSync(directory).length === 0);
  },
);

soak(
  'an aborted addNode() rejects even if the disk stalls while the change is being rolled back',
  async (t) => {
    const dataDir = directoryOf(t);
    await using cluster = await createCluster({ dataDir, threads: 0, requestTimeoutMs: 60_000 });
    const stop = new AbortController();
    let endStall = (): void => {};
    void cluster.once('node-added').then(() => {
      endStall = stallSyncs(t, /members\.json/, () => {});
      stop.abort(enough);
    });

    await t.throwsAsync(cluster.addNode('new', { signal: stop.signal }), { is: enough });

    endStall();
    await cluster.addNode('next');
    t.deepEqual(cluster.nodes, ['n1', 'n2', 'n3', 'next']);
    t.false(existsSync(join(dataDir, 'new')));
  },
);
