/**
 * Defines `balsa member`, the command group that manages the membership of a Raft cluster on disk.
 *
 * `list.ts` shows the members. `change.ts` adds, promotes, removes and replaces nodes through Raft.
 * `recover.ts` forms a new cluster from the surviving nodes when a majority is permanently lost.
 */
import type { CommandMaker } from '../../command.ts';
import { define } from '../../define-command.ts';
import { addCommand, promoteCommand, removeCommand, replaceCommand } from './change.ts';
import { listCommand } from './list.ts';
import { recoverCommand } from './recover.ts';

export const memberCommand: CommandMaker = define({
  name: 'member',
  summary: 'list, add, remove or replace the nodes of a cluster',
  description:
    'Lists or changes the members of a cluster, whether or not its application is running.',
  commands: [
    listCommand,
    addCommand,
    promoteCommand,
    removeCommand,
    replaceCommand,
    recoverCommand,
  ],
  examples: `
Examples:
  balsa member list --data-dir data
  balsa member add --learner --data-dir data
  balsa member replace n2 --node-dir /mnt/new/n4 --data-dir data

With --json, a successful change prints an object with "outcome" set to "done", the names
of the "added" and "removed" nodes, and the new "configuration". A failed change prints
"outcome" ("rejected" or "unknown") and a "problem" with the error's code and message.

The outcome is unknown if the application exits during the change, or has not responded
5 seconds after --timeout-ms has expired. Ctrl-C stops only the command, not the change.
If a change to a closed cluster is interrupted, the next start completes it or rolls it
back.

Exit codes of add, promote, remove and replace:
  0  the change was applied
  1  the change was rejected, for example because the cluster would lose its quorum
  2  the change was rejected because the command line or a node name is invalid
  3  the outcome is unknown; check with "balsa member list"`,
});
