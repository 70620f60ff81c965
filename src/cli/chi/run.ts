/**
 * Defines `balsa run FILE.chi`, which runs one test script on a cluster in this process. The script
 * is in the language of chistributed, a course simulator. Unlike `balsa chi`, this command does not
 * go on to read standard input, and exits with 1 if a line could not be run.
 */

import { flag, optional } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { clusterSeed } from '../../cluster/options.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define } from '../define-command.ts';
import { addConfigOptions, type ConfigOptions } from './options.ts';

const options = {
  seed: setting('the random seed for election timeouts', optional(clusterSeed)),
  virtualTime: setting(
    'simulate the nodes in virtual time, so that the same seed gives the same output',
    flag(false),
  ),
};

export const runCommand: CommandMaker = define({
  name: 'run',
  summary: 'run one .chi script, and fail if a line cannot be run',
  description:
    'Runs one .chi script on an in-memory cluster, and exits. Scripts are written in the ' +
    'language of chistributed, a simulator from a distributed systems course. The main commands ' +
    'are start, set, get, wait, fail_node, recover_node, create_partition, remove_partition, ' +
    'show_partitions, load and quit (see docs/chistributed.md for the others). A node ' +
    'runs only after the script starts it.\n\n' +
    'Use "balsa chi" instead for an interactive shell or for chistributed\'s own flags and exit ' +
    'codes, and "balsa chi batch" to compare the output with a NAME.expected file.',
  words: { '<file>': 'the script, or - for standard input' },
  options,
  extend: (command) => addConfigOptions(command, 'the nodes that the script starts'),
  examples: `
Examples:
  balsa run examples/chistributed/tour.chi
  balsa run -c nodes="a b c d e" script.chi
  echo 'start -n a' | balsa run -c nodes=a -

In a project that has balsa installed, examples/ is in node_modules/balsa/.

Exit codes:
  0    the script finished, and every line could be run
  1    a line could not be run, the script has no commands, or a node crashed on startup
  2    the script cannot be read
  255  the configuration is invalid`,
  run: async (
    { configFile, config, seed, virtualTime }: ValuesOf<typeof options> & ConfigOptions,
    terminal,
    file: string,
  ) => {
    // Imported lazily to keep the startup of other commands fast.
    const { linesOfStandardInput, reportMistakes, runFor, runtimeOf } = await import(
      './session.ts'
    );
    const isGiven = configFile !== undefined || config !== undefined;
    const result = await runFor(terminal, {
      ...(file === '-' ? { input: linesOfStandardInput() } : { script: file }),
      configuration: isGiven ? { file: configFile, overrides: config } : undefined,
      seed,
      runtime: runtimeOf({ virtualTime }),
    });
    if (result.exitCode !== exitCode.ok) return result.exitCode;
    const mistakes = await reportMistakes(terminal, result.mistakes, file);
    return mistakes === 0 && result.ended !== 'node-crashed' ? exitCode.ok : exitCode.failed;
  },
});
