/**
 * Tests how `balsa status` and the dashboard report host failovers (takeovers), in which another
 * process takes over a store. Each has a downtime and a cause, either `crash` or `deployment`. A
 * deployment is an orderly exit of the previous process.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext } from 'ava';
import { openStore } from '../../../src/index.ts';
import { storeClient } from '../../lab/live/store-client.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { lineWith, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { kill, patient, placeOf, statusOf } from './running.ts';

const causes = [
  ['close', 'deployment'],
  ['kill', 'crash'],
  ['0', 'deployment'],
  ['throw', 'crash'],
  ['143', 'deployment'],
  ['1', 'crash'],
  ['close', 'deployment'],
];

async function begin(t: ExecutionContext, dataDir: string, mode = 'shared'): Promise<ChildProcess> {
  const file = fileURLToPath(new URL('../fixtures/ends.ts', import.meta.url));
  const program = spawn(process.execPath, [file, dataDir, mode]);
  t.teardown(() => kill(program));
  await once(program.stdout, 'data');
  return program;
}

async function end(program: ChildProcess, way: string): Promise<void> {
  program.stdin.write(way);
  await once(program, 'exit');
}

/** Waits for the new host, which knows the downtime only when it is ready. */
function takeoversAfter(dataDir: string, { pid }: ChildProcess) {
  return until(async () => {
    const { takeovers = [] } = await statusOf(['--data-dir', dataDir, ...patient]);
    return takeovers[0]?.pidBefore === pid && takeovers[0].downtimeMs !== null && takeovers;
  });
}

test.serial(
  'balsa status reports a host crash and how long the store was unavailable @slow',
  async (t) => {
    const { dataDir } = placeOf(t);
    const host = await begin(t, dataDir);
    await using store = await openStore({
      dataDir,
      size: 1,
      threads: 0,
      shared: true,
      retry: true,
    });
    const beganAt = Date.now();

    await end(host, 'throw');
    await store.increment('starts');

    const [takeover] = await takeoversAfter(dataDir, host);
    t.like(takeover, { cause: 'crash', pid: process.pid });
    t.true(takeover.downtimeMs > 0 && takeover.downtimeMs <= Date.now() - beganAt + 2);
    const { stdout } = await balsaHere(['status', '--data-dir', dataDir, ...patient]);
    t.regex(
      stdout,
      /\nhost failover +cause +downtime +new host pid +old host pid\n\S+Z +crash +[\d,.]+ ms/,
    );
  },
);

soak(
  'each way for a host to exit is classified as crash or deployment, and the list survives later failovers',
  async (t) => {
    const { dataDir } = placeOf(t);
    let host = await begin(t, dataDir);
    let takeovers = [];

    for (const [way] of causes) {
      const next = await begin(t, dataDir);
      await end(host, way);
      takeovers = await takeoversAfter(dataDir, host);
      host = next;
    }

    t.deepEqual(
      takeovers.map(({ cause, downtimeMs }) => [cause, downtimeMs > 0]).reverse(),
      causes.map(([, cause]) => [cause, true]),
    );
    await end(host, 'close');
    t.false(existsSync(join(dataDir, '.sockets')));
  },
);

soak('a dashboard reports the restarts of an application whose store is not shared', async (t) => {
  const { dataDir } = placeOf(t);
  let program = await begin(t, dataDir, 'private');
  const running = start(['dashboard', '--data-dir', dataDir]);
  t.teardown(() => kill(running.process));
  const page = storeClient(/http:\S+/.exec(await lineWith(running, 'See the cluster at '))[0]);

  for (const [way, cause] of causes) {
    const { pid } = program;
    await end(program, way);
    program = await begin(t, dataDir, 'private');

    const newest = await until(async () => {
      const [one] = (await page.ask('overview', {})).takeovers;
      return one?.host.pid === program.pid && one.downtimeMs > 0 && one;
    });
    t.like(newest, { cause, before: { pid } }, way);
  }
});

soak(
  'a start after a crash is reported as a failover, even if no other process observed the crash',
  async (t) => {
    const { dataDir } = placeOf(t);
    const takeovers = async () => (await statusOf(['--data-dir', dataDir, ...patient])).takeovers;
    const first = await begin(t, dataDir, 'private');
    t.is(await takeovers(), undefined);
    await end(first, '1');
    t.like(await balsaHere(['set', 'k', '1', '--data-dir', dataDir, ...patient]), { exitCode: 0 });

    const second = await begin(t, dataDir, 'private');
    t.like(await takeovers(), [
      { cause: 'crash', pid: second.pid, pidBefore: null, downtimeMs: null },
    ]);
    await end(second, '0');
    t.false(existsSync(join(dataDir, '.sockets')));

    await begin(t, dataDir, 'private');
    t.is(await takeovers(), undefined);
  },
);
