/**
 * Defines `balsa member`, the command group that manages the membership of a Raft cluster on disk.
 *
 * `list.ts` shows the members. `change.ts` adds, promotes, removes and replaces nodes through Raft.
 * `recover.ts` forms a new cluster from the surviving nodes when a majority is permanently lost.
 */
import type { CommandMaker } from '../../command.js';
import { define } from '../../define-command.js';
import { addCommand, promoteCommand, removeCommand, replaceCommand } from './change.js';
import { listCommand } from './list.js';
import { recoverCommand } from './recover.js';

export const memberCommand: CommandMaker = define({
  name: 'member',
  summary: 'list, add, remove or replace the nodes of a cluster',
  description: 'Works on the members of a cluster, whether its program runs or not.',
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

Exit codes of add, promote, remove and replace:
  0  the change is done
  1  it was rejected, for example because the majority would be lost
  2  it was rejected, because the command line or a name is wrong
  3  its outcome is not known; see balsa member list`,
});
