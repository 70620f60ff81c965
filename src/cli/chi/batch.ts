/**
 * Defines `balsa chi batch`, which runs every test script (`.chi`) in a directory many times,
 * compares the output with the expected output, and prints a summary. The scripts are in the
 * language of chistributed, a course simulator. `batch-run.ts` runs them, and `batch-report.ts`
 * formats the results.
 */

import { availableParallelism } from 'node:os';
import { decimal, flag, integer, optional, optionError, text } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { clusterSeed } from '../../cluster/options.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define } from '../define-command.ts';
import { checkOutputFile, prepareOutputDirectory, writeOutput } from '../output-file.ts';
import { createProgress } from '../terminal/progress.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { batchJson, batchJunit, batchTap, batchText } from './batch-report.ts';

const options = {
  repeat: setting(
    'how many times to run each script',
    integer({ min: 1, max: 1_000_000, default: 1 }),
  ),
  parallel: setting(
    'the number of concurrent runs',
    integer({
      min: 1,
      max: 64,
      default: Math.min(64, availableParallelism()),
      defaultInWords: 'one per CPU core',
    }),
  ),
  timeout: setting(
    'the time limit for each run, in seconds',
    decimal({ min: 0.1, max: 86_400, default: 120 }),
  ),
  seed: setting(
    "the seed of each script's first run, incremented for each later run",
    optional(clusterSeed),
  ),
  virtualTime: setting(
    'simulate the nodes in virtual time, so that a run takes milliseconds',
    flag(false),
  ),
  transcripts: setting(
    'where to save the output of every run, such as NAME.7.out and NAME.7.err for run 7',
    optional(text('a directory')),
  ),
  junit: setting('where to write a JUnit XML report', optional(text('a file'))),
  tap: setting('print TAP instead of a table', flag(false)),
  json: setting('print one JSON object instead of a table', flag(false)),
};

export const batchCommand: CommandMaker = define({
  name: 'batch',
  summary: 'run all .chi scripts in a directory and check their output',
  description:
    'Runs every .chi script in a directory, once or repeatedly. If NAME.expected exists, the ' +
    'output of NAME.chi must match it. The node names come from the first of these that exists: ' +
    "NAME.conf, chistributed.conf in the directory, or the script's start commands. Use " +
    '"balsa run" instead to run one script and see its output.',
  words: { '<dir>': 'the directory that contains the scripts' },
  options,
  // The original chistributed has no `batch` command, so use balsa's error format rather than the
  // one that `balsa chi` imitates.
  extend: (command) => command.copyInheritedSettings(command.parent?.parent ?? command),
  examples: `
Examples:
  balsa chi batch examples/chistributed --repeat 50
  balsa chi batch examples/chistributed --repeat 1000 --virtual-time
  balsa chi batch scripts --repeat 10 --parallel 4 --transcripts out --junit report.xml

In a project that has balsa installed, examples/ is in node_modules/balsa/.

Exit codes:
  0    every run passed: it finished, every line could be run, and its output was as expected
  1    a run failed
  2    the command line is invalid, or the scripts cannot be loaded
  130  interrupted by Ctrl-C`,
  run,
});

async function run(
  flags: ValuesOf<typeof options>,
  terminal: Terminal,
  folder: string,
): Promise<number> {
  const { stdout, stderr, signal } = terminal;
  if (flags.tap && flags.json) {
    const message = '--tap cannot be combined with --json, because both write to standard output.';
    throw optionError('--tap', message);
  }
  // Imported lazily to keep the startup of other commands fast.
  const { findScripts, runBatch } = await import('./batch-run.ts');
  const scripts = await findScripts(folder);
  if (flags.transcripts !== undefined)
    await prepareOutputDirectory('--transcripts', flags.transcripts);
  if (flags.junit !== undefined) await checkOutputFile('--junit', flags.junit);
  const total = scripts.length * flags.repeat;
  let done = 0;
  let failed = 0;
  using progress = createProgress(stderr);
  const runs = await runBatch(scripts, flags, signal, ({ script, failure }) => {
    done += 1;
    if (failure !== undefined) failed += 1;
    progress.update(done / total, `${done} of ${total}, ${failed} failed; ${script.name}`);
  });
  progress[Symbol.dispose]();
  if (signal.aborted) return exitCode.interrupted;
  if (flags.tap) stdout.write(batchTap(runs));
  else if (flags.json) stdout.write(batchJson(runs));
  else stdout.write(batchText(runs));
  const { junit } = flags;
  if (junit !== undefined) await writeOutput('--junit', junit, batchJunit(runs));
  return failed === 0 ? exitCode.ok : exitCode.failed;
}
