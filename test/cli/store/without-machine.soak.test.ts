/** A command replays a log without the results of its machines, and must find the same keys. */
import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { closedPlace, newPlace } from './stores.js';

const stateMachine = new URL('../../cluster/fixtures/ticket-machine.js', import.meta.url);
const index = new URL('../../../src/index.js', import.meta.url);

/** The program is killed at its end, or within a command of its machine. It saves no snapshot. */
function killedPlace(t, program: string, { killAt = 0, ...options }) {
  const place = newPlace(t, { ...options, stateMachine });
  const machine = `
    import * as tickets from '${stateMachine}';
    export function createStateMachine() {
      const machine = tickets.createStateMachine();
      const apply = (command) => {
        if (machine.query() + 1 === ${killAt}) process.kill(process.pid, 'SIGKILL');
        return machine.apply(command);
      };
      return { ...machine, apply, *snapshot() { for (;;) yield new Uint8Array(1); } };
    }`;
  const all = { size: 1, dataDir: place.dataDir, requestTimeoutMs: 60_000, ...options };
  writeFileSync(`${place.dataDir}-machine.mjs`, machine);
  writeFileSync(
    `${place.dataDir}.mjs`,
    `import { createCluster } from '${index}';
    const stateMachine = new URL('./data-machine.mjs', import.meta.url);
    const cluster = await createCluster({ ...${JSON.stringify(all)}, stateMachine });
    ${program};
    process.kill(process.pid, 'SIGKILL');`,
  );
  const { signal, stderr } = spawnSync(process.execPath, [`${place.dataDir}.mjs`], {
    timeout: 60_000,
  });
  t.is(signal, 'SIGKILL', `${stderr}`);
  // The tests go on with other code, which an endless snapshot cannot be compared with.
  for (const id of ['n1', 'n2', 'n3']) {
    rmSync(`${place.dataDir}/${id}/machines.receipts`, { force: true });
  }
  return place;
}

const burst = `await Promise.all(Array.from({ length: 30 }, (_, at) =>
  [cluster.submit(500_000, at % 9 ? {} : { once: 'k' + at }), cluster.increment('sum')]).flat())`;

for (const size of [1, 3]) {
  test.serial(`writes that results have deferred count once after a kill (${size})`, async (t) => {
    const program = `${burst};
      await cluster.transaction(async (tx) => tx.set('sum', 10 * (await tx.get('sum'))))`;
    const place = killedPlace(t, program, { size });

    t.like(await place.run('get', 'sum'), { stdout: '300\n', stderr: '' });
    const { stdout } = await place.run('set', 'a', '1');

    await using cluster = await place.open();
    t.is((await cluster.set('b', 1)).revision, Number(stdout) + 1);
  });

  test.serial(
    `a store killed during a burst is rejected until the application has run (${size})`,
    async (t) => {
      const place = killedPlace(t, burst, { size, killAt: 12 });

      for (const words of [
        ['get', 'sum'],
        ['set', 'sum', '0'],
      ]) {
        const { stdout, stderr } = await place.run(...words);
        t.is(stdout, '');
        t.regex(stderr, /^balsa: RAFT_WRONG_MACHINE: .*Start the application/);
      }
      await using cluster = await place.open();
      t.like(await place.run('get', 'sum'), { stdout: '17\n', stderr: '' });
      await cluster.close();

      t.like(await place.run('get', 'sum'), { stdout: '17\n', stderr: '' });
    },
  );
}

test.serial(
  'the application keeps what a command wrote to a store that holds recorded results',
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
