/** `balsa queue`: shows the job queues of a store, and retries or removes their jobs. */
import type { CommandMaker } from '../../command.js';
import { define } from '../../define-command.js';
import { removeCommand, retryCommand } from './change.js';
import { jobCommand, jobsCommand } from './jobs.js';
import { listCommand, listQueuesOf, metricsCommand, schedulesCommand } from './list.js';
import { queueFlags } from './queue-target.js';

export const queueCommand: CommandMaker = define({
  name: 'queue',
  summary: 'list job queues and their jobs, and retry or remove jobs',
  description:
    'Works on the queues of balsa/queue, whether their program runs or not. Without a command, ' +
    'it is balsa queue list.',
  options: queueFlags,
  run: listQueuesOf,
  commands: [
    listCommand,
    jobsCommand,
    jobCommand,
    schedulesCommand,
    retryCommand,
    removeCommand,
    metricsCommand,
  ],
  examples: `
Examples:
  balsa queue list --data-dir data
  balsa queue jobs mails --state failed --data-dir data
  balsa queue retry mails --all-failed --data-dir data
  balsa queue metrics --store etcd://10.0.0.1:2379

Exit codes, besides the usual ones:
  4  the queue or a job does not exist, or the state of a job forbids the change`,
});
