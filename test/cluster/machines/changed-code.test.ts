/**
 * Tests that acknowledged state is kept when a state machine's code changes without a new
 * `version`. After a clean close, the new code starts from a snapshot. After a crash, its replay of
 * the log is checked against receipts, which are checksums that the old code recorded. A state
 * machine's `replays` lists the earlier versions whose commands it may replay. "Unstable" code
 * returns different snapshots or results on each run.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { watch } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { crc32 } from 'node:zlib';
import test from 'ava';
import { createCluster, openStore } from '../../../src/index.ts';
import {
  type PendingNote,
  readPendingNote,
  receiptBytes,
  writePendingNote,
} from '../../../src/protocol/receipt.ts';
import { bytesOf } from '../../../src/protocol/snapshot-format.ts';
import { MachineHost } from '../../../src/state-machine/machine-host.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import {
  type Code,
  crash,
  deploy,
  large,
  type Release,
  refusal,
  totalOf,
} from './fixtures/till.ts';

const fee = { imported: 'export const fee = 5;' };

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
  'a large state that has a version @slow': [
    { ...large, members: 'version: 1' },
    { ...large, members: 'version: 1', ...fee },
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

test.serial(
  'after a crash, a change to a variable that apply() reads is detected @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const code = { result: 'void (total -= Number(process.env.TILL_TAX ?? 0))' };
    await crash(deploy(t, dataDir, code));
    process.env['TILL_TAX'] = '5';
    t.teardown(() => delete process.env['TILL_TAX']);

    await t.throwsAsync(totalOf(deploy(t, dataDir, code)), refusal);
    delete process.env['TILL_TAX'];
    t.is(await totalOf(deploy(t, dataDir, code)), 300);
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
    const { openStore } = await import(${JSON.stringify(import.meta.resolve('../../../src/index.ts'))});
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

test.serial(
  'an idle state machine is saved, so changed code opens after a crash @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    {
      await using cluster = await createCluster({
        ...deploy(t, dataDir, large),
        size: 1,
        tickMs: 2,
      });
      const changes = watch(join(dataDir, 'n1'), { signal: AbortSignal.timeout(hangMs) });
      const next = changes.next();
      await cluster.submit(300);
      for (let change = await next; !change.value?.filename?.endsWith('.snapshot');) {
        change = await changes.next();
      }
      await changes.return?.();
      await cluster.crash('n1', { restart: false });
    }

    t.is(await totalOf(deploy(t, dataDir, { ...large, ...fee })), 300);
  },
);

test.serial('a slow snapshot() does not keep a harmless edit from opening @slow', async (t) => {
  const dataDir = directoryOf(t);
  const padding = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120)';
  await crash(deploy(t, dataDir, { padding }));

  t.is(await totalOf(deploy(t, dataDir, { padding, members: '// Edited.' })), 300);
});

test.serial('a receipt has the state even while an export is reading a snapshot', (t) => {
  const pieces = [Buffer.from('ab'), Buffer.from('cd')];
  const host = new MachineHost({ apply() {}, query() {}, snapshot: () => pieces, restore() {} });
  const expected = { checksum: host.checksumAtOnce(4), bytes: bytesOf(host.contents()) };

  const open = host.contents();
  const checksum = host.checksumAtOnce(4);
  pieces[1]?.fill(0);

  t.deepEqual({ checksum, bytes: bytesOf(open) }, expected);
});

/** Deposits 300, and kills the process when a fourth command has been logged but not answered. */
function killDuringCommand(release: Release, size: number): void {
  const script = `
    const { createCluster } = await import(${JSON.stringify(import.meta.resolve('../../../src/index.ts'))});
    const stateMachine = new URL('${release.stateMachine}');
    const cluster = await createCluster({ ...${JSON.stringify({ ...release, size })}, stateMachine });
    for (let count = 0; count < 3; count += 1) await cluster.submit(100);
    process.onCommand = () => process.kill(process.pid, 'SIGKILL');
    await cluster.submit(100);`;
  spawnSync(process.execPath, ['--input-type=module', '-e', script], { timeout: hangMs });
}

const killable = { result: '(process.onCommand?.(), total)' };
for (const size of [1, 3]) {
  test.serial(
    `a harmless edit opens if the process was killed before it answered the last command (cluster size ${size}) @slow`,
    async (t) => {
      const dataDir = directoryOf(t);
      killDuringCommand(deploy(t, dataDir, killable), size);

      await t.throwsAsync(totalOf(deploy(t, dataDir, { ...killable, ...fee })), refusal);
      t.is(await totalOf(deploy(t, dataDir, { ...killable, members: '// Edited.' })), 400);
    },
  );
}

test.serial(
  'after a reboot, a command without a receipt may have been answered, so changed code is rejected @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    killDuringCommand(deploy(t, dataDir, killable), 1);
    const path = join(dataDir, 'n1/machines.receipts');
    const seed = crc32(
      JSON.parse(readFileSync(join(dataDir, 'n1/identity.json'), 'utf8')).clusterId,
    );
    const bytes = readFileSync(path);
    const note = readPendingNote(bytes, seed) as PendingNote;
    const earlier = { ...note, boot: (note.boot + 1_000) >>> 0 };
    writePendingNote(earlier, bytes.subarray(-receiptBytes), seed);
    writeFileSync(path, bytes);

    await t.throwsAsync(
      totalOf(deploy(t, dataDir, { ...killable, members: '// Edited.' })),
      refusal,
    );
    t.is(await totalOf(deploy(t, dataDir, killable)), 400);
  },
);

test.serial('code that lists the old version in replays needs no receipts @slow', async (t) => {
  const dataDir = directoryOf(t);
  await crash({ ...deploy(t, dataDir, { members: 'version: 1' }), size: 1 });
  rmSync(join(dataDir, 'n1/machines.receipts'));

  await t.throwsAsync(totalOf(deploy(t, dataDir, { ...fee, members: 'version: 1' })), refusal);
  t.is(await totalOf(deploy(t, dataDir, { ...fee, members: 'version: 2, replays: [1]' })), 285);
});

test.serial('a store that is restored from a backup checks its later commands @slow', async (t) => {
  const [restoreFrom, dataDir] = [join(directoryOf(t), 'backup'), directoryOf(t)];
  {
    await using first = await createCluster({ ...deploy(t, directoryOf(t), large), size: 1 });
    await first.submit(15);
    await first.exportSnapshot(restoreFrom);
  }
  await crash({ ...deploy(t, dataDir, { ...large, ...fee }), size: 1, restoreFrom });

  await t.throwsAsync(totalOf(deploy(t, dataDir, large)), refusal);
  t.is(await totalOf(deploy(t, dataDir, { ...large, ...fee })), 300);
});

test.serial(
  'a node that receives the commands only after the crash also detects a changed variable @slow',
  async (t) => {
    const dataDir = directoryOf(t);
    const code = {
      result: 'null',
      imported: 'export const fee = Number(process.env.TILL_FEE ?? 0);',
    };
    {
      await using cluster = await createCluster(deploy(t, dataDir, code));
      await cluster.crash('n3', { restart: false });
      await cluster.submit(300);
      await cluster.crash(['n1', 'n2'], { restart: false });
    }
    process.env['TILL_FEE'] = '5';
    t.teardown(() => delete process.env['TILL_FEE']);

    await t.throwsAsync(totalOf(deploy(t, dataDir, code)), refusal);
  },
);
