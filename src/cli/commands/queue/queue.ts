/**
 * Defines `balsa queue`, the command group with which an operator inspects and manages the job
 * queues of `balsa/queue`. The commands work directly on the store, so the application does not
 * need to be running.
 *
 * `list.ts` has the overviews and `jobs.ts` shows jobs. `change.ts` retries, removes and cancels
 * jobs, and `pause.ts` pauses and resumes a queue. All of them open the store through
 * `queue-target.ts`.
 */
import type { CommandMaker } from '../../command.ts';
import { define } from '../../define-command.ts';
import { cancelCommand, removeCommand, retryCommand } from './change.ts';
import { jobCommand, jobsCommand } from './jobs.ts';
import {
  listCommand,
  listFlags,
  metricsCommand,
  runList,
  schedulesCommand,
  workersCommand,
} from './list.ts';
import { pauseCommand, resumeCommand } from './pause.ts';

export const queueCommand: CommandMaker = define({
  name: 'queue',
  summary: 'inspect and manage job queues',
  description:
    'Inspects and manages the job queues created by balsa/queue, whether or not the application ' +
    "is running. The commands need none of your application's code, and detect the store's " +
    'codec automatically. Times are shown in UTC. The default subcommand is "list".',
  options: listFlags,
  run: runList,
  commands: [
    listCommand,
    jobsCommand,
    jobCommand,
    workersCommand,
    schedulesCommand,
    retryCommand,
    removeCommand,
    cancelCommand,
    pauseCommand,
    resumeCommand,
    metricsCommand,
  ],
  examples: `
Examples:
  balsa queue list --data-dir data
  balsa queue jobs mails --state failed --reverse --data-dir data
  balsa queue retry mails --all-failed --data-dir data
  balsa queue pause mails --data-dir data
  balsa queue metrics --store etcd://10.0.0.1:2379

Additional exit codes:
  4  the queue or a job does not exist, or a job's state does not allow the change`,
});
