/**
 * Plans the steps of one run of .ci/run. A step is one command: either a job, or all soak groups of
 * a part.
 */
import { everyRun, releaseOnly, samples } from './jobs.js';

/**
 * Expands names into jobs. A name is a job, the number of a part, or a kind such as `soak`.
 * Without a name, these are all jobs in the deep run, and otherwise the jobs of every run and the
 * current part.
 * @param {readonly string[]} names
 * @param {{ parts: readonly string[][], part: number, isFull: boolean }} run
 * @returns {string[]}
 */
export function jobsOf(names, { parts, part, isFull }) {
  const usual = [...everyRun, ...parts.flat()];
  const all = [...usual, ...releaseOnly];
  if (names.length === 0) return isFull ? all : [...everyRun, ...parts[part - 1]];
  return names.flatMap((name) => {
    if (all.includes(name)) return name;
    const found = /^\d+$/.test(name)
      ? (parts[Number(name) - 1] ?? [])
      : (isFull ? all : usual).filter((job) => job.startsWith(`${name}:`));
    if (found.length > 0) return found;
    const kinds = [...new Set(all.map((job) => job.split(':')[0]))].join(', ');
    throw new RangeError(
      `there is no job ${JSON.stringify(name)}; expected a part from 1 to ${parts.length}, ` +
        `a job of .ci/parts.json, or one of: ${kinds}`,
    );
  });
}

/**
 * The jobs of the release check, which has every kind of check once.
 * @param {readonly string[][]} parts
 * @returns {string[]}
 */
export function releaseJobs(parts) {
  return [...everyRun.filter((job) => !samples.includes(job)), ...parts.flat(), ...releaseOnly];
}

/**
 * The steps for some jobs. `quick` comes first, because it installs and builds for the others.
 * @param {readonly string[]} jobs
 * @param {readonly (readonly string[])[]} batches Groups of one batch run side by side.
 * @returns {string[][]}
 */
export function stepsOf(jobs, batches) {
  const isSoak = (job) => job.startsWith('soak:');
  const ofBatch = (batch) => [
    ...batch.filter((job) => !isSoak(job)).map((job) => [job]),
    batch.filter(isSoak),
  ];
  return [everyRun, releaseOnly, ...batches]
    .flatMap((batch) => ofBatch(batch.filter((job) => jobs.includes(job))))
    .filter((step) => step.length > 0);
}

/**
 * The jobs whose last run on these files has passed.
 * @param {string} log Lines of `STAMP begun|passed JOB...`.
 * @param {string} stamp Identifies the current content of the files.
 * @returns {Set<string>}
 */
export function passedJobs(log, stamp) {
  const passed = new Set();
  // Skip an unterminated last line, which a killed run may have left.
  for (const line of log.split('\n').slice(0, -1)) {
    const [of, state, ...jobs] = line.split(' ');
    for (const job of of === stamp ? jobs : []) passed[state === 'passed' ? 'add' : 'delete'](job);
  }
  return passed;
}
