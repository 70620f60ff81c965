/** `balsa member`: lists and changes the nodes of a cluster. */
import type { CommandMaker } from '../../command.js';
import { define } from '../../define-command.js';
import { listCommand } from './list.js';

export const memberCommand: CommandMaker = define({
  name: 'member',
  summary: 'list, add, remove or replace the nodes of a cluster',
  description: 'Works on the members of a cluster, whether its program runs or not.',
  commands: [listCommand],
  examples: `
Examples:
  balsa member list --data-dir data`,
});
