/**
 * Implements `npm run mutation`, which measures how many random seeds it takes to detect each bug.
 *
 *     npm run mutation -- [--seeds 60] [--threads 2] [--only ID,…]
 *
 * Writes docs/internals/mutation-tests.json and docs/internals/mutation-tests.md, unless `--only` asks for some mutants. Exits with 1
 * if a bug was found by neither a random seed nor a pinned scenario, and has no safeguard that would
 * explain it.
 *
 *     npm run mutation -- --renew [--seeds 300] --only ID,…
 *
 * Measures these mutants, and merges their results into the recorded ones.
 *
 *     npm run mutation -- --check [--seeds 300] [--threads 2] [--only ID,…] [--shard 1/4]
 *
 * Runs the seed and the scenario that docs/internals/mutation-tests.json records for each bug, and tries other seeds if
 * they miss it. Writes nothing. Exits with 1 if no seed finds a bug. `--shard 1/4` takes the first
 * of four equal shards of the bugs.
 *
 *     npm run mutation -- --page
 *
 * Writes docs/internals/mutation-tests.md from docs/internals/mutation-tests.json, and runs nothing.
 */
import { execFileSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Piscina } from 'piscina';
import {
  isCaught,
  type MutationScore,
  readScore,
  type ScoredBug,
  scoreFile,
} from '../../src/cli/report/mutation-score.ts';
import { describeCommit, describeMachine } from '../../src/lab/measure/machine.ts';
import { hunt } from './hunt.ts';
import type { Mutant } from './mutant.ts';
import { mutants, shardOf } from './mutants.ts';
import { pageFile, pageOf } from './page.ts';
import { checkBug, findByScenario, searchSeedsMax, type Verdict } from './search.ts';

const { values: options } = parseArgs({
  options: {
    seeds: { type: 'string' },
    threads: { type: 'string', default: String(availableParallelism()) },
    only: { type: 'string' },
    renew: { type: 'boolean' },
    check: { type: 'boolean' },
    shard: { type: 'string' },
    page: { type: 'boolean' },
  },
});
const seedsMax = Number(options.seeds ?? (options.check || options.renew ? searchSeedsMax : 60));
const threads = Number(options.threads);
if (![seedsMax, threads].every((count) => Number.isInteger(count) && count > 0)) {
  throw new RangeError('--seeds and --threads must be integers above 0');
}
const wanted = options.only?.split(',');
const stranger = wanted?.find((id) => !mutants.some((mutant) => mutant.id === id));
if (stranger !== undefined) throw new RangeError(`no mutant is called '${stranger}'`);
if (options.shard !== undefined && !options.check) throw new RangeError('--shard needs --check');
const named = mutants.filter(({ id }) => wanted === undefined || wanted.includes(id));
const chosen = shardOf(named, options.shard ?? '1/1');

if (options.page) await writePage(readScore());
else process.exitCode = (await (options.check ? check() : measure())) ? 0 : 1;

/** Resolves to whether every bug was caught or has a safeguard. */
async function measure(): Promise<boolean> {
  const startMs = performance.now();
  const bugs = await forEachMutant(scoreOf);
  if (wanted === undefined) {
    const { cores, cpu, system, node } = describeMachine();
    const score: MutationScore = {
      seedsMax,
      threads,
      minutes: rounded((performance.now() - startMs) / 60_000),
      commit: (await describeCommit()) ?? 'unknown',
      machine: `${cores} cores of ${cpu}, ${system}, Node.js ${node}`,
      simulatedHours: hoursOf(bugs),
      bugs,
    };
    await write(score);
  } else if (options.renew) {
    await renew(bugs);
  }
  const missed = bugs.filter((bug) => !isCaught(bug) && bug.safeguard === null);
  for (const { id } of missed) console.log(`not found: ${id}`);
  return missed.length === 0;
}

async function renew(measured: readonly ScoredBug[]): Promise<void> {
  const score = readScore();
  const renewedAt = (await describeCommit()) ?? 'unknown';
  const known = [...measured.map((bug) => ({ ...bug, renewedAt })), ...score.bugs];
  const bugs = mutants.flatMap(({ id }) => known.find((bug) => bug.id === id) ?? []);
  await write({ ...score, simulatedHours: hoursOf(bugs), bugs });
}

function hoursOf(bugs: readonly ScoredBug[]): number {
  return rounded(bugs.reduce((sum, bug) => sum + bug.simulatedMinutes, 0) / 60);
}

async function write(score: MutationScore): Promise<void> {
  await writeFile(scoreFile, `${JSON.stringify(score, undefined, 2)}\n`);
  await writePage(score);
}

/** Writes the Markdown page, formatted with Biome. */
async function writePage(score: MutationScore): Promise<void> {
  const biome = createRequire(import.meta.url).resolve('@biomejs/biome/bin/biome');
  const command = [biome, 'format', '--stdin-file-path=docs/internals/mutation-tests.md'];
  await writeFile(pageFile, execFileSync(process.execPath, command, { input: pageOf(score) }));
}

async function scoreOf(pool: Piscina, mutant: Mutant): Promise<ScoredBug> {
  const { id, pitfall = null, title, seen, safeguard = null } = mutant;
  const { seed, invariant, simulatedHours } = await hunt(pool, mutant, seedsMax);
  const pinned = await findByScenario(pool, mutant, seedsMax);
  const finder = seed === undefined ? 'no seed' : `seed ${seed}`;
  console.log(`${id}: ${finder}, ${invariant ?? pinned?.invariant ?? 'not found'}`);
  return {
    ...{ id, pitfall, title, seen },
    swarm: seed === undefined || invariant === undefined ? null : { seed, invariant },
    ...(mutant.changes && { changes: true }),
    ...(mutant.coordinator && { coordinator: true }),
    ...(mutant.sharing && { sharing: true }),
    ...(mutant.directories && { directories: true }),
    ...(mutant.ownership && { ownership: true }),
    ...(mutant.queue && { queue: true }),
    ...(mutant.cache && { cache: true }),
    ...(mutant.etcd && { etcd: true }),
    ...(mutant.network && { network: true }),
    simulatedMinutes: rounded(60 * simulatedHours),
    pinned: mutant.scenario === undefined ? null : { invariant: pinned?.invariant ?? null },
    safeguard,
  };
}

/** Resolves to whether every bug is still found. */
async function check(): Promise<boolean> {
  const { bugs } = readScore();
  const gone = bugs.filter((bug) => !mutants.some(({ id }) => id === bug.id));
  for (const { id } of gone) console.log(`${id}: FAILED: it has no mutant`);
  const verdicts = await forEachMutant(async (pool, mutant) => {
    const recorded = bugs.find(({ id }) => id === mutant.id);
    const { kind, text } = await checkBug(pool, mutant, { recorded, seedsMax });
    console.log(`${mutant.id}: ${kind === 'failed' ? 'FAILED' : kind}: ${text}`);
    return { id: mutant.id, kind };
  });
  const idsOf = (wanted: Verdict['kind']): string[] =>
    verdicts.filter(({ kind }) => kind === wanted).map(({ id }) => id);
  const moved = idsOf('moved');
  const failed = [...gone.map(({ id }) => id), ...idsOf('failed')];
  if (moved.length > 0) {
    console.log('To save the search, put the seed of each moved scenario into its mutant, and run');
    console.log(`npm run mutation -- --renew --only ${moved.join(',')}`);
  }
  if (failed.length > 0) console.log(`These have failed: ${failed.join(',')}`);
  const count = gone.length + verdicts.length;
  console.log(`Of ${count} bugs ${moved.length} have moved, and ${failed.length} have failed.`);
  return failed.length === 0;
}

/** Runs `work` for the selected mutants, one per thread, and returns the results in order. */
async function forEachMutant<Result>(
  work: (pool: Piscina, mutant: Mutant) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const waiting = chosen.entries();
  const lane = async (): Promise<void> => {
    for (const [at, mutant] of waiting) {
      // A thread never unloads a copy of the source, so each mutant gets a new one.
      const pool = new Piscina({
        minThreads: 1,
        maxThreads: 1,
        // If a bug exhausts the memory, only its thread is terminated.
        resourceLimits: { maxOldGenerationSizeMb: 1024 },
      });
      results[at] = await work(pool, mutant).finally(() => pool.destroy());
    }
  };
  await Promise.all(Array.from({ length: threads }, lane));
  return results;
}

function rounded(figure: number): number {
  return Math.round(100 * figure) / 100;
}
