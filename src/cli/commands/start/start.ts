/**
 * Defines `balsa start`, the default command. It runs a short demo in which an in-memory cluster
 * elects a leader, survives a crash and a partition, and is benchmarked. `demonstration.ts` has the
 * demo itself, and `narrator.ts` prints it.
 */

import { decimal, flag, integer, optional } from '../../../base/options/options.js';
import { setting } from '../../../base/options/setting.js';
import { clusterSeed } from '../../../cluster/options.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { demonstrate } from './demonstration.js';

const options = {
  nodes: setting(
    'nodes of the cluster',
    integer({ min: 3, max: 9, default: 3, why: 'fewer do not survive their leader' }),
  ),
  seconds: setting(
    'length of the benchmark at the end',
    decimal({ min: 0.1, max: 60, default: 3 }),
  ),
  seed: setting('makes election timeouts repeatable', optional(clusterSeed)),
  open: setting('show it live in a browser, without the benchmark at the end', flag(false)),
  json: setting('print events as JSON lines; the last one is the summary', flag(false)),
};

export const startCommand: CommandMaker = define({
  name: 'start',
  summary: 'watch a cluster elect, serve, lose its leader, heal, and be measured',
  description:
    'Shows a cluster at work. It elects a leader, and any node accepts writes and reads. Its ' +
    'leader dies under load, and the next one is cut off. After the cluster has healed, ' +
    'every acknowledged write is read back, and the speed is measured. Takes about 8 s. ' +
    'Exits with 1 if a write was lost.',
  options,
  examples: `
Examples:
  balsa start
  balsa start --open
  balsa start --nodes 5 --seconds 1
  balsa start --json | jq -r .event`,
  run: async ({ nodes: size, seconds: benchSeconds, seed, open, json }, terminal) => {
    const hasPassed = await demonstrate({ size, seed, benchSeconds, open, json, terminal });
    return hasPassed ? exitCode.ok : exitCode.failed;
  },
});
