/**
 * Implements `balsa member add`, `promote`, `remove` and `replace`, each of which requests one Raft
 * membership change.
 *
 * The request goes to the process that runs the cluster. If there is none, the command runs the
 * cluster itself. A failure is reported as either `rejected` (the change was certainly not made) or
 * `unknown` (it may have been made, or may still be), with different exit codes.
 */
import { resolve } from 'node:path';
import { isRaftError } from '../../../base/errors.ts';
import { flag, integer, optional, text } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import {
  type ChangeOrder,
  type ChangeOutcome,
  changeMembers,
} from '../../../sharing/socket/operator-messages.ts';
import { type CommandMaker, exitCode, failureOf } from '../../command.ts';
import { define } from '../../define-command.ts';
import { openDirectory } from '../../open-directory.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { upgradeFlag } from '../store/target.ts';
import { directoryOf, memberFlags } from './member-target.ts';

const changeFlags = {
  ...memberFlags,
  timeoutMs: setting(
    'timeout for the membership change, in milliseconds',
    integer({ min: 1, max: 86_400_000, default: 60_000 }),
  ),
  upgrade: upgradeFlag,
};

const nodeDir = setting(
  "where to store the new node's data, if not inside --data-dir",
  optional(text('a directory')),
);

const nodeWord = 'a node name, or a role such as "leader"';

export const addCommand: CommandMaker = define({
  name: 'add',
  summary: 'add a node',
  description: 'Adds a node as a learner, waits for it to catch up, and promotes it to a voter.',
  words: {
    '[name]': 'a name that the cluster has never used (default: the next number, such as n4)',
  },
  examples: `
Examples:
  balsa member add --data-dir data
  balsa member add reader --learner --data-dir data`,
  options: {
    ...changeFlags,
    learner: setting(
      'keep the node as a non-voting learner, and do not wait for it to catch up',
      flag(false),
    ),
    nodeDir,
  },
  run: (flags, terminal, name: string | undefined) => {
    const dataDir = flags.nodeDir && resolve(flags.nodeDir);
    return change({ kind: 'add', name, learner: flags.learner, dataDir }, flags, terminal);
  },
});

export const promoteCommand: CommandMaker = define({
  name: 'promote',
  summary: 'promote a learner to a voter',
  description: 'Waits for a learner to catch up, and promotes it to a voter.',
  words: { '<name>': 'the name of the learner' },
  examples: `
Examples:
  balsa member promote n4 --data-dir data`,
  options: changeFlags,
  run: (flags, terminal, node: string) => change({ kind: 'promote', node }, flags, terminal),
});

export const removeCommand: CommandMaker = define({
  name: 'remove',
  summary: 'remove nodes and delete their data',
  description: 'Removes nodes in a single membership change, stops them, and deletes their data.',
  examples: `
Examples:
  balsa member remove n4 --data-dir data`,
  words: { '<nodes...>': nodeWord },
  options: changeFlags,
  run: (flags, terminal, node: readonly string[]) =>
    change({ kind: 'remove', node }, flags, terminal),
});

export const replaceCommand: CommandMaker = define({
  name: 'replace',
  summary: 'replace a node with a new one',
  description:
    'Adds a node with a new name and waits for it to catch up. A single membership change then ' +
    'promotes it to a voter and removes the old node, whose data is deleted. This also works if ' +
    'the old node is down or has lost its data.',
  examples: `
Examples:
  balsa member replace n2 --data-dir data
  balsa member replace n2 --node-dir /mnt/new/n4 --data-dir data`,
  words: { '<node>': nodeWord },
  options: {
    ...changeFlags,
    name: setting(
      'the name of the new node',
      optional(text('a name that the cluster has never used')),
    ),
    nodeDir,
  },
  run: (flags, terminal, node: string) => {
    const dataDir = flags.nodeDir && resolve(flags.nodeDir);
    return change({ kind: 'replace', node, name: flags.name, dataDir }, flags, terminal);
  },
});

/** Submits the change, prints its outcome and resolves to the exit code. */
async function change(
  order: ChangeOrder,
  flags: ValuesOf<typeof changeFlags>,
  terminal: Terminal,
): Promise<number> {
  const { timeoutMs, upgrade: mayUpgrade, json } = flags;
  const { stdout, signal } = terminal;
  let stage: 'opening' | 'ordered' | 'done' = 'opening';
  try {
    const opening = { timeoutMs, mayUpgrade, signal, isRaw: true };
    await using operator = await openDirectory(directoryOf(flags), 'write', opening);
    signal.throwIfAborted();
    stage = 'ordered';
    const outcome = await changeMembers(operator, order, { timeoutMs, signal });
    stage = 'done';
    const line = json ? JSON.stringify({ outcome: 'done', ...outcome }) : lineOf(order, outcome);
    stdout.write(`${printable(line)}\n`);
    return exitCode.ok;
  } catch (error) {
    if (stage === 'done') throw error;
    const isRejected =
      stage === 'opening' || (isRaftError(error) && error.details.outcome === 'rejected');
    return report({ error, outcome: isRejected ? 'rejected' : 'unknown', json }, terminal);
  }
}

function lineOf(order: ChangeOrder, { added, removed, configuration }: ChangeOutcome): string {
  const { voters, learners } = configuration;
  const descriptions = {
    add: `Added ${added.join(', ')}`,
    promote: `Promoted ${'node' in order ? order.node : ''}`,
    remove: `Removed ${removed.join(', ') || 'no nodes'}`,
    replace: `Replaced ${removed.join(', ')} with ${added.join(', ')}`,
  };
  const others = learners.length === 0 ? '' : ` Learners: ${learners.join(', ')}.`;
  return `${descriptions[order.kind]}. Voters: ${voters.join(', ')}.${others}`;
}

interface Failed {
  readonly error: unknown;
  readonly outcome: 'rejected' | 'unknown';
  readonly json: boolean;
}

const verdicts = {
  rejected: 'The membership change was not applied.',
  unknown:
    'The membership change may have been applied, or may still be applied later. ' +
    'Run "balsa member list" to check.',
};

function report({ error, outcome, json }: Failed, { stdout, stderr, signal }: Terminal): number {
  const failure = failureOf(error);
  if (!signal.aborted) stderr.write(`${stderr.colours.red(failure.text ?? '')}\n`);
  stderr.write(`balsa: ${verdicts[outcome]}\n`);
  if (json) {
    const problem = isRaftError(error) ? { code: error.code, message: error.message } : null;
    stdout.write(`${printable(JSON.stringify({ outcome, problem }))}\n`);
  }
  return outcome === 'unknown' ? exitCode.unknown : failure.exitCode;
}
