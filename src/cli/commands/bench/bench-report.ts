/** `balsa bench report`: measures benchmarks, and renews their sections of docs/benchmarks.md. */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { compare } from '../../../../benchmarks/compare.js';
import { against, findBuild } from '../../../../benchmarks/harness/other-build.js';
import { processes } from '../../../../benchmarks/processes.js';
import {
  plotFolder,
  sectionOf,
  withFigures,
  withRedisFigures,
  withSection,
} from '../../../../benchmarks/report/page.js';
import { type Measured, measureSections } from '../../../../benchmarks/report/runs.js';
import { defaultSections, sections } from '../../../../benchmarks/report/sections.js';
import { decimal, flag, invalidValue, optional, text, whole } from '../../../options/options.js';
import { setting, type ValuesOf } from '../../../options/setting.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { tryFile, tryFolder, writeOutput } from '../../output-file.js';
import { createProgress } from '../../terminal/progress.js';
import type { Terminal } from '../../terminal/terminal.js';

const settings = {
  runs: setting('runs of each command', whole({ min: 1, max: 100, default: 3 })),
  seconds: setting(
    'measured time, for benchmarks that have this option',
    optional(decimal({ min: 0.1, max: 3_600 })),
  ),
  kills: setting(
    'kills of the leader in a run of failover',
    optional(whole({ min: 1, max: 1_000 })),
  ),
  trials: setting(
    'failures of each kind in a run of reelection',
    optional(whole({ min: 1, max: 100_000 })),
  ),
  against,
  tiny: setting('make the smallest possible runs, as a test', flag(false)),
  out: { help: 'where to write the page', ...text('a file'), default: 'docs/benchmarks.md' },
};

export const reportCommand: CommandMaker = define({
  name: 'report',
  summary: 'measure everything several times and write docs/benchmarks.md',
  description:
    'Runs the examples of the other benchmarks several times, each in its own process. Writes ' +
    'a page with the medians, the machine, the commit and the commands, and its plots to the ' +
    'folder plots beside it. Each section is written as soon as it is measured, and the other ' +
    'sections of the page stay. Bytecode of balsa compile is not used. One run of all ' +
    'benchmarks with --seconds 2 --trials 30 takes about half an hour.',
  words: {
    '[names...]': `what to measure: ${[...sections.keys()].join(', ')} (default: all but sizes, changes and durable)`,
  },
  options: settings,
  examples: `
Examples:
  balsa bench report
  balsa bench report --runs 1 --seconds 2 --trials 30 --against ../other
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
  const wanted = names.length === 0 ? defaultSections : names;
  const stranger = names.find((name) => !known.includes(name));
  if (stranger !== undefined) throw invalidValue('names', stranger, `some of ${known.join(', ')}`);
  // Found out now: at the end it would cost the whole measurement.
  await tryFile('--out', out);
  if (options.against !== undefined) await findBuild(options.against);
  // A pipe cannot be read back, and gets the page only once.
  const found = statSync(out, { throwIfNoEntry: false });
  const isPipe = found !== undefined && !found.isFile();
  let page = found?.isFile() ? readFileSync(out, 'utf8') : '';
  {
    using progress = createProgress(stderr);
    const measuring = measureSections({
      ...options,
      benchmarks: [...sections].flatMap(([name, one]) => (wanted.includes(name) ? one : [])),
      signal,
      onRun: (done, command) => progress.update(done, command),
    });
    for await (const [benchmark, measured] of measuring) {
      const section = sectionOf(benchmark, measured);
      await writePlots(join(dirname(out), plotFolder), section.plots);
      page = withSection(page, section.text);
      if (!isPipe) await writeOutput('--out', out, page);
      if (out === settings.out.default) renewReadme(benchmark.name, measured);
    }
  }
  if (isPipe) await writeOutput('--out', out, page);
  stdout.write(`${out} is written\n`);
  return exitCode.ok;
}

async function writePlots(folder: string, plots: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, svg] of Object.entries(plots)) {
    await tryFolder('the folder for the plots', folder);
    await writeOutput('a plot', join(folder, name), svg);
  }
}

function renewReadme(name: string, [example]: readonly Measured[]): void {
  if (example === undefined || !existsSync(readme)) return;
  const text = readFileSync(readme, 'utf8');
  if (name === compare.name) writeFileSync(readme, withFigures(text, compare, example));
  if (name === processes.name) writeFileSync(readme, withRedisFigures(text, example));
}
