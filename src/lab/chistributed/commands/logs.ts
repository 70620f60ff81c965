/**
 * The `logs` command of `.chi` scripts, the test scripts that start a cluster's nodes and inject
 * faults. It prints the last entries of the Raft log of one node, or of every node, and marks those
 * that the node has not committed.
 */
import { printable } from '../../../base/runtime/printable.ts';
import type { Run } from '../run.ts';
import type { ParsedOptions } from './options.ts';

const entriesMax = 20;

export async function showLogs(run: Run, options: ParsedOptions): Promise<void> {
  const { printer } = run;
  const nodes = options.texts.has('node_id') ? [run.nodeOf(options)] : run.nodes.values();
  for (const node of nodes) if (node !== undefined) printer.lines(await linesOf(run, node.id));
}

async function linesOf({ cluster }: Run, id: string): Promise<string[]> {
  const node = cluster?.status().nodes.find((one) => one.id === id);
  // Only a running node can be queried. A paused node's thread cannot respond.
  if (cluster === undefined || node?.state !== 'running')
    return [`${id}: ${node?.state ?? 'down'}`];
  const { first, entries } = await cluster.log(id, { entriesMax });
  const rows = entries.map(({ term, text }, at) => {
    const mark = first + at > node.commitIndex ? ' (not committed here)' : '';
    return `  index ${first + at}, term ${term}: ${printable(text)}${mark}`;
  });
  return [`${id}: ${node.role} in term ${node.currentTerm}`, ...rows];
}
