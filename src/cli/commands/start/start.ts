/**
 * Defines `balsa start`, the default command. It runs a short demo in which an in-memory cluster
 * elects a leader, survives a crash and a partition, and is benchmarked. `demonstration.ts` has the
 * demo itself, and `narrator.ts` prints it.
 */

import { decimal, flag, integer, optional } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { clusterSeed } from '../../../cluster/options.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { demonstrate } from './demonstration.ts';

const options = {
  nodes: setting(
    'number of nodes',
    integer({
      min: 3,
      max: 9,
      default: 3,
      why: 'a smaller cluster cannot survive the loss of its leader',
    }),
  ),
  seconds: setting(
    'duration of the final benchmark, in seconds',
    decimal({ min: 0.1, max: 60, default: 3 }),
  ),
  seed: setting('random seed that makes election timeouts repeatable', optional(clusterSeed)),
  open: setting('show the cluster live in a browser, and skip the final benchmark', flag(false)),
  json: setting('print events as JSON lines, ending with a summary', flag(false)),
};

export const startCommand: CommandMaker = define({
  name: 'start',
  summary: 'run a short narrated demo of elections and failover',
  description:
    'Runs a narrated demo on an in-memory cluster. The cluster elects a leader and serves ' +
    'writes and reads through any node. Under load, the leader is killed and its successor is ' +
    'partitioned from the other nodes. After the partition heals, the demo reads back every ' +
    'acknowledged write and runs a short benchmark. It takes about 8 seconds, and exits with 1 ' +
    'if a write was lost.',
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
