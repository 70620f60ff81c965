/**
 * Tests that a CLI command on a closed directory sees the same keys as the application did,
 * although it replays the log without the application's custom state machine.
 *
 * Large state machine results make this hard. A node limits the size of its responses to one
 * client, so after large results it postpones the rest of that client's batch of writes. The CLI
 * cannot compute the results, and relies on markers in the log that show where the node stopped.
 */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { balsaHere } from '../in-process.ts';
import { closedPlace, newPlace } from './stores.ts';

const stateMachine = new URL('../../cluster/fixtures/ticket-machine.ts', import.meta.url);
const index = new URL('../../../src/index.ts', import.meta.url);

/**
 * Runs a program that is killed at its end or during a state machine command, without saving a
 * snapshot.
 */
function killedPlace(t, program: string, { killAt = 0, ...options }) {
  const url = pathToFileURL(join(directoryOf(t), 'machine.mjs'));
  const place = newPlace(t, { ...options, stateMachine: url });
  const machine = `
    import * as tickets from '${stateMachine}';
    export function createStateMachine() {
      const machine = tickets.createStateMachine();
      if (!process.env.IS_DOOMED) return machine;
      const apply = (command) => {
        if (machine.query() + 1 === ${killAt}) process.kill(process.pid, 'SIGKILL');
        return machine.apply(command);
      };
      return { ...machine, apply, *snapshot() { for (;;) yield new Uint8Array(1); } };
    }`;
  const all = { size: 1, dataDir: place.dataDir, requestTimeoutMs: 60_000, ...options };
  writeFileSync(url, machine);
  writeFileSync(
    `${place.dataDir}.mjs`,
    `import { createCluster } from '${index}';
    const stateMachine = new URL('${url}');
    const cluster = await createCluster({ ...${JSON.stringify(all)}, stateMachine });
    ${program};
    process.kill(process.pid, 'SIGKILL');`,
  );
  const { signal, stderr } = spawnSync(process.execPath, [`${place.dataDir}.mjs`], {
    timeout: 60_000,
    env: { ...process.env, IS_DOOMED: '1' },
  });
  t.is(signal, 'SIGKILL', `${stderr}`);
  return place;
}

const burst = `await Promise.all(Array.from({ length: 30 }, (_, at) =>
  [cluster.submit(500_000, at % 9 ? {} : { once: 'k' + at }), cluster.increment('sum')]).flat())`;

/** An increment one event loop turn later, so that it is sent separately while a command is pending. */
const later = `new Promise(setImmediate).then(() => cluster.increment('sum'))`;

/** `killAt` counts the commands, and `sum` is the value after the application has reopened. */
const kills = {
  'in the first batch of a burst': { program: burst, killAt: 3, sum: 8 },
  'in a later batch of a burst': { program: burst, killAt: 12, sum: 17 },
};

for (const size of [1, 3]) {
  test.serial(
    `after the application is killed, the CLI sees each postponed write applied exactly once (cluster size ${size})`,
    async (t) => {
      const program = `${burst};
      await cluster.transaction(async (tx) => tx.set('sum', 10 * (await tx.get('sum'))))`;
      const place = killedPlace(t, program, { size });

      t.like(await place.run('get', 'sum'), { stdout: '300\n', stderr: '' });
      const { stdout } = await place.run('set', 'a', '1');

      await using cluster = await place.open();
      t.is((await cluster.set('b', 1)).revision, Number(stdout) + 1);
    },
  );

  test.serial(
    `the CLI reads acknowledged writes that were sent together with a command (cluster size ${size})`,
    async (t) => {
      const program = `await Promise.all([cluster.submit(10), cluster.increment('sum'), ${later}])`;

      t.like(await killedPlace(t, program, { size }).run('get', 'sum'), {
        stdout: '2\n',
        stderr: '',
      });
    },
  );

  test.serial(
    `the CLI reads writes that preceded the command in which the application was killed (cluster size ${size})`,
    async (t) => {
      const program = `await cluster.submit(10);
        await Promise.all([cluster.increment('sum'), cluster.submit(10)])`;
      const place = killedPlace(t, program, { size, killAt: 2 });

      t.like(await place.run('get', 'sum'), { stdout: '1\n', stderr: '' });
    },
  );

  for (const [when, { program, killAt, sum }] of Object.entries(kills))
    test.serial(
      `if the application is killed ${when}, the CLI fails with RAFT_WRONG_MACHINE until the application has reopened the store (cluster size ${size})`,
      async (t) => {
        const place = killedPlace(t, program, { size, killAt });

        for (const words of [
          ['get', 'sum'],
          ['set', 'sum', '0'],
        ]) {
          const { stdout, stderr } = await place.run(...words);
          t.is(stdout, '');
          t.regex(stderr, /^balsa: RAFT_WRONG_MACHINE: .*Start the application/);
        }
        await using cluster = await place.open();
        t.like(await place.run('get', 'sum'), { stdout: `${sum}\n`, stderr: '' });
        await cluster.close();

        t.like(await place.run('get', 'sum'), { stdout: `${sum}\n`, stderr: '' });
      },
    );
}

test.serial(
  'the CLI reads an acknowledged write that was postponed just before the kill',
  async (t) => {
    const program = `await Promise.all([...Array.from({ length: 9 }, () => cluster.submit(500_000)),
    cluster.submit(10), cluster.increment('sum')])`;

    t.like(await killedPlace(t, program, {}).run('get', 'sum'), { stdout: '1\n', stderr: '' });
  },
);

const pair = `await Promise.all([cluster.submit(10), cluster.increment('sum')])`;

for (const method of ['removeNode', 'replaceNode']) {
  test.serial(
    `the CLI still reads a write after ${method}() on the leader that acknowledged it`,
    async (t) => {
      const program = `${pair}; await cluster.${method}('leader'); await cluster.get('sum')`;
      const place = killedPlace(t, program, { size: 3 });

      t.like(await place.run('get', 'sum'), { stdout: '1\n', stderr: '' });
    },
  );
}

test.serial(
  'the CLI still reads a write after it has removed the leader that acknowledged it',
  async (t) => {
    const place = killedPlace(t, `await cluster.transferLeadership('n2'); ${pair}`, { size: 3 });

    t.like(await balsaHere(['member', 'remove', 'n2', '--data-dir', place.dataDir]), {
      exitCode: 0,
      stderr: '',
    });

    t.like(await place.run('get', 'sum'), { stdout: '1\n', stderr: '' });
  },
);

test.serial(
  'if a large stored state machine result nearly fills the store, a CLI write is still there when the application reopens it',
  async (t) => {
    const options = { stateMachine, storeBytesMax: 2 ** 18 };
    const place = await closedPlace(
      t,
      (cluster) => cluster.submit(200_000, { once: 'k' }),
      options,
    );

    t.like(await place.run('set', 'a', 'x'.repeat(100_000)), { exitCode: 0 });

    await using cluster = await place.open();
    t.is((await cluster.get<string>('a'))?.length, 100_000);
  },
);
