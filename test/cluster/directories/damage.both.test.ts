/**
 * Tests data directories in which random parts are lost, outdated, copied or unreadable, at any
 * step of a membership change. The directory must either open with every acknowledged write, or
 * fail with advice that works when it is followed.
 */
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { type Cluster, createCluster, type RaftError } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { directoryOf } from '../../support/directory.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';
import { damaged } from './damage/damages.ts';
import {
  type Files,
  type History,
  historyOf,
  putFiles,
  type Step,
  scripts,
} from './damage/history.ts';

/** Determines what survived the damage, independently of what balsa reports. */
function factsOf({ folders, named }: History, step: Step, files: Files) {
  const isAsBefore = (path: string): boolean =>
    files.has(path) && files.get(path) === step.files.get(path);
  const isInSight = (id: string): boolean =>
    named.some((one) => folders[id].startsWith(one) || isAsBefore(`${one}/members.json`));
  const isWhole = (id: string): boolean =>
    ['identity.json', '0000000001.wal'].every((name) => isAsBefore(`${folders[id]}/${name}`));
  return {
    /** Whether an intact voter exists that the options still lead to. */
    hasWitness: step.voters.some((id) => isWhole(id) && isInSight(id)),
    hasTrace: [...files.keys()].some((path) => named.some((one) => path.startsWith(`${one}/`))),
  };
}

function recover({ options: { dataDir } }: History) {
  const pairs = Object.entries(dataDir).map((pair) => pair.join('='));
  const where = typeof dataDir === 'string' ? ['--data-dir', dataDir] : pairs;
  return balsaHere(['member', 'recover', ...where, '--accept-data-loss']);
}

/**
 * Opens the cluster, following any error's advice. Returns `undefined` if told to restore a backup.
 */
async function openAnyway(history: History, story: string[]): Promise<Cluster | undefined> {
  const refusal: Cluster | RaftError = await createCluster(history.options).catch((error) => error);
  if (!(refusal instanceof Error)) return refusal;
  story.push(`refused: ${refusal.code} ${refusal.message}`);
  if (/restore a backup/i.test(refusal.message)) return undefined;
  if (!refusal.message.includes('balsa member recover')) throw new Error('there is no advice');
  const { exitCode, stdout, stderr } = await recover(history);
  const [, from, to] =
    /is in (\S+), but .* in (\S+)\. Move the directory there/s.exec(stderr) ?? [];
  if (to !== undefined) {
    story.push(`recovered after a move: ${stderr}`);
    rmSync(to, { recursive: true, force: true });
    renameSync(from, to);
    return await openAnyway(history, story);
  }
  story.push(`recovered: ${stdout}${stderr}`);
  if (exitCode === 0) return await createCluster(history.options);
  if (/restore a backup/i.test(stderr)) return undefined;
  throw new Error('the advice does not work');
}

async function trySeed(t: ExecutionContext, history: History, seed: number, story: string[]) {
  const prng = new Prng(seed);
  const at = prng.int(0, history.steps.length - 1);
  const step = history.steps[at];
  const { files, done } = damaged(history, at, prng);
  const { hasWitness, hasTrace } = factsOf(history, step, files);
  story.push(`step ${at} of ${history.steps.length}`, ...done);
  putFiles(history.root, files);

  await using cluster = await openAnyway(history, story);

  if (cluster === undefined) return t.false(hasWitness, story.join('\n'));
  const writes = (await cluster.get<number>('writes')) ?? 0;
  const mayLose = story.some((line) => /^recovered|old copy (?:of|on)/.test(line)) && !hasWitness;
  if (hasTrace)
    t.true(writes >= (mayLose ? 0 : step.writes), `${story.join('\n')}\n${writes} writes`);
  // Follow the advice for each node that is down.
  for (const { id, failure } of cluster.status().nodes) {
    if (failure === undefined) continue;
    story.push(`replaces ${id}: ${failure.message}`);
    await cluster.replaceNode(id, { name: `new-${id}`, dataDir: join(history.root, `new-${id}`) });
  }
  await cluster.set('after', seed);
  await cluster.waitForConverged({ timeoutMs: 30_000 });
  await cluster.close();
  await using again = await createCluster(history.options);
  t.is(await again.get('after'), seed, story.join('\n'));
  t.deepEqual(
    again.status().nodes.flatMap(({ failure }) => failure ?? []),
    [],
    story.join('\n'),
  );
}

for (const [name, script] of Object.entries(scripts)) {
  sized(
    `a damaged directory opens with all writes or gives working advice, for a cluster that ${name} @slow`,
    async (t) => {
      const history = await historyOf(script, directoryOf(t));

      for (const seed of seedsOf('damaged directories', { quick: 1, full: 150, first: 1 })) {
        const story = [`seed ${seed}`];
        await trySeed(t, history, seed, story).catch((cause) => {
          throw new Error(`${story.join('\n')}\n${cause.message}`, { cause });
        });
      }
    },
  );
}
