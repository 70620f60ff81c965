/**
 * A script that tells .ci/run which jobs and files to run. Its commands are:
 *
 *     steps [--full] [--resume STAMP] [--since COMMIT] [NAME...]   the jobs of each step, on a line
 *     steps --release                                              those of the release check
 *     files JOB...                                                 their files, for BALSA_ONLY
 *     part                                                         the number of this turn's part
 */
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { filesOf, testPaths } from './groups.js';
import { filesOfSeedsJob, rotatingJobs } from './jobs.js';
import { faultsOf, readParts, readTurn } from './parts.js';
import { jobsOf, passedJobs, releaseJobs, stepsOf } from './steps.js';
import { changedSince, touchedTests } from './touched.js';

const root = new URL('../../', import.meta.url);
const paths = testPaths();
const rotating = rotatingJobs(paths);

const textOf = (file) => (existsSync(file) ? readFileSync(file, 'utf8') : '');
const textsOf = (files) =>
  new Map(files.map((file) => [file, textOf(new URL(`test/${file}`, root))]));

/** @param {string} commit */
function touchedJobs(commit) {
  const texts = textsOf(paths.filter((path) => path.endsWith('.ts')));
  const touched = touchedTests(changedSince(commit, fileURLToPath(root)), texts);
  const isTouched = (start) => touched.some((test) => test.startsWith(start));
  const jobs = [...rotating.keys()].filter((job) => rotating.get(job).some(isTouched));
  return touched.length === 0 ? [] : ['quick', 'slow', ...jobs];
}

/** @type {Record<string, (args: string[]) => unknown>} */
const commands = {
  steps(args) {
    const [flag, word] = [{ type: 'boolean' }, { type: 'string' }];
    const options = { full: flag, release: flag, resume: word, since: word };
    const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
    const { full: isFull = false, release: isRelease = false, resume, since } = values;
    const parts = readParts();
    const faults = faultsOf(parts, [...rotating.keys()]);
    if (faults.length > 0) throw new RangeError(`${faults.join('; ')}. Edit .ci/parts.json.`);

    const isNamed = since === undefined || positionals.length > 0;
    const named = isNamed ? jobsOf(positionals, { parts, part: readTurn().part, isFull }) : [];
    const passed = passedJobs(textOf(new URL('.ci/passed.log', root)), resume);
    const touched = since === undefined ? [] : touchedJobs(since);
    const jobs = isRelease ? releaseJobs(parts) : [...named, ...touched];
    // The deep run can be resumed after each part. Otherwise, one batch keeps the cores busy.
    const batches = isFull ? parts : [[...rotating.keys()]];
    const left = jobs.filter((job) => !passed.has(job));
    for (const step of stepsOf(left, batches)) console.log(step.join(' '));
  },

  async files(jobs) {
    const files = jobs.flatMap((job) => rotating.get(job) ?? []);
    if (jobs.includes('seeds')) {
      const { failedSeeds } = await import(new URL('test/support/failed-seeds.ts', root).href);
      files.push(...filesOfSeedsJob(textsOf(filesOf(paths, { mode: '1' })), failedSeeds));
    }
    console.log(files.join(','));
  },

  part() {
    console.log(`${readTurn().part} of ${readParts().length}`);
  },
};

try {
  await commands[process.argv[2]](process.argv.slice(3));
} catch (error) {
  if (!(error instanceof RangeError || error.code?.startsWith('ERR_PARSE_ARGS'))) throw error;
  console.error(error.message);
  process.exitCode = 2;
}
