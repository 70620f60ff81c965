/** Tests killing a process with SIGKILL at every step of a membership change. */

import { execFile } from 'node:child_process';
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { faultSteps } from '../../support/seeds.ts';
import { withCluster } from './changed.ts';

const program = fileURLToPath(new URL('../fixtures/change-until-killed.ts', import.meta.url));

/** Runs the change in a process that kills itself at this step, and returns its output lines. */
function killedAt(dataDir: string, change: string, step: number): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const words = [program, dataDir, change, String(step)];
    execFile(process.execPath, words, { maxBuffer: 2 ** 26 }, (error, stdout) => {
      if (error?.signal === 'SIGKILL') resolve(stdout.split('\n').slice(0, -1));
      else reject(error);
    });
  });
}

for (const [change, initialMembers, after] of [
  ['add', ['n1'], 'n1 n2'],
  ['remove', ['n1', 'n2'], 'n2'],
  ['replace', ['n1', 'n2'], 'n2 n3'],
] as const) {
  test(`after SIGKILL at any step of ${change}Node(), the cluster has either the old or the new members, and every write`, async (t) => {
    const [bootstrapped, dataDir] = [directoryOf(t), join(directoryOf(t), 'data')];
    const size = initialMembers.length;
    await withCluster({ dataDir: bootstrapped, size }, (cluster) => cluster.set('k', 1));
    const outcomes = new Set<string>();

    for (const step of faultSteps()) {
      rmSync(dataDir, { recursive: true, force: true });
      cpSync(bootstrapped, dataDir, { recursive: true });
      const lines = await killedAt(dataDir, change, step);
      const isDone = lines.includes('done');
      const { values, nodes, configuration } = await withCluster(
        { dataDir, size, threads: 0 },
        async (cluster) => {
          const keys = lines.filter((line) => line !== 'done');
          const found = await Promise.all(keys.map((number) => cluster.get(`key ${number}`)));
          return { ...cluster.status(), values: found };
        },
      );

      const ids = nodes.map(({ id }) => id).sort();
      outcomes.add(ids.join(' '));
      t.true(values.length > 0 && values.every((value, at) => value === at), `step ${step}`);
      t.deepEqual(
        { ...configuration, voters: configuration.voters.toSorted() },
        { voters: ids, learners: [] },
        `step ${step}`,
      );
      t.false(
        nodes.some(({ failure }) => failure !== undefined),
        `step ${step}`,
      );
      const folders = readdirSync(dataDir).filter((name) => name !== 'members.json');
      const withFiles = folders.filter((name) => {
        return readdirSync(join(dataDir, name)).some((file) => /\.(?:wal|json)$/.test(file));
      });
      t.deepEqual(withFiles.sort(), ids, `step ${step}`);
      if (!isDone) continue;
      t.is(ids.join(' '), after);
      t.true(step > 10, `only ${step} steps`);
      break;
    }

    t.deepEqual([...outcomes].sort(), [initialMembers.join(' '), after].sort());
  });
}
