/**
 * Defines `balsa report`, which runs balsa's fault tests and benchmarks on this machine and writes
 * up the results as an HTML page and a PDF.
 *
 * Each entry in `experiments` takes an `Effort`, selected by `--length`, and returns one `Chapter`
 * (`chapter.ts`). The experiments run in sequence, `document.ts` assembles their chapters into a
 * page, and `pdf.ts` prints it. The exit code says whether any experiment found a violation.
 */
import { resolve } from 'node:path';
import {
  describe,
  nameAdvice,
  oneOf,
  optional,
  optionError,
  text,
} from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { wallClockMs } from '../../base/time/clock.ts';
import { clusterSeed, resolveOptions } from '../../cluster/options.ts';
import { describeCommit, describeMachine } from '../../lab/measure/machine.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define } from '../define-command.ts';
import { checkOutputFile, writeOutput } from '../output-file.ts';
import { createProgress } from '../terminal/progress.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { runStep, worstOf } from '../verdict.ts';
import { version } from '../version.ts';
import type { Chapter, Effort, Experiment, ExperimentContext } from './chapter.ts';
import { correctness } from './correctness.ts';
import { documentOf } from './document.ts';
import { mutationTests } from './mutation-tests.ts';
import { paper } from './paper/paper.ts';
import { writePdf } from './pdf.ts';
import { scripts } from './scripts.ts';
import { downtime, reelection, speed } from './speed.ts';

/**
 * The experiments in report order. `share` is each one's approximate relative duration, for the
 * progress bar.
 */
const experiments: Readonly<Record<string, { readonly run: Experiment; readonly share: number }>> =
  {
    correctness: { run: correctness, share: 4 },
    scripts: { run: scripts, share: 3 },
    reelection: { run: reelection, share: 1 },
    downtime: { run: downtime, share: 2 },
    paper: { run: paper, share: 1 },
    speed: { run: speed, share: 5 },
    museum: { run: mutationTests, share: 1 },
  };

const lengths = ['quick', 'standard', 'thorough'] as const;

const efforts: Readonly<Record<(typeof lengths)[number], Effort>> = {
  quick: {
    faultSeconds: 1,
    hasLiveScripts: false,
    trials: 5,
    runs: 3,
    seconds: 0.5,
    seeds: 10,
    virtualTrials: 200,
  },
  standard: {
    faultSeconds: 4,
    hasLiveScripts: true,
    trials: 20,
    runs: 3,
    seconds: 2,
    seeds: 100,
    virtualTrials: 1_000,
  },
  thorough: {
    faultSeconds: 60,
    hasLiveScripts: true,
    trials: 100,
    runs: 5,
    seconds: 10,
    seeds: 2_000,
    virtualTrials: 1_000,
  },
};

const options = {
  length: {
    help: 'how much to measure (about 2, 6 or 30 minutes)',
    ...oneOf(lengths),
    default: 'standard' as const,
  },
  html: { help: 'where to write the HTML report', ...text('a file'), default: 'balsa-report.html' },
  pdf: setting(
    'where to write the PDF, by default next to the HTML report',
    optional(text('a file')),
  ),
  seed: setting('the random seed for faults and requests', optional(clusterSeed)),
};

export const reportCommand: CommandMaker = define({
  name: 'report',
  summary: 'run fault tests and benchmarks, and write a report',
  description:
    'Tests the store under each kind of fault, runs scripted scenarios, and measures ' +
    "elections, downtime, throughput and latency. The 'paper' chapter reproduces Figure 16 of " +
    "the Raft paper, and 'museum' shows the results of the mutation tests. Writes an HTML report " +
    'with a summary, plots and the command behind each figure, and also a PDF if Chromium or ' +
    'Chrome is installed. Use "balsa chaos", "balsa sim" or "balsa bench" instead to run a ' +
    'single test or benchmark with your own settings.',
  words: { '[chapters...]': `any of ${Object.keys(experiments).join(', ')} (default: all)` },
  options,
  examples: `
Examples:
  balsa report
  balsa report --length quick
  balsa report --length thorough --html paper.html
  balsa report reelection downtime
  balsa report paper --seed 1

Exit codes:
  0    no guarantee was violated
  1    a guarantee was violated (the report says which)
  2    the command line is invalid, or a file cannot be written
  3    no guarantee was violated, but a check was inconclusive`,
  run,
});

async function run(
  { length, html, pdf = defaultPdfPath(html), seed: given }: ValuesOf<typeof options>,
  terminal: Terminal,
  names: readonly string[],
): Promise<number> {
  const known = Object.keys(experiments);
  const unknownName = names.find((name) => !known.includes(name));
  if (unknownName !== undefined) {
    const advice = nameAdvice(unknownName, known);
    throw optionError('chapters', `Unknown chapter ${describe(unknownName)}. ${advice}`);
  }
  if (resolve(pdf) === resolve(html)) {
    const message = `--pdf and --html both name ${describe(pdf)}. Use two different files.`;
    throw optionError('--pdf', message);
  }
  // Check the output paths first, because a failure at the end would waste all the runs.
  await checkOutputFile('--html', html);
  await checkOutputFile('--pdf', pdf);
  const { seed } = resolveOptions(given === undefined ? {} : { seed: given });
  const chosen = known.filter((name) => names.length === 0 || names.includes(name));
  const origin = await originOfFigures();
  const chapters = await runExperiments(
    chosen,
    { effort: efforts[length], length, seed, origin },
    terminal,
  );
  const command = ['balsa report', ...names, `--length ${length} --seed ${seed}`].join(' ');
  const front = { version: version(), atMs: wallClockMs(), command, origin };
  const page = documentOf(chapters, front);
  await writeOutput('--html', html, page);
  terminal.stdout.write(`Wrote ${html}\n`);
  const path = process.env['PATH'] ?? '';
  const printed = await runStep(terminal, '', () => writePdf(page, { pdf, path }, terminal));
  const hasPassed = chapters.every((chapter) => chapter.hasPassed);
  const open = chapters.some(({ isUndecided }) => isUndecided) ? [exitCode.unknown] : [];
  return worstOf([hasPassed ? exitCode.ok : exitCode.failed, printed, ...open]);
}

/** Returns the default PDF path for a page: `paper.html` gives `paper.pdf`. */
function defaultPdfPath(html: string): string {
  return `${html.replace(/\.html?$/i, '')}.pdf`;
}

/**
 * Describes the machine and code, as in `AMD EPYC, 2 cores, linux x64, Node.js v26.15.1, commit
 * 1234abcd`.
 */
async function originOfFigures(): Promise<string> {
  const { cpu, cores, system, node } = describeMachine();
  const commit = await describeCommit();
  const code = commit === undefined ? `balsa ${version()}` : `commit ${commit}`;
  return `${cpu}, ${cores} cores, ${system}, Node.js ${node}, ${code}`;
}

/**
 * Runs the named experiments and returns their chapters. They run one at a time, because each needs
 * the whole machine.
 */
async function runExperiments(
  names: readonly string[],
  given: Omit<ExperimentContext, 'signal' | 'reportProgress'>,
  { stderr, signal }: Terminal,
): Promise<Chapter[]> {
  using progress = createProgress(stderr);
  const chosen = names.flatMap((name) => experiments[name] ?? []);
  const total = chosen.reduce((sum, { share }) => sum + share, 0);
  const chapters: Chapter[] = [];
  let before = 0;
  for (const { run: experiment, share } of chosen) {
    const began = before;
    const reportProgress = (done: number, what: string): void =>
      progress.update((began + share * done) / total, what);
    chapters.push(await experiment({ ...given, signal, reportProgress }));
    signal.throwIfAborted();
    before += share;
  }
  return chapters;
}
