/**
 * Defines `balsa chi`, which runs scripts for chistributed on a cluster in this process.
 * chistributed is a simulator from a distributed systems course; its scripts (`.chi`) start nodes,
 * read and write keys, and inject faults. The command accepts all of that tool's options, plus
 * `--seed` and `--virtual-time`.
 *
 * `balsa chi`, `balsa run` (`run.ts`) and the drop-in replacement `balsa-chistributed`
 * (`chistributed-program.ts`) all go through `session.ts` to the interpreter in
 * `src/lab/chistributed/`. The `batch` subcommand runs a whole directory of scripts.
 */

import { flag, optional } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { clusterSeed } from '../../cluster/options.ts';
import type { CommandMaker } from '../command.ts';
import { define } from '../define-command.ts';
import { batchCommand } from './batch.ts';
import { addChiOptions, type ChiOptions } from './options.ts';

const options = {
  seed: setting('the random seed for election timeouts', optional(clusterSeed)),
  virtualTime: setting(
    'simulate the nodes in virtual time, so that the same seed gives the same output',
    flag(false),
  ),
};

export const chiCommand: CommandMaker = define({
  name: 'chi',
  summary: 'emulate chistributed: its flags, shell and output',
  description:
    'Emulates chistributed 0.2.0, a simulator from a distributed systems course, with a cluster ' +
    'in this process. Runs the script given with --run, and then reads commands from standard ' +
    'input, as an interactive shell if that is a terminal. Use "balsa run" instead to run one ' +
    'script and get a failing exit code if a line cannot be run.\n\n' +
    'Without --config-file, the node names come from the first of these that exists: NAME.conf ' +
    "next to NAME.chi, ./chistributed.conf, --config, or the script's start commands.",
  options,
  extend: addChiOptions,
  examples: `
Examples:
  balsa chi --run examples/chistributed/tour.chi
  balsa chi --run examples/chistributed/tour.chi --virtual-time --seed 7 < /dev/null
  balsa chi -c nodes="a b c"
  balsa chi batch examples/chistributed --repeat 10

In a project that has balsa installed, examples/ is in node_modules/balsa/.

Exit codes:
  0    the input ended, quit was run, or a node crashed on startup
  1    a Raft invariant was violated (checked only with --virtual-time)
  2    the command line is invalid
  130  interrupted by Ctrl-C
  255  the configuration is invalid`,
  commands: [batchCommand],
  run: async ({ seed, virtualTime, ...given }: ValuesOf<typeof options> & ChiOptions, terminal) => {
    // Imported lazily to keep the startup of other commands fast.
    const { lenientConfiguration, runChi, runtimeOf } = await import('./session.ts');
    const runtime = runtimeOf({ virtualTime });
    return runChi(terminal, given, { configuration: lenientConfiguration(given), seed, runtime });
  },
});
