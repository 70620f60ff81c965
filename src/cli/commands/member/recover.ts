/**
 * Implements `balsa member recover`, the last resort when a majority of a cluster's nodes has
 * permanently lost its data.
 *
 * The command works on the files of a closed cluster. It forms a new cluster from the surviving
 * nodes, and gives each of them the most up-to-date surviving log. Acknowledged writes that only
 * the lost nodes had are gone, so without `--accept-data-loss` it only prints the plan. It fails if
 * the cluster still has a majority.
 */

import { describe, flag, optionError } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { wallClockMs } from '../../../base/time/clock.ts';
import { inSteps } from '../../../cluster/directories/in-steps.ts';
import type { Directories } from '../../../cluster/directories/layout.ts';
import { assertClosed, lockRemains, recover } from '../../../cluster/directories/recovery.ts';
import {
  planRecovery,
  type RecoveryPlan,
  remainsIn,
} from '../../../cluster/directories/recovery-plan.ts';
import { finishReplacement } from '../../../cluster/directories/upgrade.ts';
import { resolveOptions } from '../../../cluster/options.ts';
import { configurationText } from '../../../protocol/configuration-entry.ts';
import { actAsOwner } from '../../../storage/directory/directory-owner.ts';
import { readOnlyFileSystem as files } from '../../../storage/file-system/file-system.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { directoryOf, memberFlags } from './member-target.ts';

export const recoverCommand: CommandMaker = define({
  name: 'recover',
  summary: 'recover a cluster that has lost its majority',
  description:
    'Forms a new cluster from the surviving nodes after a majority has permanently lost its ' +
    'data. Every survivor gets the most up-to-date surviving log. Acknowledged writes that ' +
    'were stored only on the lost nodes are lost. Without --accept-data-loss, the command ' +
    'only prints its plan and exits with 1. The cluster must be closed.',
  words: {
    '[paths...]':
      "NAME=PATH for each node, as in the application's 'dataDir' option (instead of --data-dir)",
  },
  options: {
    dataDir: { ...memberFlags.dataDir, help: 'the data directory of a closed cluster' },
    store: memberFlags.store,
    acceptDataLoss: setting(
      'perform the recovery, even though acknowledged writes may be lost',
      flag(false),
    ),
  },
  examples: `
Examples:
  balsa member recover --data-dir data
  balsa member recover --data-dir data --accept-data-loss
  balsa member recover a=/disk1/balsa b=/disk2/balsa c=/disk3/balsa

The command fails if the cluster is running or still has a majority. Each surviving node
needs disk space for a second copy of its files. If the command is interrupted, run it
again.`,
  run: async (flags, { stdout }, paths: readonly string[]) => {
    const isOne = paths.length === 0 || flags.store !== undefined;
    const dataDir = isOne ? directoryOf(flags) : directoriesOf(paths, flags.dataDir);
    const lines = await (flags.acceptDataLoss
      ? performRecovery(dataDir)
      : describeRecovery(dataDir));
    stdout.write(`${lines.map(printable).join('\n')}\n`);
    return flags.acceptDataLoss ? exitCode.ok : exitCode.failed;
  },
});

function directoriesOf(words: readonly string[], dataDir: string | undefined): Directories {
  if (dataDir !== undefined) {
    throw optionError('--data-dir', 'Pass either --data-dir or NAME=PATH arguments, not both.');
  }
  const paths = new Map<string, string>();
  for (const word of words) {
    const [, name, path] = /^([^=]+)=(.+)$/s.exec(word) ?? [];
    if (name === undefined || path === undefined || paths.has(name)) {
      const message =
        `Invalid argument ${describe(word)}. Pass each node's name and directory as NAME=PATH, ` +
        'exactly once for each node, or use --data-dir.';
      throw optionError('paths', message);
    }
    paths.set(name, path);
  }
  return Object.fromEntries(paths);
}

const unchanged = 'Nothing was changed. To perform the recovery, add --accept-data-loss.';

/**
 * Describes what a recovery would do, without changing anything. Resolves to the lines to print.
 */
async function describeRecovery(dataDir: string | Directories): Promise<string[]> {
  const remains = remainsIn(files, dataDir);
  await assertClosed(remains);
  if (remains.isUnfinished)
    return [
      'An earlier recovery or import was interrupted. This command would complete it.',
      unchanged,
    ];
  const plan = planRecovery(remains);
  if (plan.hasMajority) throw notNeeded(plan);
  return [...linesOf(plan, 'would have'), '', unchanged];
}

/**
 * Locks the directories and performs the recovery, after finishing any interrupted recovery or
 * import. Resolves to the lines to print.
 */
async function performRecovery(dataDir: string | Directories): Promise<string[]> {
  const found = remainsIn(files, dataDir, { withLogs: false });
  await assertClosed(found);
  const [first] = found.folders;
  using _owner = first && actAsOwner(first.directory, []);
  using _locks = await lockRemains(found);
  if (found.isUnfinished) await inSteps((fs) => finishReplacement(fs, found.directories));
  // Read the directories again, because an application may have run before they were locked.
  const plan = planRecovery(remainsIn(files, dataDir));
  if (plan.hasMajority && found.isUnfinished) {
    return [
      'Completed the interrupted recovery or import. ' +
        `The cluster has ${configurationText(plan.membershipRecord.configuration)}.`,
    ];
  }
  if (plan.hasMajority) throw notNeeded(plan);
  const { newClusterId: clusterId } = resolveOptions();
  await inSteps((fs) => recover(fs, plan, { clusterId, wallClockMs: wallClockMs() }));
  const next =
    'Start your application as usual, then add nodes with cluster.resize() or "balsa member add".';
  return [...linesOf(plan, 'has'), '', next];
}

function linesOf(
  { remains, survivors, source, lost, membershipRecord }: RecoveryPlan,
  has: string,
): string[] {
  const { index } = source.contents.last;
  const members = configurationText(membershipRecord.configuration);
  const owner = survivors.includes(source) ? source.identity.nodeId : source.directory;
  const why = remains.acceptsLostEnd
    ? 'every readable log has lost its end'
    : 'only the lost nodes had them';
  return [
    ...survivors.map(({ identity, directory, contents: { last } }) => {
      const end = `entry ${last.index} of term ${last.term}`;
      return `${identity.nodeId} survived: its log in ${directory} ends with ${end}.`;
    }),
    ...Array.from(lost, ([id, why]) => `${id} is lost: ${why}.`),
    '',
    `The new cluster ${has} ${members}, starting from the log of ${owner}.`,
    `Acknowledged writes after entry ${index} may be lost, because ${why}.`,
    'Locks taken by those writes may be released. New revisions and fencing tokens skip ahead.',
    'Writes whose outcome was unknown may take effect. The lost nodes can never rejoin.',
  ];
}

function notNeeded({ survivors, lost }: RecoveryPlan): Error {
  const survivorIds = survivors.map(({ identity }) => identity.nodeId).join(', ');
  const [lostId] = lost.keys();
  const advice =
    lostId === undefined ? '' : ` Open the cluster and run "balsa member replace ${lostId}".`;
  return optionError(
    'dataDir',
    `No recovery is needed, because the cluster still has a majority (${survivorIds}).${advice}`,
  );
}
