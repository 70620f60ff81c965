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

import { flag, optional } from '../../base/options/options.js';
import { setting, type ValuesOf } from '../../base/options/setting.js';
import { clusterSeed } from '../../cluster/options.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import { batchCommand } from './batch.js';
import { addChiOptions, type ChiOptions } from './options.js';

const options = {
  seed: setting('makes election timeouts repeatable', optional(clusterSeed)),
  virtualTime: setting(
    'simulate the nodes on one thread; equal seeds print equal text',
    flag(false),
  ),
};

export const chiCommand: CommandMaker = define({
  name: 'chi',
  summary: 'run chistributed scripts: one, many, or line by line in a shell',
  description:
    'Runs scripts of chistributed 0.2.0 on a cluster in this process. First it runs the ' +
    'script of --run, then the lines of standard input. On a terminal it is a shell.\n\n' +
    'Without --config-file it uses NAME.conf beside NAME.chi. If that is missing, it uses ' +
    './chistributed.conf, then --config, then the nodes that the script starts.',
  options,
  extend: addChiOptions,
  examples: `
Examples:
  balsa chi --run examples/chistributed/tour.chi
  balsa chi --run examples/chistributed/tour.chi --virtual-time --seed 7 < /dev/null
  balsa chi -c nodes="a b c"
  balsa chi batch examples/chistributed --repeat 10

Exit codes:
  0    the lines ended, quit was run, or a node crashed while it started
  1    with --virtual-time: an invariant of Raft broke
  2    the command line is wrong
  130  interrupted by Ctrl-C
  255  the configuration is wrong`,
  commands: [batchCommand],
  run: async ({ seed, virtualTime, ...given }: ValuesOf<typeof options> & ChiOptions, terminal) => {
    // Imported lazily to keep the startup of other commands fast.
    const { lenientConfiguration, runChi, runtimeOf } = await import('./session.js');
    const runtime = runtimeOf({ virtualTime });
    return runChi(terminal, given, { configuration: lenientConfiguration(given), seed, runtime });
  },
});
