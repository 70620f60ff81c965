/**
 * Implements `balsa bench report`, which runs benchmarks and regenerates their sections of
 * docs/benchmarks.md, along with the plots and the README's performance table.
 *
 * A full run takes about an hour, so each section is saved as soon as it is measured, and a section
 * that fails does not stop the others. The code that measures and renders the sections is in
 * `benchmarks/report/`.
 */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { against, findBuild } from '../../../../benchmarks/harness/other-build.js';
import { defaultSections } from '../../../../benchmarks/report/default-sections.js';
import { plotDirectory, sectionOf, withSection } from '../../../../benchmarks/report/page.js';
import { withSpeeds } from '../../../../benchmarks/report/readme.js';
import {
  type MeasuredExample,
  measureExamples,
  planOf,
} from '../../../../benchmarks/report/runs.js';
import { sections } from '../../../../benchmarks/report/sections.js';
import {
  decimal,
  flag,
  integer,
  invalidValue,
  optional,
  text,
} from '../../../base/options/options.js';
import { setting, type ValuesOf } from '../../../base/options/setting.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { checkOutputFile, prepareOutputDirectory, writeOutput } from '../../output-file.js';
import { createProgress } from '../../terminal/progress.js';
import type { Terminal } from '../../terminal/terminal.js';

const settings = {
  runs: setting(
    'runs of each command; by default 3, or 1 where the figures vary little',
    optional(integer({ min: 1, max: 100 })),
  ),
  seconds: setting(
    'measured time, for benchmarks that have this option',
    optional(decimal({ min: 0.1, max: 3_600 })),
  ),
  kills: setting(
    'kills of the leader in a run of failover',
    optional(integer({ min: 1, max: 1_000 })),
  ),
  trials: setting(
    'failures of each kind in a run of reelection',
    optional(integer({ min: 1, max: 100_000 })),
  ),
  against,
  tiny: setting('make the smallest possible runs, as a test', flag(false)),
  out: { help: 'where to write the page', ...text('a file'), default: 'docs/benchmarks.md' },
};

export const reportCommand: CommandMaker = define({
  name: 'report',
  summary: 'run the main benchmarks and write docs/benchmarks.md',
  description:
    'Runs the examples of the other benchmarks several times, each in its own process. Writes ' +
    'a page with the medians, the machine, the commit and the commands, and its plots to the ' +
    'folder plots beside it. Each section is written as soon as it is measured, and the other ' +
    'sections of the page stay. If a section fails, the others are still measured, and the exit ' +
    'code is 1. Bytecode of balsa compile is not used. The default takes about an hour.',
  words: {
    '[names...]': `what to measure: ${[...defaultSections.keys()].join(', ')} (the default), or ${[...sections.keys()].slice(defaultSections.size).join(', ')}`,
  },
  options: settings,
  examples: `
Examples:
  balsa bench report
  balsa bench report --runs 1 --seconds 2 --against ../other
  balsa bench report --runs 5 throughput failover
  balsa bench report --runs 1 --tiny --out /tmp/benchmarks.md`,
  run,
});

const readme = 'README.md';

async function run(
  { out, ...options }: ValuesOf<typeof settings>,
  { stdout, stderr, signal }: Terminal,
  names: readonly string[],
): Promise<number> {
  const known = [...sections.keys()];
  const wanted = names.length === 0 ? [...defaultSections.keys()] : names;
  const unknownName = names.find((name) => !known.includes(name));
  if (unknownName !== undefined)
    throw invalidValue('names', unknownName, `some of ${known.join(', ')}`);
  // Validate the paths up front, because a failure at the end would waste the whole measurement.
  await checkOutputFile('--out', out);
  if (options.against !== undefined) await findBuild(options.against);
  // If the output is a pipe, it has no existing page to read, and is written only once at the end.
  const found = statSync(out, { throwIfNoEntry: false });
  const isPipe = found !== undefined && !found.isFile();
  let page = found?.isFile() ? readFileSync(out, 'utf8') : '';
  const plans = [...sections]
    .filter(([name]) => wanted.includes(name))
    .map(([name, section]) => ({ name, section, ...planOf(section, { ...options, signal }) }));
  const total = plans.reduce((sum, plan) => sum + plan.runs * Object.keys(plan.examples).length, 0);
  let [begun, failures] = [0, 0];
  for (const { name, section, ...plan } of plans) {
    let measured: MeasuredExample[];
    try {
      using progress = createProgress(stderr);
      const onRun = (command: string): void => {
        progress.update(begun / total, command);
        begun += 1;
      };
      measured = await measureExamples(section, { ...plan, onRun });
    } catch (error) {
      signal.throwIfAborted();
      stderr.write(`balsa: the section ${name} is not renewed: ${(error as Error).message}\n`);
      failures += 1;
      continue;
    }
    const { text: written, plots } = sectionOf(section, measured);
    await writePlots(join(dirname(out), plotDirectory), plots);
    page = withSection(page, written);
    if (!isPipe) await writeOutput('--out', out, page);
    if (out === settings.out.default) updateReadme(page);
  }
  if (isPipe) await writeOutput('--out', out, page);
  if (failures < plans.length) stdout.write(`${out} is written\n`);
  return failures === 0 ? exitCode.ok : exitCode.failed;
}

async function writePlots(folder: string, plots: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, svg] of Object.entries(plots)) {
    await prepareOutputDirectory('the folder for the plots', folder);
    await writeOutput('a plot', join(folder, name), svg);
  }
}

function updateReadme(page: string): void {
  if (!existsSync(readme)) return;
  const before = readFileSync(readme, 'utf8');
  const after = withSpeeds(before, page);
  if (after !== before) writeFileSync(readme, after);
}
