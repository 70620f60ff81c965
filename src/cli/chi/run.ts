/**
 * Defines `balsa run FILE.chi`, which runs one test script on a cluster in this process. The script
 * is in the language of chistributed, a course simulator. Unlike `balsa chi`, this command does not
 * go on to read standard input, and exits with 1 if a line could not be run.
 */

import { flag, optional } from '../../base/options/options.js';
import { setting, type ValuesOf } from '../../base/options/setting.js';
import { clusterSeed } from '../../cluster/options.js';
import { type CommandMaker, exitCode } from '../command.js';
import { define } from '../define-command.js';
import { addConfigOptions, type ConfigOptions } from './options.js';

const options = {
  seed: setting('makes election timeouts repeatable', optional(clusterSeed)),
  virtualTime: setting(
    'simulate the nodes on one thread; equal seeds print equal text',
    flag(false),
  ),
};

export const runCommand: CommandMaker = define({
  name: 'run',
  summary: 'run a .chi script',
  description:
    'Runs a script of chistributed on a cluster in memory. Its commands are start, set, get, ' +
    'wait, fail_node, recover_node, create_partition, remove_partition, show_partitions, ' +
    'load and quit; docs/chistributed/README.md has the rest. No node runs before the script ' +
    'starts it.',
  words: { '<file>': 'the script, or - for standard input' },
  options,
  extend: (command) => addConfigOptions(command, 'the nodes that the script starts'),
  examples: `
Examples:
  balsa run examples/chistributed/tour.chi
  balsa run -c nodes="a b c d e" script.chi
  echo 'start -n a' | balsa run -c nodes=a -

Exit codes:
  0    the script ended, and each line could be run
  1    a line could not be run, there is no command, or a node crashed while it started
  2    the script cannot be read
  255  the configuration is wrong`,
  run: async (
    { configFile, config, seed, virtualTime }: ValuesOf<typeof options> & ConfigOptions,
    terminal,
    file: string,
  ) => {
    // Imported lazily to keep the startup of other commands fast.
    const { linesOfStandardInput, reportMistakes, runFor, runtimeOf } = await import(
      './session.js'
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
