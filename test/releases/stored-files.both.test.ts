/**
 * Tests that the data directories and exports of earlier releases open with all their data, using
 * real files and nodes. Each fixture in `stored/` is named after the commit that wrote it.
 */
import { once } from 'node:events';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { crc32 } from 'node:zlib';
import { transformSync } from 'esbuild';
import { type ClusterOptions, createCluster } from '../../src/index.ts';
import { readReceipts, receiptBytes, writeReceipt } from '../../src/protocol/receipt.ts';
import { lockDirectory } from '../../src/storage/directory/directory-lock.ts';
import { balsaHere } from '../cli/in-process.ts';
import { damageLog } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { bytesIn, contentsOf, listMachine, unpack } from './fixtures/stored.ts';

const machine = { stateMachine: listMachine };
const directories: Readonly<Record<string, ClusterOptions>> = {
  '015d181-closed': {},
  '015d181-killed': {},
  '015d181-imported': {},
  '015d181-machine': machine,
  '015d181-machine-imported': machine,
  '8a61e6b-json': { codec: 'json' },
  '8a61e6b-rewritten': {},
  '059256b-limits': {},
  '30e91bd-closed': {},
  '30e91bd-refused': {},
  '93bf763-replayed': {},
  'f8e6013-deferred': {},
  'f4595cf-closed': {},
  'f4595cf-imported': {},
  'f4595cf-machine-imported': machine,
  'd097711-closed': {},
  'd097711-machine-killed': machine,
};

/** Threads don't affect how files are read, so only one directory and one export use them. */
const onThreads = { directory: '015d181-killed', export: '015d181-machine' };

for (const [name, options] of Object.entries(directories)) {
  test.serial(
    `the directory ${name} is upgraded, opens twice with all its data, and is the same on all nodes @slow`,
    async (t) => {
      const { dataDir, expected } = unpack(t, name);

      for (const threads of [name === onThreads.directory ? 3 : 0, 0]) {
        await using cluster = await createCluster({ dataDir, threads, ...options });
        t.deepEqual(await contentsOf(cluster), expected);
        await cluster.waitForConverged();
        t.true(cluster.status().nodes.every(({ state }) => state === 'running'));
      }

      // Earlier releases reject identity files and segments that have this format number.
      for (const [file, bytes] of bytesIn(dataDir)) {
        if (file.endsWith('.json')) t.is(JSON.parse(bytes.toString()).format, 9, file);
        else if (file.endsWith('.wal')) t.is(bytes.readUInt32LE(8), 9, file);
        else t.regex(file, /\.(snapshot|receipts)$|\bballast$/);
      }
    },
  );
}

for (const name of ['015d181-machine', '8a61e6b-json', '30e91bd-refused', '93bf763-replayed']) {
  soak(`the directory ${name} keeps all its data after its nodes are replaced`, async (t) => {
    const { dataDir, expected } = unpack(t, name);
    const options = { dataDir, size: 3, threads: 1, ...directories[name] };
    {
      await using cluster = await createCluster(options);
      await cluster.replaceNode('n1');
      await cluster.removeNode(['n2', 'n3']);
    }

    await using cluster = await createCluster(options);

    t.deepEqual(await contentsOf(cluster), expected);
    t.deepEqual(cluster.status().configuration.voters, ['n4']);
  });
}

for (const name of ['30e91bd-refused', '93bf763-replayed']) {
  soak(
    `member recover and log rebuild preserve the data that the old release served from ${name}`,
    async (t) => {
      const [recovered, rebuilt] = [unpack(t, name), unpack(t, name)];
      const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((id) => join(rebuilt.dataDir, id));
      for (const id of ['n1', 'n2']) rmSync(join(recovered.dataDir, id), { recursive: true });

      await balsaHere(['member', 'recover', '--data-dir', recovered.dataDir, '--accept-data-loss']);
      t.is((await balsaHere(['log', 'rebuild', n2, n1, n3])).exitCode, 0);

      for (const { dataDir, expected } of [recovered, rebuilt]) {
        await using cluster = await createCluster({ dataDir, threads: 0 });
        t.deepEqual(await contentsOf(cluster), expected);
        await cluster.waitForConverged();
      }
    },
  );
}

soak(
  'member recover restores a cluster from one node in data format 2, but rejects format 1',
  async (t) => {
    const [first, second] = ['015d181-closed', '8a61e6b-json'].map((name) => unpack(t, name));
    const recover = (dataDir: string): Promise<{ stderr: string }> => {
      for (const id of ['n1', 'n2']) rmSync(join(dataDir, id), { recursive: true });
      return balsaHere(['member', 'recover', '--data-dir', dataDir, '--accept-data-loss']);
    };

    t.regex((await recover(first.dataDir)).stderr, /data format 1/);
    t.is((await recover(second.dataDir)).stderr, '');

    await using cluster = await createCluster({ dataDir: second.dataDir, codec: 'json' });
    t.deepEqual(await contentsOf(cluster), second.expected);
  },
);

for (const name of [
  '015d181-closed',
  '015d181-machine',
  '8a61e6b-json',
  '059256b-limits',
  '30e91bd-closed',
  '93bf763-replayed',
  'f8e6013-deferred',
  'f4595cf-closed',
  'd097711-closed',
]) {
  test.serial(
    `the export ${name} is restored with all its data, and the file is not modified`,
    async (t) => {
      const { exported, expected } = unpack(t, name);
      const before = readFileSync(exported);
      const options = { threads: name === onThreads.export ? 3 : 0, ...directories[name] };

      await using cluster = await createCluster({ restoreFrom: exported, ...options });

      t.deepEqual(await contentsOf(cluster), expected);
      t.deepEqual(readFileSync(exported), before);
    },
  );
}

test.serial('cas() matches values that the first release has stored', async (t) => {
  const { dataDir } = unpack(t, '015d181-closed');
  await using cluster = await createCluster({ dataDir, threads: 0 });

  await cluster.cas('größe', { round: 2 }, 'swapped');
  await cluster.cas('undefined 1', undefined, 'was missing');

  t.is(await cluster.get('größe'), 'swapped');
  t.is(await cluster.get('undefined 1'), 'was missing');
});

soak(
  "the upgrade succeeds if one node's directory is lost, and that node stays down",
  async (t) => {
    const { dataDir, expected } = unpack(t, '015d181-killed');
    rmSync(join(dataDir, 'n2'), { recursive: true });

    await using cluster = await createCluster({ dataDir });

    t.deepEqual(await contentsOf(cluster), expected);
    await t.throwsAsync(cluster.restart('n2'), { code: 'RAFT_STORAGE_LOST' });
  },
);

soak('a node with a damaged log recovers from the upgraded log of the others', async (t) => {
  const { dataDir, expected } = unpack(t, '015d181-killed');
  damageLog(join(dataDir, 'n3'));

  await using cluster = await createCluster({ dataDir });
  await cluster.crash('n2', { restart: false });

  t.deepEqual(await contentsOf(cluster), expected);
});

soak(
  'a node whose directory was missing during the upgrade can rejoin the running cluster',
  async (t) => {
    const { folder, dataDir, expected } = unpack(t, '015d181-killed');
    renameSync(join(dataDir, 'n1'), join(folder, 'away'));
    await using cluster = await createCluster({ dataDir });
    await cluster.set('new', 1);

    rmSync(join(dataDir, 'n1'), { recursive: true });
    renameSync(join(folder, 'away'), join(dataDir, 'n1'));
    await cluster.restart('n1');
    await cluster.waitForConverged();
    await cluster.transferLeadership('n1');

    t.deepEqual(await contentsOf(cluster), { ...expected, new: 1 });
  },
);

const refusals: readonly (readonly [string, string, ClusterOptions, string])[] = [
  ['a different codec', '015d181-closed', { codec: 'json' }, 'RAFT_INVALID_OPTION'],
  ['a different size', '015d181-closed', { size: 2 }, 'RAFT_INVALID_OPTION'],
  ['no state machine', '015d181-machine', {}, 'RAFT_WRONG_MACHINE'],
  [
    'another state machine',
    '015d181-machine-imported',
    { stateMachine: otherMachine() },
    'RAFT_WRONG_MACHINE',
  ],
];

function otherMachine(): URL {
  const methods = 'apply() {}, query() {}, snapshot() {}, restore() {}';
  return new URL(
    `data:text/javascript,export const createStateMachine = () => ({ name: 'other', ${methods} })`,
  );
}

for (const [what, name, options, code] of refusals) {
  test.serial(`with ${what}, a directory in format 1 is rejected and not upgraded`, async (t) => {
    const { dataDir } = unpack(t, name);
    const before = bytesIn(dataDir);

    await t.throwsAsync(createCluster({ dataDir, ...options }), { code });

    t.deepEqual(bytesIn(dataDir), before);
  });
}

test.serial('nothing is upgraded if a majority of the nodes have damaged logs', async (t) => {
  const { dataDir } = unpack(t, '015d181-killed');
  for (const node of ['n2', 'n3']) damageLog(join(dataDir, node));
  const before = bytesIn(dataDir);

  await t.throwsAsync(createCluster({ dataDir }), { code: 'RAFT_STORAGE_CORRUPT' });

  t.deepEqual(bytesIn(dataDir), before);
});

soak(
  'a directory that the first release has locked is upgraded only after the lock is released',
  async (t) => {
    const { dataDir, expected } = unpack(t, '015d181-closed');
    const lock = join(dataDir, 'n2', 'holder-7.lock');
    writeFileSync(lock, JSON.stringify({ host: hostname(), pid: process.pid }));
    const before = bytesIn(dataDir);

    await t.throwsAsync(createCluster({ dataDir }), { code: 'RAFT_STORAGE_LOCKED' });
    t.deepEqual(bytesIn(dataDir), before);

    writeFileSync(lock, '');
    {
      using _own = await lockDirectory(join(dataDir, 'n2'));
      const next = readFileSync(join(dataDir, 'n2', 'holder-8.lock'), 'utf8');
      t.like(JSON.parse(next), { host: hostname(), pid: process.pid });
    }
    await using cluster = await createCluster({ dataDir });
    t.deepEqual(await contentsOf(cluster), expected);
  },
);

test.serial(
  'Buffers stored by 0.7.0 are still read as Uint8Arrays, and cas() matches them with a Buffer',
  async (t) => {
    const { dataDir } = unpack(t, 'f4595cf-buffers');
    await using cluster = await createCluster({ dataDir, size: 1, threads: 0 });
    const valuesOf = (bytes: Uint8Array) => ({
      top: bytes,
      plain: { list: [bytes] },
      structured: new Map([[bytes, [bytes]]]),
    });
    const stored = valuesOf(Uint8Array.of(104, 105));

    t.deepEqual(await contentsOf(cluster), stored);
    for (const [key, value] of Object.entries(valuesOf(Buffer.from('hi')))) {
      t.true((await cluster.cas(key, value, 'swapped')).succeeded, key);
    }
  },
);

/** Returns the list machine with some of its properties replaced. */
function editedMachine(properties: string): URL {
  const source = `import * as list from '${listMachine}';
    export const createStateMachine = () => ({ ...list.createStateMachine(), ${properties} });`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}

test.serial(
  'changed code is checked against the receipts of 0.8.0, and a rejection leaves the directory as it was @slow',
  async (t) => {
    const { dataDir } = unpack(t, 'd097711-machine-killed');
    const before = bytesIn(dataDir);

    const stateMachine = editedMachine('apply: () => 0');
    await t.throwsAsync(createCluster({ dataDir, threads: 0, stateMachine }), {
      code: 'RAFT_WRONG_MACHINE',
    });

    t.deepEqual(bytesIn(dataDir), before);
  },
);

test.serial(
  'commands of 0.8.0 without receipts are replayed with a warning, and only by the first code that opens them @slow',
  async (t) => {
    const { dataDir, expected } = unpack(t, 'd097711-machine-killed');
    const loseReceipts = (): void => {
      for (const id of ['n1', 'n2', 'n3'])
        rmSync(join(dataDir, id, 'machines.receipts'), { force: true });
    };
    const open = (properties: string) =>
      createCluster({ dataDir, threads: 0, tickMs: 50, stateMachine: editedMachine(properties) });
    loseReceipts();
    const warned = once(process, 'warning');
    {
      await using cluster = await open('version: 1');
      t.deepEqual(await contentsOf(cluster), expected);
      await cluster.waitForConverged();
      await cluster.crash(cluster.nodes, { restart: false });
    }
    loseReceipts();

    t.is((await warned)[0].code, 'RAFT_WRONG_MACHINE');
    await t.throwsAsync(open('version: 1, apply: () => 0'), { code: 'RAFT_WRONG_MACHINE' });
  },
);

test.serial(
  'a changed file is rejected if the receipts of 0.8.0 have no checksum of the state @slow',
  async (t) => {
    const { folder, dataDir, expected } = unpack(t, 'd097711-machine-killed');
    const { code: text } = transformSync(readFileSync(listMachine, 'utf8'), { loader: 'ts' });
    // Make the receipts those that 0.8.0 writes for this text and a large state.
    for (const id of ['n1', 'n2', 'n3']) {
      const path = join(dataDir, id, 'machines.receipts');
      const { clusterId } = JSON.parse(readFileSync(join(dataDir, id, 'identity.json'), 'utf8'));
      const [bytes, seed] = [readFileSync(path), crc32(clusterId)];
      for (const [at, receipt] of [...readReceipts(bytes, seed, 0)].entries()) {
        const stateless = { ...receipt, code: crc32(text), state: 0 };
        writeReceipt(stateless, bytes.subarray(at * receiptBytes), seed);
      }
      writeFileSync(path, bytes);
    }
    const open = (name: string, source: string) => {
      const stateMachine = pathToFileURL(join(folder, name));
      writeFileSync(stateMachine, source, 'latin1');
      return createCluster({ dataDir, threads: 0, stateMachine });
    };

    const changed = open('changed.mjs', text.replace('[command, index]', '[index]'));
    await t.throwsAsync(
      changed.then((cluster) => cluster.close()),
      { code: 'RAFT_WRONG_MACHINE' },
    );

    await using cluster = await open('same.mjs', text);
    t.deepEqual(await contentsOf(cluster), expected);
  },
);
