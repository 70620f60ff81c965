/**
 * Implements `balsa member add`, `promote`, `remove` and `replace`, each of which requests one Raft
 * membership change.
 *
 * The request goes to the process that runs the cluster. If there is none, the command runs the
 * cluster itself. A failure is reported as either `rejected` (the change was certainly not made) or
 * `unknown` (it may have been made, or may still be), with different exit codes.
 */
import { resolve } from 'node:path';
import { isRaftError } from '../../../base/errors.js';
import { flag, integer, optional, text } from '../../../base/options/options.js';
import { setting, type ValuesOf } from '../../../base/options/setting.js';
import { printable } from '../../../base/runtime/printable.js';
import {
  type ChangeOrder,
  type ChangeOutcome,
  changeMembers,
} from '../../../sharing/socket/operator-messages.js';
import { type CommandMaker, exitCode, failureOf } from '../../command.js';
import { define } from '../../define-command.js';
import { openDirectory } from '../../open-directory.js';
import type { Terminal } from '../../terminal/terminal.js';
import { upgradeFlag } from '../store/target.js';
import { directoryOf, memberFlags } from './member-target.js';

const changeFlags = {
  ...memberFlags,
  timeoutMs: setting(
    'timeout of the membership change',
    integer({ min: 1, max: 86_400_000, default: 60_000 }),
  ),
  upgrade: upgradeFlag,
};

const nodeDir = setting(
  'the directory of the new node, if it is not to be in --data-dir',
  optional(text('a directory')),
);

const nodeWord = 'the name of a node, or a role such as leader';

export const addCommand: CommandMaker = define({
  name: 'add',
  summary: 'add a node',
  description: 'Adds a node as a learner, waits until it has caught up, and makes it a voter.',
  words: { '[name]': 'a name that the cluster has never had; default: n and the next number' },
  options: {
    ...changeFlags,
    learner: setting('leave it a learner without a vote, and do not wait for it', flag(false)),
    nodeDir,
  },
  run: (flags, terminal, name: string | undefined) => {
    const dataDir = flags.nodeDir && resolve(flags.nodeDir);
    return change({ kind: 'add', name, learner: flags.learner, dataDir }, flags, terminal);
  },
});

export const promoteCommand: CommandMaker = define({
  name: 'promote',
  summary: 'make a learner a voter',
  description: 'Waits until a learner has caught up, and makes it a voter.',
  words: { '<name>': 'the name of the learner' },
  options: changeFlags,
  run: (flags, terminal, node: string) => change({ kind: 'promote', node }, flags, terminal),
});

export const removeCommand: CommandMaker = define({
  name: 'remove',
  summary: 'remove nodes, and delete their data',
  description: 'Removes nodes in one change, stops them, and deletes their data.',
  words: { '<nodes...>': nodeWord },
  options: changeFlags,
  run: (flags, terminal, node: readonly string[]) =>
    change({ kind: 'remove', node }, flags, terminal),
});

export const replaceCommand: CommandMaker = define({
  name: 'replace',
  summary: 'put a new node in the place of another one',
  description:
    'Adds a node with a new name, and waits until it has caught up. Then one change makes it a ' +
    'voter and removes the old node, whose data is deleted. The old node may be down or lost.',
  words: { '<node>': nodeWord },
  options: {
    ...changeFlags,
    name: setting('the name of the new node', optional(text('a name that no node has had'))),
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
    add: `added ${added.join(', ')}`,
    promote: `promoted ${'node' in order ? order.node : ''}`,
    remove: `removed ${removed.join(', ') || 'no node'}`,
    replace: `replaced ${removed.join(', ')} by ${added.join(', ')}`,
  };
  const others = learners.length === 0 ? '' : `; learners: ${learners.join(', ')}`;
  return `${descriptions[order.kind]}; voters: ${voters.join(', ')}${others}`;
}

interface Failed {
  readonly error: unknown;
  readonly outcome: 'rejected' | 'unknown';
  readonly json: boolean;
}

const verdicts = {
  rejected: 'the change was rejected',
  unknown: 'the change may have been made, or may still be; balsa member list shows the members',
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
