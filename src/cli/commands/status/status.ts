/**
 * Implements `balsa status`, which reports the health of every node and exits with 1 if there is a
 * problem. The command writes nothing and starts no node.
 *
 * `directory-health.ts` checks the cluster in a data directory, whether it is running or closed,
 * and `etcd-health.ts` checks an etcd. Both return a `Health` report (`health.ts`), which is
 * printed as text or JSON.
 */
import { flag } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { readOptionsFile } from '../../options-file.ts';
import { placeOf, targetFlags } from '../store/target.ts';
import { directoryHealth } from './directory-health.ts';
import { etcdHealth } from './etcd-health.ts';
import { healthLines } from './health.ts';

export const statusCommand: CommandMaker = define({
  name: 'status',
  summary: 'check the health of every node in a cluster',
  description:
    'Shows the health of each node, and exits with 1 if any node has lost its data, has failed, ' +
    'is unreachable or is full. A running node must serve a linearizable read to count as ' +
    'healthy. For a closed cluster, the command reads and verifies all files. For a running ' +
    'store, it also lists recent host failovers (when another process took over running the ' +
    'nodes) with their cause and downtime. It does not write anything or start any nodes.',
  options: { ...targetFlags, json: setting('print one JSON object', flag(false)) },
  examples: `
Examples:
  balsa status --data-dir data
  balsa status --store etcd://10.0.0.1:2379,10.0.0.2:2379 --json

Exit codes:
  0  the cluster is healthy
  1  there is a problem
  2  the directory contains no cluster, or the arguments are invalid

Fields of --json, which are null if their value is unknown:
  top level      state, isHealthy, leaderId, problems, nodes, and takeovers if
                 there has been a host failover
  each node      id, state, role, term, lastLogIndex, commitIndex, lastApplied,
                 storeBytes, onceRecords, onceBytes, usedRatio, problem
  each problem   code, message
  each takeover  at, cause, downtimeMs, pid, pidBefore

With --store, an etcd member is healthy if it serves a linearizable read and has
no alarm. An etcd learner only has to respond. If the addresses that the members
advertise are not reachable from this machine, list all members in the URL.`,
  run: async (flags, { stdout, signal }) => {
    const limit = { timeoutMs: flags.timeoutMs, signal };
    const place = placeOf(flags);
    const given = await readOptionsFile('--store-options', flags.storeOptions);
    const health =
      flags.store === undefined
        ? await directoryHealth(place, limit)
        : await etcdHealth(place, given, limit);
    const lines = flags.json ? [JSON.stringify(health)] : healthLines(place, health);
    stdout.write(`${lines.map(printable).join('\n')}\n`);
    return health.isHealthy ? exitCode.ok : exitCode.failed;
  },
});
