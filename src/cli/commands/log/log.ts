/**
 * Implements `balsa log`, the tools for the Raft logs that nodes keep on disk.
 *
 * - `inspect` prints every record of a log.
 * - `verify` checks a node's files, and for a cluster's directory also that no node is missing.
 * - `rebuild` recreates the directory of a lost node from those of all other nodes.
 *
 * The first two only read files, so the nodes may be running. `rebuild` requires a closed cluster.
 */

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isRaftError, RaftError, tryOrUndefined } from '../../../base/errors.ts';
import { counted } from '../../../base/format/figures.ts';
import { flag } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { configurationText } from '../../../protocol/configuration-entry.ts';
import type { Configuration } from '../../../raft/index.ts';
import { actAsOwner } from '../../../storage/directory/directory-owner.ts';
import { dataFormat } from '../../../storage/format.ts';
import {
  inspectLog,
  type LogLine,
  type LogSummary,
  rebuildDirectory,
  verifyLog,
} from '../../../storage/index.ts';
import { logLostError, repairAdviceFor } from '../../../storage/storage-error.ts';
import { type CommandMaker, exitCode, failureOf } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { type StoredNodes, storedNodesIn } from './stored-nodes.ts';

const inspectCommand = define({
  name: 'inspect',
  summary: "print every record in a node's log",
  description: "Prints every record in a node's Raft log. The node can be running.",
  words: { '<directory>': "a node's directory, or a cluster's data directory for all nodes" },
  examples: `
Examples:
  balsa log inspect data/n1
  balsa log inspect data --json`,
  options: { json: setting('print one JSON object per line', flag(false)) },
  run: async ({ json }, terminal, directory: string) => {
    const nodes = nodesIn(directory).nodes.map((node) => node.directory);
    for (const node of nodes.length > 1 ? nodes.filter(isNode) : nodes)
      inspect(node, json, terminal);
  },
});

const verifyCommand = define({
  name: 'verify',
  summary: "check a node's files for corruption",
  description:
    "Reads and verifies all of a node's files. For a cluster's data directory, it also checks " +
    'that no node is missing. Exits with 1 if a node is missing or corrupt, and reports the ' +
    'file and offset of any corruption. The nodes can be running.',
  words: { '<directory>': "a node's directory, or a cluster's data directory for all nodes" },
  examples: `
Examples:
  balsa log verify data
  balsa log verify data/n1`,
  run: async (_options, terminal, directory: string) => verify(directory, terminal),
});

const rebuildCommand = define({
  name: 'rebuild',
  summary: "rebuild a lost node's files from the other nodes",
  description:
    "Rebuilds a node's directory from the directories of all the other nodes. The cluster must " +
    'be closed. Any old files are moved to a subdirectory such as set-aside-1.',
  examples: `
Examples:
  balsa log rebuild data/n2 data/n1 data/n3

The rebuilt node gets a copy of the most up-to-date log. It also gets a later term, so
the votes that it has forgotten no longer matter. The other directories are only read.

The command fails if the node was the only voter, or if a membership change was in
progress. If the command is interrupted, run it again.`,
  words: {
    '<directory>': 'the directory of the lost or damaged node',
    '<others...>': 'the directories of all other nodes',
  },
  run: async (_options, { stdout }, directory: string, others: readonly string[]) => {
    const healthy = others.find(isNode);
    using _owner = healthy === undefined ? undefined : actAsOwner(healthy, []);
    const rebuilt = await rebuildDirectory(directory, others);
    const { nodeId, source, currentTerm, lastIndex, setAside } = rebuilt;
    stdout.write(
      `Rebuilt ${nodeId} in ${directory} from ${source}, with entries up to index ${lastIndex} ` +
        `and term ${currentTerm}.\n`,
    );
    if (setAside !== undefined) stdout.write(`The old files were moved to ${setAside}.\n`);
  },
});

export const logCommand: CommandMaker = define({
  name: 'log',
  summary: "inspect, verify or rebuild a node's Raft log",
  description: 'Inspects, verifies or rebuilds the Raft logs that nodes store on disk.',
  commands: [inspectCommand, verifyCommand, rebuildCommand],
  examples: `
Examples:
  balsa log inspect data/n1
  balsa log verify data
  balsa log rebuild data/n2 data/n1 data/n3`,
});

/**
 * Returns the nodes of the cluster in `directory`. If it is a single node's directory, or no
 * cluster is found, returns the directory itself as one node with an empty `id`.
 */
function nodesIn(directory: string): StoredNodes {
  if (tryOrUndefined(() => statSync(directory).isDirectory()) === false)
    throw noLogError(directory);
  const found = isNode(directory) ? undefined : storedNodesIn(directory);
  if (found !== undefined && found.nodes.length + found.problems.length > 0) return found;
  if (!existsSync(directory)) throw noLogError(directory);
  return { nodes: [{ id: '', directory, problem: undefined }], problems: [] };
}

function isNode(directory: string): boolean {
  return existsSync(join(directory, 'identity.json'));
}

/** Verifies every node, prints a summary or an error for each, and returns the exit code. */
function verify(directory: string, { stdout, stderr }: Terminal): number {
  const found = nodesIn(directory);
  const problems: unknown[] = [];
  for (const { id, directory: node, problem } of found.nodes) {
    try {
      if (problem !== undefined) throw problem;
      const summary = verifyLog(node);
      if (summary === undefined) throw id === '' ? noLogError(node) : logLostError(node);
      if (!isNode(node)) throw withoutIdentity(node);
      stdout.write(`${sentence(summary)}\n`);
    } catch (error) {
      if (id === '' || !isRaftError(error)) throw error;
      problems.push(error);
    }
  }
  problems.push(...found.problems);
  for (const problem of problems) {
    stderr.write(`${stderr.colours.red(failureOf(problem).text ?? '')}\n`);
  }
  return problems.length === 0 ? exitCode.ok : exitCode.failed;
}

function withoutIdentity(directory: string): RaftError {
  const text =
    `${directory} contains a log, but its identity.json file is missing. ` +
    `${repairAdviceFor(directory)}`;
  return new RaftError('RAFT_STORAGE_LOST', text, { details: { directory } });
}

function inspect(directory: string, json: boolean, { stdout }: Terminal): void {
  const print = (line: LogLine): void =>
    stdout.write(`${json ? JSON.stringify(line) : text(line)}\n`);
  const summary = requireSummary(inspectLog(directory, print), directory);
  stdout.write(`${json ? JSON.stringify(summary) : sentence(summary)}\n`);
}

function text({ segment, offset, type, fields }: LogLine): string {
  const values = Object.entries(fields).map(([name, value]) => {
    if (name === 'configuration') return printable(configurationText(value as Configuration));
    return `${name} ${typeof value === 'object' ? JSON.stringify(value) : value}`;
  });
  return `${segment}:${String(offset).padEnd(9)} ${type.padEnd(10)} ${values.join(', ')}`;
}

function sentence({ directory, nodeId, hardState, bounds, segments, ...rest }: LogSummary): string {
  const { currentTerm, votedFor = 'nobody' } = hardState;
  const entries = `entries ${bounds.firstIndex} to ${bounds.lastIndex}`;
  const torn =
    rest.tornBytes === 0 ? '' : `, ${rest.tornBytes} bytes of an incomplete write at the end`;
  const { format = dataFormat } = rest;
  const old = format < dataFormat ? `, data format ${format} (upgraded when next opened)` : '';
  return (
    `${directory}: ${nodeId ?? 'unknown node'}, term ${currentTerm}, ` +
    `voted for ${votedFor}, ${entries}, ` +
    `snapshot index ${bounds.snapshotIndex}, ${counted(segments, 'segment')}${torn}${old}`
  );
}

function requireSummary(summary: LogSummary | undefined, directory: string): LogSummary {
  if (summary !== undefined) return summary;
  throw noLogError(directory);
}

function noLogError(directory: string): RaftError {
  const message =
    `${directory} does not contain a Raft log. ` +
    "Pass a node's directory or a cluster's data directory.";
  return new RaftError('RAFT_INVALID_OPTION', message, { details: { option: 'directory' } });
}
