/**
 * Runs generated sequences of deployments, closes, crashes and lost receipts, and compares each
 * open with a model. The model says exactly which opens succeed: changed code never replays commands
 * unchecked, and neither unchanged code nor a harmless edit with its receipts is rejected.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { createCluster } from '../../../src/index.ts';
import { receiptBytes } from '../../../src/protocol/receipt.ts';
import { directoryOf } from '../../support/directory.ts';
import { sized, times } from '../../support/soak.ts';
import { deploy, large, refusal } from './fixtures/till.ts';

interface Edit {
  readonly fee: number;
  readonly comment: string;
}

const edits: readonly Edit[] = [
  { fee: 0, comment: 'first' },
  { fee: 0, comment: 'second' },
  { fee: 5, comment: 'first' },
];

interface Model {
  total: number;
  /** The code that last opened the store. */
  owner: Edit | undefined;
  hasUnsavedCommands: boolean;
  hasLostReceipts: boolean;
}

function opens(model: Model, edit: Edit, isLarge: boolean): boolean {
  if (!model.hasUnsavedCommands || edit === model.owner) return true;
  return edit.fee === model.owner?.fee && !isLarge && !model.hasLostReceipts;
}

/** What a power failure or an operator leaves of a file, given its contents before the last command. */
const losses: Record<string, (bytes: Buffer, earlier: Buffer) => Buffer | undefined> = {
  deleted: () => undefined,
  'rolled back': (_, earlier) => earlier,
  truncated: (bytes, earlier) => bytes.subarray(0, Math.max(0, earlier.length - receiptBytes)),
  zeroed: (bytes, earlier) => bytes.fill(0, Math.max(0, earlier.length - receiptBytes)),
};

function contentsOf(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch {
    return Buffer.alloc(0);
  }
}

async function run(t: ExecutionContext, seed: number): Promise<void> {
  const prng = new Prng(seed);
  const pick = <T>(choices: readonly T[]): T => choices[prng.int(0, choices.length - 1)] as T;
  const [dataDir, size, isLarge] = [directoryOf(t), pick([1, 3]), pick([false, false, true])];
  const shape = {
    ...(isLarge ? large : { result: pick(['null', 'total']) }),
    members: pick(['', 'version: 1']),
  };
  const releases = edits.map(({ fee, comment }) => ({
    ...deploy(t, dataDir, { ...shape, imported: `export const fee = ${fee}; // ${comment}` }),
    size,
  }));
  const model: Model = {
    total: 0,
    owner: undefined,
    hasUnsavedCommands: false,
    hasLostReceipts: false,
  };
  for (let step = 0; step < 10; step += 1) {
    const edit = pick(edits);
    const opening = createCluster(releases[edits.indexOf(edit)]);
    const title = `step ${step}: ${JSON.stringify({ edit, model, size, isLarge })}`;
    if (!opens(model, edit, isLarge)) {
      await t.throwsAsync(
        opening.then((cluster) => cluster.close()),
        refusal,
        title,
      );
      continue;
    }
    await using cluster = await opening;
    t.is(await cluster.query(null), model.total, title);
    // A replay replaces the lost receipts.
    Object.assign(model, { owner: edit, hasLostReceipts: false });
    const paths = cluster.nodes.map((id) => join(dataDir, id, 'machines.receipts'));
    let earlier: Buffer[] = [];
    for (let count = pick([0, 1, 3]); count > 0; count -= 1) {
      await cluster.waitForConverged();
      earlier = paths.map(contentsOf);
      await cluster.submit(100);
      Object.assign(model, { total: model.total + 100 - edit.fee, hasUnsavedCommands: true });
    }
    await cluster.waitForConverged();
    t.true(
      cluster.status().nodes.every(({ state }) => state === 'running'),
      title,
    );
    const ending = pick(['close', 'crash', 'crash', 'loss', 'loss']);
    if (ending === 'close') model.hasUnsavedCommands = false;
    else await cluster.crash(cluster.nodes, { restart: false });
    await cluster.close();
    if (ending !== 'loss') continue;
    const lose = losses[earlier.length === 0 ? 'deleted' : pick(Object.keys(losses))];
    for (const [at, path] of paths.entries()) {
      const left = lose?.(contentsOf(path), earlier[at] as Buffer);
      if (left === undefined) rmSync(path, { force: true });
      else writeFileSync(path, left);
    }
    model.hasLostReceipts = true;
  }
}

for (let seed = 1; seed <= times(3, 40); seed += 1) {
  sized(`deployments open exactly when the model says so (seed ${seed}) @slow`, (t) =>
    run(t, seed),
  );
}
