/**
 * Defines the CI jobs. Their commands are in .ci/run.
 *
 * The scripts that plan a run are JavaScript, because they run before anything is installed.
 */
import { groupsOf } from './groups.js';

export const everyRun = ['quick', 'slow', 'checks', 'programs', 'seeds', 'mutants'];

/** These jobs are only samples of the long jobs, so the release check omits them. */
export const samples = ['seeds', 'mutants'];

/** The commit of 0.8.0. Its tests must still pass, and its processes can share a store with ours. */
const previousRelease = 'd097711';

/** These jobs are in no part, because they use an emulator, or build balsa again. */
export const releaseOnly = ['managers', 'platforms:arm64', `mixed:${previousRelease}`];

/** A change that touches these tests can break those of the last release. */
const publicFolders = [
  ...['actor/', 'api/', 'cli/', 'cluster/', 'etcd/', 'features/', 'host/', 'lab/'],
  ...['releases/', 'sharing/', 'state-machine/'],
];

/**
 * The number of mutation test jobs. Searching for new seeds is slow, and each job has its own time
 * limit.
 */
const mutationShards = 4;

/**
 * Returns the jobs that CI runs in rotation, each with its files or their path prefixes.
 * @param {readonly string[]} paths Below test/.
 * @returns {Map<string, readonly string[]>}
 */
export function rotatingJobs(paths) {
  const shards = Array.from({ length: mutationShards }, (_, at) => `${at + 1}/${mutationShards}`);
  return new Map([
    [`old-tests:${previousRelease}`, publicFolders],
    ...['node', 'bun', 'deno'].map((name) => [`platforms:${name}`, ['platforms/']]),
    ...shards.map((shard) => [`mutation:${shard}`, ['mutation/']]),
    ...Array.from(groupsOf(paths, { mode: '1' }), ([group, files]) => [`soak:${group}`, files]),
  ]);
}

/**
 * The files of the job `seeds`: those that run a program with a seed that has failed, those that
 * ask for `fresh` seeds, and those named `failed-seeds`.
 * @param {ReadonlyMap<string, string>} texts The contents of the soak test files.
 * @param {Readonly<Record<string, readonly number[]>>} failedSeeds
 * @returns {string[]}
 */
export function filesOfSeedsJob(texts, failedSeeds) {
  const files = [...texts.keys()];
  const programs = Object.keys(failedSeeds).filter((program) => failedSeeds[program].length > 0);
  const running = programs.flatMap((program) => {
    const call = new RegExp(`(?:seedsOf\\(|failedSeeds\\[)\\s*'${program}'`);
    const found = files.filter((file) => call.test(texts.get(file)));
    if (found.length > 0) return found;
    throw new RangeError(`no file of the soak calls seedsOf('${program}', …)`);
  });
  const hasFresh = (file) => /seedsOf\([^)]*\bfresh:/.test(texts.get(file));
  return files.filter(
    (file) => running.includes(file) || hasFresh(file) || /(?:^|\/)failed-seeds\./.test(file),
  );
}
