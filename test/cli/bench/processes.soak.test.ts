/**
 * Tests `balsa bench processes`, which measures a store shared by several processes and compares it
 * with Redis. A takeover is a host failover.
 */
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Participant } from '../../../benchmarks/jobs/participant.ts';
import { processes } from '../../../benchmarks/processes.ts';
import { directoryOf } from '../../support/directory.ts';
import { until } from '../../support/until.ts';
import { balsa, start } from '../balsa.ts';
import { checkFigures } from './figures.ts';

const tiny = ['bench', 'processes', ...processes.tiny.split(' ')];

test.serial(
  "without Redis, the Redis rows read 'not installed', and every other row has a ratio to its reference measurement",
  async (t) => {
    const env = { PATH: directoryOf(t), TMPDIR: directoryOf(t) };

    const ended = await balsa([...tiny, '--json'], { env });

    checkFigures(t, processes, ended);
    const { rows } = processes.table([JSON.parse(ended.stdout)]);
    t.deepEqual(
      rows.map(
        ([what, , reference, its, ratio]) => `${what} / ${reference}${ratio ? '' : `: ${its}`}`,
      ),
      [
        ...['sets', 'increments', 'gets'].flatMap((calls) =>
          ['1', '16', '64', '1,024'].map(
            (count) => `${calls} a second, ${count} in flight / redis: not installed`,
          ),
        ),
        'transactions a second, 256 in flight / redis: not installed',
        'a get from another process / a bare round trip',
        'sets a second from another process / those of the host',
        'sets a second from another process / redis, pipelined: not installed',
        'a takeover, 1,000 keys / an opening, not shared',
        'a takeover with 2 waiting, 1,000 keys / an opening, not shared',
        'sets a second, shared but alone / not shared',
        'gets a second, shared but alone / not shared',
        'an opening, shared, 1,000 keys / an opening, not shared',
        'CPU in a second, idle host and 2 joined / idle, not shared',
        ...[
          'expires of 4 kB',
          'sets with keepTtl',
          'increments with once',
          'sets with once',
        ].flatMap((calls) =>
          ['500 keys', 'one key'].map(
            (keys) => `${calls} a second, ${keys} / redis: not installed`,
          ),
        ),
        'increments with once a second, 4 processes on one key / plain increments',
        'increments with once a second, the slowest of them / the fastest',
        'transactions a second, 4 processes on one key / one process, one at a time',
        'transactions a second, the slowest of them / the fastest',
      ],
    );
    t.deepEqual(readdirSync(env.TMPDIR), []);
  },
);

/** An environment with an empty ioredis, and this script in the place of redis-server. */
function withRedis(t: ExecutionContext, script: string) {
  const folder = directoryOf(t);
  const [program, SEEN] = [join(folder, 'redis-server'), join(folder, 'seen')];
  mkdirSync(join(folder, 'ioredis'));
  writeFileSync(join(folder, 'ioredis', 'index.js'), '');
  writeFileSync(SEEN, '');
  writeFileSync(program, `#!/bin/sh\nif [ "$1" = --version ]; then exit; fi\n${script}\n`);
  chmodSync(program, 0o755);
  const PATH = `${folder}:${process.env['PATH']}`;
  return { PATH, NODE_PATH: folder, SEEN, TMPDIR: directoryOf(t) };
}

test.serial(
  'if redis-server fails to start, the benchmark exits with code 1 and quotes its output',
  async (t) => {
    const env = withRedis(t, 'echo "$@" > "$SEEN"; echo no room >&2; exit 1');

    const ended = await balsa(tiny, { env });

    const stderr = 'balsa: redis-server did not start: no room\n';
    t.deepEqual(ended, { exitCode: 1, stdout: '', stderr });
    t.regex(readFileSync(env.SEEN, 'utf8'), /--appendonly yes --appendfsync always/);
    t.deepEqual(readdirSync(env.TMPDIR), []);
  },
);

test.serial('SIGINT stops redis-server and leaves no temporary directory behind', async (t) => {
  const env = withRedis(t, 'echo $$ > "$SEEN"; echo Ready to accept connections; exec sleep 600');
  const running = start(tiny, { env });
  const pid = (): number => Number(readFileSync(env.SEEN, 'utf8'));
  await until(() => pid() > 0);

  running.process.kill('SIGINT');

  t.deepEqual(await running.ended, { exitCode: 130, stdout: '', stderr: '' });
  t.throws(() => process.kill(pid(), 0), { code: 'ESRCH' });
  t.deepEqual(readdirSync(env.TMPDIR), []);
});

test.serial(
  '--only takeovers reports only the host failovers and the corresponding store openings',
  async (t) => {
    const ended = await balsa([...tiny, '--only', 'takeovers', '--json']);

    checkFigures(t, processes, ended);
    t.deepEqual(
      processes.table([JSON.parse(ended.stdout)]).rows.map(([what]) => what),
      [
        'a takeover, 1,000 keys',
        'a takeover with 2 waiting, 1,000 keys',
        'an opening, shared, 1,000 keys',
      ],
    );
  },
);

test("a benchmark process's verify() detects a key that has a stale value", async (t) => {
  const kept = new Map<string, Buffer>();
  const participant = new Participant({ openStore: async () => kept });
  await participant.open({ dataDir: '', shared: false, key: 'first' });
  await participant.sets(0);
  await participant.verify();
  const earlier = new Map(kept);
  await participant.sets(0);
  await participant.verify();

  for (const [key, value] of earlier) kept.set(key, value);

  await t.throwsAsync(participant.verify(), {
    message: /does not have the value that was last written/,
  });
});
