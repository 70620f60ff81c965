/**
 * What .ci/run and `npm run parts` ask for:
 *
 *     steps [--full] [--resume STAMP] [--since COMMIT] [NAME...]   the jobs of each step, on a line
 *     files JOB...                                                 their files, for BALSA_ONLY
 *     part                                                         the number of this turn's part
 *     report FOLDER                                                keeps the costs that a run measured
 *     divide                                                       writes .ci/parts.json
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { filesOf, testPaths } from './groups.js';
import { filesWithFailedSeeds, rotatingJobs } from './jobs.js';
import {
  budget,
  costsOf,
  divide,
  faultsOf,
  readTable,
  readTurn,
  sumOf,
  tableFile,
} from './parts.js';
import { jobsOf, passedJobs, stepsOf } from './steps.js';
import { changedSince, touchedTests } from './touched.js';

const root = new URL('../../', import.meta.url);
const measuredFile = new URL('.ci/costs.log', root);
const paths = testPaths();
const rotating = rotatingJobs(paths);

const textOf = (file) => (existsSync(file) ? readFileSync(file, 'utf8') : '');
const textsOf = (files) =>
  new Map(files.map((file) => [file, textOf(new URL(`test/${file}`, root))]));
const readMeasured = () => JSON.parse(textOf(measuredFile) || '{}');

/** @param {string} commit */
function touchedJobs(commit) {
  const texts = textsOf(paths.filter((path) => path.endsWith('.ts')));
  const touched = touchedTests(changedSince(commit, fileURLToPath(root)), texts);
  const isTouched = (start) => touched.some((test) => test.startsWith(start));
  return [...rotating.keys()].filter((job) => rotating.get(job).some(isTouched));
}

/** @type {Record<string, (args: string[]) => unknown>} */
const commands = {
  steps(args) {
    const [flag, word] = [{ type: 'boolean' }, { type: 'string' }];
    const options = { full: flag, resume: word, since: word };
    const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
    const { full: isFull = false, resume, since } = values;
    const { parts } = readTable();
    const faults = faultsOf({ everyRun: {}, parts }, [...rotating.keys()]);
    if (faults.length > 0) throw new RangeError(`${faults.join('; ')}. Run \`npm run parts\`.`);

    const isNamed = since === undefined || positionals.length > 0;
    const named = isNamed ? jobsOf(positionals, { parts, part: readTurn().part, isFull }) : [];
    const passed = passedJobs(textOf(new URL('.ci/passed.log', root)), resume);
    const jobs = [...named, ...(since === undefined ? [] : touchedJobs(since))];
    // The release check can be resumed after each part. Else one batch keeps the cores busy.
    const batches = isFull ? parts.map(Object.keys) : [[...rotating.keys()]];
    const left = jobs.filter((job) => !passed.has(job));
    for (const step of stepsOf(left, batches)) console.log(step.join(' '));
  },

  async files(jobs) {
    const files = jobs.flatMap((job) => rotating.get(job) ?? []);
    if (jobs.includes('failed-seeds')) {
      const { failedSeeds } = await import(new URL('dist/test/failed-seeds.js', root).href);
      files.push(...filesWithFailedSeeds(textsOf(filesOf(paths, { mode: '1' })), failedSeeds));
    }
    console.log(files.join(','));
  },

  part() {
    console.log(`${readTurn().part} of ${readTable().parts.length}`);
  },

  report([folder]) {
    const costs = costsOf(textOf(`${folder}/steps`), textOf(`${folder}/soak.groups`));
    writeFileSync(measuredFile, JSON.stringify({ ...readMeasured(), ...costs }));
    const cost = sumOf(costs);
    console.log(`== ${(cost / 100).toFixed(2)} times npm cit; the budget is ${budget / 100}`);
    if (cost > budget)
      console.log('== if this was one part, `npm run parts` divides the jobs anew');
  },

  divide() {
    const table = divide(readTable(), [...rotating.keys()], readMeasured());
    writeFileSync(tableFile, `${JSON.stringify(table, undefined, 2)}\n`);
    rmSync(measuredFile, { force: true });
    for (const [at, part] of table.parts.entries()) {
      const times = ((sumOf(table.everyRun) + sumOf(part)) / 100).toFixed(2);
      console.log(`part ${at + 1}: ${Object.keys(part).length} jobs, ${times} times npm cit`);
    }
  },
};

try {
  await commands[process.argv[2]](process.argv.slice(3));
} catch (error) {
  if (!(error instanceof RangeError || error.code?.startsWith('ERR_PARSE_ARGS'))) throw error;
  console.error(error.message);
  process.exitCode = 2;
}
