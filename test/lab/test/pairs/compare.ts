/**
 * Compares how many seeds two builds of `simulate` need to find the wrong programs, and how much
 * CPU time a seed of the correct programs takes. Run `npm run build` in both checkouts, and then:
 *
 *     node test/lab/test/pairs/compare.ts [OTHER_CHECKOUT] [--only REGEXP]
 *       [--limit 200] [--correct-seeds 50] [--verbose]
 *
 * `--limit` caps the seeds of a wrong program, and a program that is missed counts as that many.
 * A count of 0 skips the wrong or the correct programs. `--verbose` prints each failure.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { pairs } from './catalogue.ts';

const target = 50;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string', default: '' },
    limit: { type: 'string', default: '200' },
    'correct-seeds': { type: 'string', default: String(target) },
    verbose: { type: 'boolean', default: false },
  },
});
const [limit, correctSeeds] = [values.limit, values['correct-seeds']].map(Number);

async function start(label: string, folder: string) {
  const child = fork(new URL('./fixtures/measure.ts', import.meta.url), [folder]);
  child.on('exit', (code) => code === 0 || process.exit(1));
  await once(child, 'message');
  return { label, child, needed: [], found: 0, accused: 0, cpuMs: 0, seeds: 0 };
}

async function run({ label, child }, pair, side: string, seeds: number) {
  child.send({ name: pair.name, side, seeds });
  const [verdict] = await once(child, 'message');
  const isFound = side === 'wrong' && pair.symptom.test(verdict.failure ?? '');
  if (verdict.report && (values.verbose || !isFound))
    console.error(`\n${label}, ${side} program of "${pair.name}":\n${verdict.report}\n`);
  return { ...verdict, isFound };
}

/** Resolves to the table cell with the number of seeds to the first failure. */
async function measureWrong(build, pair): Promise<string> {
  if (limit === 0) return '';
  const { isFound, failure, seeds } = await run(build, pair, 'wrong', limit);
  build.needed.push(isFound ? seeds : limit);
  if (isFound && seeds <= target) build.found += 1;
  if (isFound) return String(seeds);
  return failure === undefined ? 'missed' : 'other error';
}

/** Resolves to the table cell with the CPU time per seed. */
async function measureCorrect(build, pair): Promise<string> {
  if (correctSeeds === 0) return '';
  const { failure, seeds, cpuMs } = await run(build, pair, 'correct', correctSeeds);
  build.cpuMs += cpuMs;
  build.seeds += seeds;
  if (failure === undefined) return (cpuMs / seeds).toFixed(1);
  build.accused += 1;
  return 'accused';
}

function summaryOf({ label, needed, found, accused, cpuMs, seeds }): string {
  const sorted = needed.toSorted((a, b) => a - b);
  const median = (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
  const mean = sorted.reduce((sum, count) => sum + count, 0) / sorted.length;
  const wrong =
    `found ${found} of ${sorted.length} within ${target} seeds; ` +
    `median ${median}, mean ${mean.toFixed(1)}, worst ${sorted.at(-1)} seeds`;
  const correct = `accused ${accused}; ${(cpuMs / seeds).toFixed(1)} ms of CPU time per seed`;
  return `${label}: ${[limit && wrong, correctSeeds && correct].filter(Boolean).join('; ')}`;
}

const printRow = (cells: string[], name: string) =>
  console.log(`${cells.map((cell) => cell.padStart(14)).join('')}  ${name}`);

const builds = [await start('this', resolve(import.meta.dirname, '../../../..'))];
if (positionals[0]) builds.push(await start('other', resolve(positionals[0])));

const heads = ['seeds', 'ms/seed'].flatMap((unit) => builds.map(({ label }) => `${label} ${unit}`));
printRow(heads, 'pair');
for (const pair of pairs.filter(({ name }) => new RegExp(values.only).test(name))) {
  const cells = [];
  for (const measure of [measureWrong, measureCorrect]) {
    for (const build of builds) cells.push(await measure(build, pair));
  }
  printRow(cells, pair.name);
}
for (const build of builds) {
  console.log(summaryOf(build));
  build.child.disconnect();
}
