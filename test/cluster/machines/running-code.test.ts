/** Tests that replacing the files of a running cluster never makes its nodes run different code. */
import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { type Cluster, createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { type Code, deploy, large, type Release, refusal, totalOf } from './fixtures/till.ts';

const otherCode = { code: 'RAFT_WRONG_MACHINE', message: /since the cluster was opened/ };
const withFee: Code = { imported: 'export const fee = 5;' };
const lazy: Code = {
  imported: `import { createRequire } from 'node:module';
    export const fee = { valueOf: () => createRequire(import.meta.url)('./cents.cjs') };`,
};

/** Returns a function that deploys code by switching a link. Each node has its own thread. */
function deployerOf(t: ExecutionContext): (code: Code) => Release {
  const [dataDir, link] = [directoryOf(t), join(directoryOf(t), 'current')];
  return (code) => {
    const release = deploy(t, dataDir, code);
    rmSync(link, { force: true });
    symlinkSync(fileURLToPath(new URL('.', release.stateMachine)), link, 'junction');
    return { ...release, stateMachine: pathToFileURL(join(link, 'till.mjs')), threads: undefined };
  };
}

function setLazyFee({ stateMachine }: Release, cents: number): void {
  writeFileSync(new URL('cents.cjs', stateMachine), `module.exports = ${cents};`);
}

async function followersOf(cluster: Cluster): Promise<string[]> {
  await cluster.waitForConverged();
  return cluster.status().nodes.flatMap(({ id, role }) => (role === 'leader' ? [] : [id]));
}

for (const [place, storage] of Object.entries({
  'on disk': {},
  'in memory': { dataDir: ':memory:' },
})) {
  test.serial(`a node ${place} restarts or joins only with the cluster's code @slow`, async (t) => {
    const activate = deployerOf(t);
    await using cluster = await createCluster({ ...activate({}), ...storage });
    const [follower = ''] = await followersOf(cluster);

    activate(withFee);
    await t.throwsAsync(cluster.addNode(), otherCode);
    await t.throwsAsync(cluster.restart(follower), otherCode);
    await cluster.submit(1000);

    activate({});
    await cluster.restart(follower);
    await cluster.addNode();
    await cluster.transferLeadership(follower);
    t.is(await cluster.query(null), 1000);
  });
}

test.serial('closing and reopening keeps the commands and switches the code @slow', async (t) => {
  const activate = deployerOf(t);
  {
    await using cluster = await createCluster(activate(large));
    await cluster.submit(1000);
    const [follower = ''] = await followersOf(cluster);
    activate({ ...large, ...withFee });
    await cluster.crash(follower, { restart: false });
    await t.throwsAsync(cluster.restart(follower), otherCode);
    await cluster.submit(1000);
  }

  await using cluster = await createCluster(activate({ ...large, ...withFee }));
  await cluster.submit(1000);
  t.is(await cluster.query(null), 2995);
});

test.serial(
  'the previous code recovers a store whose majority found other code @slow',
  async (t) => {
    const activate = deployerOf(t);
    {
      await using cluster = await createCluster(activate({}));
      await cluster.submit(1000);
      await cluster.waitForConverged();
      activate(withFee);
      await cluster.crash(cluster.nodes, { restart: false });
      await t.throwsAsync(cluster.restart(cluster.nodes), otherCode);
    }

    await t.throwsAsync(totalOf(activate(withFee)), refusal);
    t.is(await totalOf(activate({})), 1000);
    t.is(await totalOf(activate(withFee)), 1000);
  },
);

test.serial('nodes restart with a new version that replays the running one @slow', async (t) => {
  const activate = deployerOf(t);
  const members = `version: 2, replays: [1],
    apply: (cents, _, { version }) => (total += cents - (version === '1' ? 0 : fee))`;
  await using cluster = await createCluster(activate({ members: 'version: 1' }));
  const [first = '', second = ''] = await followersOf(cluster);

  activate({ ...withFee, members: 'version: 2' });
  await t.throwsAsync(cluster.restart(first), otherCode);
  activate({ ...withFee, members });
  await cluster.restart(first);
  await cluster.submit(1000);
  activate({ imported: 'export const fee = 7;', members });
  await t.throwsAsync(cluster.restart(second), otherCode);
  activate({ ...withFee, members });
  for (const id of cluster.nodes) await cluster.restart(id);

  t.is((await cluster.submit(1000)).result, 1995);
});

test.serial(
  'a node stops if a module that apply() loads has changed meanwhile @slow',
  async (t) => {
    const release = deployerOf(t)(lazy);
    setLazyFee(release, 0);
    {
      await using cluster = await createCluster(release);
      await cluster.submit(1000);
    }
    await using cluster = await createCluster(release);
    const [first = '', second = ''] = await followersOf(cluster);
    await cluster.pause(first);
    await cluster.submit(1000);
    // Both other nodes must have loaded the module before it changes, whichever of them has led.
    for (const id of cluster.nodes.filter((one) => one !== first)) {
      await cluster.transferLeadership(id);
      t.is(await cluster.query(null), 2000);
    }

    setLazyFee(release, 5);
    const failure = cluster.once('storage-failed', { signal: AbortSignal.timeout(hangMs) });
    await cluster.resume(first);

    t.like(await failure, { nodeId: first, code: otherCode.code });
    await t.throwsAsync(cluster.restart(second), otherCode);
    setLazyFee(release, 0);
    await cluster.restart([first, second]);
    await cluster.transferLeadership(first);
    t.is(await cluster.query(null), 2000);
  },
);

test.serial(
  'a node restarts after the nodes that listed a late module are gone @slow',
  async (t) => {
    const release = { ...deployerOf(t)(lazy), size: 1 };
    setLazyFee(release, 0);
    {
      await using cluster = await createCluster(release);
      await cluster.submit(1000);
    }
    setLazyFee(release, 5);
    await using cluster = await createCluster(release);
    await cluster.replaceNode('n1');

    await cluster.restart(cluster.nodes);

    t.is((await cluster.submit(1000)).result, 1995);
  },
);
