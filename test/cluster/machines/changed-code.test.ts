/**
 * Tests that acknowledged state is kept when a state machine's code changes without a new
 * `version`. After a clean close, the new code starts from a snapshot. After a crash, its replay of
 * the log is checked against receipts, which are checksums that the old code recorded. A state
 * machine's `replays` lists the earlier versions whose commands it may replay. "Unstable" code
 * returns different snapshots or results on each run.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { createCluster, openStore } from '../../../src/index.js';
import { receiptBytes } from '../../../src/protocol/receipt.js';
import { balsaHere } from '../../cli/in-process.js';
import { directoryOf } from '../../support/directory.js';
import { hangMs } from '../../support/hang.js';

/** The parts of a release's source code. `imported` is a separate module that exports the fee. */
interface Code {
  readonly imported?: string;
  readonly result?: string;
  readonly padding?: string;
  readonly members?: string;
}

const fee = { imported: 'export const fee = 5;' };
const refusal = { code: 'RAFT_WRONG_MACHINE', message: /open the store once with the previous/ };

/** Writes a cash register state machine into a new folder, and returns the options that open it. */
function deploy(t: ExecutionContext, dataDir: string, code: Code) {
  const {
    imported = 'export const fee = 0;',
    result = 'total',
    padding = "''",
    members = '',
  } = code;
  const folder = directoryOf(t);
  writeFileSync(join(folder, 'fee.mjs'), imported);
  writeFileSync(
    join(folder, 'till.mjs'),
    `import { fee } from './fee.mjs';
    export const createStateMachine = () => {
      let total = 0;
      return {
        apply: (cents) => ((total += cents - fee), ${result}),
        query: () => total,
        snapshot: () => Buffer.from(total + ' ' + ${padding}),
        restore: (bytes) => void (total = parseInt(Buffer.from(bytes).toString())),
        ${members}
      };
    };`,
  );
  return { dataDir, stateMachine: pathToFileURL(join(folder, 'till.mjs')), threads: 0 };
}

type Release = ReturnType<typeof deploy>;

/** Deposits 300 and stops the nodes without a snapshot. */
async function crash(release: Release): Promise<void> {
  await using cluster = await createCluster(release);
  for (let count = 0; count < 3; count += 1) await cluster.submit(100);
  await Promise.all(cluster.nodes.map((id) => cluster.crash(id, { restart: false })));
}

async function totalOf(release: Release): Promise<unknown> {
  await using cluster = await createCluster(release);
  return await cluster.query(null);
}

test.serial('after a clean close, changed code keeps the state, also on a new node', async (t) => {
  const dataDir = directoryOf(t);
  {
    await using first = await createCluster({ ...deploy(t, dataDir, {}), size: 1 });
    await first.submit(300);
  }

  await using second = await createCluster(deploy(t, dataDir, fee));
  await second.submit(100);
  await second.addNode();

  for (const node of second.nodes) t.is(await second.query(null, { node }), 395);
});

const changes: Record<string, readonly [before: Code, after: Code]> = {
  'an imported module': [{}, fee],
  'only the state @slow': [{ result: 'null' }, { result: 'null', ...fee }],
  'only the results @slow': [{}, { result: '-total' }],
  'code with a forgotten version @slow': [
    { result: 'null', members: 'version: 1' },
    { result: 'null', members: 'version: 1', ...fee },
  ],
  'code that gets its first version @slow': [{}, { members: 'version: 1', ...fee }],
  'a state that is too large for checksums @slow': [
    { result: 'null', padding: "'x'.repeat(2 ** 19)" },
    { result: 'null', padding: "'x'.repeat(2 ** 19)", imported: 'export const fee = 0; // Free.' },
  ],
};
for (const [title, [before, after]] of Object.entries(changes)) {
  test.serial(
    `after a crash, new code is rejected until the old code has closed the store, for a change of ${title}`,
    async (t) => {
      const dataDir = directoryOf(t);
      await crash(deploy(t, dataDir, before));

      await t.throwsAsync(totalOf(deploy(t, dataDir, after)), refusal);
      t.is((await balsaHere(['set', 'key', 'value', '--data-dir', dataDir])).stderr, '');
      await t.throwsAsync(totalOf(deploy(t, dataDir, after)), refusal);

      t.is(await totalOf(deploy(t, dataDir, before)), 300);
      t.is(await totalOf(deploy(t, dataDir, after)), 300);
    },
  );
}

const unstable = { padding: 'Math.random()', result: 'Math.random()' };
const withVariable = { ...unstable, imported: 'export const fee = process.env.PATH ? 0 : 5;' };
const withText = {
  ...unstable,
  imported: "export const fee = 0 * Buffer.from('till').length; // Taken from 'total'.",
};
const withArguments = {
  padding: 'Math.random()',
  imported: 'export const fee = 0 * process.argv.length;',
};
const harmless: Record<string, readonly [before: Code, after: Code]> = {
  'a new comment': [{}, { imported: 'export const fee = 0; // Free.' }],
  'moved code whose snapshots and results are not stable @slow': [unstable, unstable],
  'unstable code that reads an unchanged environment variable': [withVariable, withVariable],
  'unstable code with text that resembles an import @slow': [withText, withText],
  'unstable snapshots in code that reads its arguments @slow': [withArguments, withArguments],
};
for (const [title, [before, after]] of Object.entries(harmless)) {
  test.serial(`after a crash, the store opens with ${title}`, async (t) => {
    const dataDir = directoryOf(t);
    await crash(deploy(t, dataDir, before));

    t.is(await totalOf(deploy(t, dataDir, after)), 300);
  });
}

test.serial(
  'after a crash, a change to an environment variable that the code reads is detected @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const code = {
      result: 'null',
      imported: 'export const fee = Number(process.env.TILL_FEE ?? 0);',
    };
    await crash(deploy(t, dataDir, code));
    process.env['TILL_FEE'] = '5';
    t.teardown(() => delete process.env['TILL_FEE']);

    await t.throwsAsync(totalOf(deploy(t, dataDir, code)), refusal);
  },
);

test.serial('after a crash, a change in a linked ESM-only package is detected @slow', async (t) => {
  const dataDir = directoryOf(t);
  const withFee = (cents: number): Release => {
    const release = deploy(t, dataDir, { result: 'null', imported: "export * from 'rules';" });
    const [rules, packages] = [directoryOf(t), new URL('node_modules', release.stateMachine)];
    writeFileSync(join(rules, 'package.json'), '{ "exports": { "import": "./index.mjs" } }');
    writeFileSync(join(rules, 'index.mjs'), `export const fee = ${cents};`);
    mkdirSync(packages);
    symlinkSync(rules, join(fileURLToPath(packages), 'rules'), 'junction');
    return release;
  };
  await crash(withFee(0));

  await t.throwsAsync(totalOf(withFee(5)), refusal);
  t.is(await totalOf(withFee(0)), 300);
});

test.serial(
  'after a crash, a change to a configuration file that the code reads is detected @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const imported = `import { readFileSync } from 'node:fs';
    export const fee = Number(readFileSync(new URL('./fee.json', import.meta.url)));`;
    const withFee = (cents: string): Release => {
      const release = deploy(t, dataDir, { result: 'null', imported });
      writeFileSync(new URL('fee.json', release.stateMachine), cents);
      return release;
    };
    await crash(withFee('0'));

    await t.throwsAsync(totalOf(withFee('5')), refusal);
    t.is(await totalOf(withFee('0')), 300);
  },
);

test.serial(
  'a large state opens after a crash if an unrelated variable changed @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const code = {
      padding: "'x'.repeat(2 ** 19)",
      imported: 'export const fee = 0, port = process.env.TILL_PORT;',
    };
    await crash(deploy(t, dataDir, code));
    process.env['TILL_PORT'] = '3001';
    t.teardown(() => delete process.env['TILL_PORT']);

    t.is(await totalOf(deploy(t, dataDir, code)), 300);
  },
);

test.serial(
  'after a crash, different results caused by a global variable are detected @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const code = { imported: 'export const fee = globalThis.tillFee ?? 0;' };
    await crash(deploy(t, dataDir, code));
    Reflect.set(globalThis, 'tillFee', 5);
    t.teardown(() => Reflect.deleteProperty(globalThis, 'tillFee'));

    await t.throwsAsync(totalOf(deploy(t, dataDir, code)), refusal);
  },
);

test.serial(
  'a node that missed a clean close never serves a state that changed code replayed differently @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const [before, after] = [{ result: 'null' }, { result: 'null', ...fee }].map((code) =>
      deploy(t, dataDir, { ...code, padding: "'x'.repeat(2 ** 19)" }),
    ) as [Release, Release];
    {
      await using cluster = await createCluster(before);
      await cluster.submit(300);
      await cluster.query(null, { node: 'n3' });
      await cluster.crash('n3', { restart: false });
    }
    await crash(after);

    await using cluster = await createCluster(after);
    const onThird = cluster.query(null, { node: 'n3', timeoutMs: 2_000 }).catch(() => 585);

    t.deepEqual([await cluster.query(null), await onThird], [585, 585]);
  },
);

test.serial(
  "code that lists '' in replays may replay the unversioned commands after a crash @slow",
  async (t) => {
    const dataDir = directoryOf(t);
    await crash(deploy(t, dataDir, {}));

    t.is(await totalOf(deploy(t, dataDir, { ...fee, members: "version: 1, replays: ['']" })), 285);
  },
);

test.serial('a replay that fails its check saves no snapshot @slow', async (t) => {
  const dataDir = directoryOf(t);
  const [before, after] = changes['a state that is too large for checksums @slow'] ?? [];
  {
    await using cluster = await createCluster({ ...deploy(t, dataDir, before), size: 1 });
    // Several times what a node applies in one loop iteration, and less than `checkpointBytes`.
    for (let count = 0; count < 30; count += 1) await cluster.set('key', 'x'.repeat(2 ** 18));
    await cluster.submit(100);
    await cluster.submit(200);
    await cluster.crash('n1', { restart: false });
  }
  const snapshots = () =>
    readdirSync(join(dataDir, 'n1')).filter((name) => /\.snapshot/.test(name));
  const saved = snapshots();

  const eager = { ...deploy(t, dataDir, after), checkpointBytes: 2 ** 20 };
  await t.throwsAsync(totalOf(eager), refusal);

  t.deepEqual(snapshots(), saved);
});

test.serial(
  "to compute a receipt, a command reads only the first 256 KiB of a large state's snapshot",
  async (t) => {
    const members = `*snapshot() {
    for (total = 0; total < 100; total += 1) yield new Uint8Array(2 ** 16);
  }`;
    await using cluster = await createCluster({
      ...deploy(t, directoryOf(t), { members }),
      size: 1,
    });

    await cluster.submit(1);

    t.is(await cluster.query(null), 4, 'the fifth piece exceeds the 256 KiB of a receipt');
  },
);

test.serial(
  'receipts covered by a snapshot are deleted, and the rest still detect changed code @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const options = { ...deploy(t, dataDir, {}), size: 1, syncPolicy: 'none' } as const;
    {
      await using cluster = await createCluster(options);
      for (let count = 0; count < 20_000; count += 1) await cluster.submit(1);
      await cluster.crash('n1', { restart: false });
    }

    t.true(statSync(join(dataDir, 'n1/machines.receipts')).size < 10_000 * receiptBytes);
    await t.throwsAsync(totalOf(deploy(t, dataDir, fee)), refusal);
  },
);

test.serial(
  'a process with changed code cannot take over a shared store whose host was killed @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const old = deploy(t, dataDir, { result: 'null' });
    const script = `
    const { openStore } = await import(${JSON.stringify(import.meta.resolve('../../../src/index.js'))});
    const options = ${JSON.stringify({ dataDir, shared: true })};
    const store = await openStore({ ...options, machines: { till: new URL('${old.stateMachine}') } });
    process.stdin.once('data', async () => {
      await store.machine('till').submit(300);
      process.kill(process.pid, 'SIGKILL');
    });
    console.log('open');`;
    const host = spawn(process.execPath, ['--input-type=module', '-e', script]);
    t.teardown(() => host.kill());
    const signal = AbortSignal.timeout(hangMs);
    await once(host.stdout, 'data', { signal });
    const join = ({ stateMachine }: Release) =>
      openStore({ dataDir, shared: true, machines: { till: stateMachine }, retry: true });
    {
      await using store = await join(deploy(t, dataDir, { result: 'null', ...fee }));
      host.stdin.write('go');
      await once(host, 'exit', { signal });

      await t.throwsAsync(store.machine('till').query(null, { signal }), refusal);
    }

    await using store = await join(old);
    t.is(await store.machine('till').query(null), 300);
  },
);
