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
import { against, findBuild } from '../../../../benchmarks/harness/other-build.ts';
import { defaultSections } from '../../../../benchmarks/report/default-sections.ts';
import { plotDirectory, sectionOf, withSection } from '../../../../benchmarks/report/page.ts';
import { withSpeeds } from '../../../../benchmarks/report/readme.ts';
import {
  type MeasuredExample,
  measureExamples,
  planOf,
} from '../../../../benchmarks/report/runs.ts';
import { sections } from '../../../../benchmarks/report/sections.ts';
import {
  decimal,
  describe,
  flag,
  integer,
  nameAdvice,
  optional,
  optionError,
  text,
} from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { checkOutputFile, prepareOutputDirectory, writeOutput } from '../../output-file.ts';
import { createProgress } from '../../terminal/progress.ts';
import type { Terminal } from '../../terminal/terminal.ts';

const settings = {
  runs: setting(
    'number of runs per command; by default 3, or 1 for benchmarks whose results vary little',
    optional(integer({ min: 1, max: 100 })),
  ),
  seconds: setting(
    'seconds to measure, for benchmarks that have this option',
    optional(decimal({ min: 0.1, max: 3_600 })),
  ),
  kills: setting(
    'number of leader kills per run of the failover benchmark',
    optional(integer({ min: 1, max: 1_000 })),
  ),
  trials: setting(
    'number of trials per row in the reelection benchmark',
    optional(integer({ min: 1, max: 100_000 })),
  ),
  against,
  tiny: setting('use the smallest possible runs, as a smoke test', flag(false)),
  out: { help: 'where to write the page', ...text('a file'), default: 'docs/benchmarks.md' },
};

export const reportCommand: CommandMaker = define({
  name: 'report',
  summary: 'run the main benchmarks and write docs/benchmarks.md',
  description:
    'Runs the benchmarks, each run in its own process, and writes a Markdown page with the ' +
    'median results, the machine, the commit and the commands. Plots are written to the ' +
    '`plots` directory next to the page. Each section is saved as soon as it is measured, ' +
    "and the page's other sections are kept. If a section fails, the rest are still " +
    'measured and the exit code is 1. The bytecode cache of `balsa compile` is not used. ' +
    'The default sections take about an hour.',
  words: {
    '[names...]': `sections to measure: ${[...defaultSections.keys()].join(', ')} (all measured by default), or ${[...sections.keys()].slice(defaultSections.size).join(', ')}`,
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
  if (unknownName !== undefined) {
    const advice = nameAdvice(unknownName, known);
    throw optionError('names', `Unknown report section ${describe(unknownName)}. ${advice}`);
  }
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
      stderr.write(`balsa: The section '${name}' was not updated. ${(error as Error).message}\n`);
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
  if (failures < plans.length) stdout.write(`Wrote ${out}\n`);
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
