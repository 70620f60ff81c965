/**
 * The `.chi` script commands that inject network faults (`fail_node`, `recover_node`,
 * `create_partition`, `remove_partition`, `delay`, `drop`) and inspect them (`show_partitions`,
 * `show_queue`).
 *
 * As in the original chistributed simulator, a partition holds messages back until it is removed,
 * and a failed node is simply a partition named `#fail-NODE#`. Error messages match the original's,
 * including its Python exceptions.
 */
import { symmetric } from '../../../network/partition.ts';
import { chistributedException, PythonError, pythonLiteral, pythonText } from '../python.ts';
import type { Run } from '../run.ts';
import type { ParsedOptions } from './options.ts';

const failurePrefix = '#fail-';

/** Handles `fail_node`: partitions a node from all the others. */
export async function failNode(run: Run, options: ParsedOptions): Promise<void> {
  const node = run.nodeOf(options);
  if (node === undefined) return;
  const { id, state } = node;
  if (state === 'partitioned') {
    run.printer.ignoreMistakesInLine();
    throw chistributedException(`Node ${id} is already in a failed state`);
  }
  if (state !== 'running') {
    throw chistributedException(`Node ${id} cannot be failed because it is not running`);
  }
  const name = `${failurePrefix}${id}#`;
  if (run.partitions.has(name)) {
    throw chistributedException(`There is already a partition with this name: ${name}`);
  }
  await cut(run, name, [id], othersThan(run, [id]));
  node.state = 'partitioned';
}

/** Handles `recover_node`: removes the partition that `fail_node` created. */
export async function recoverNode(run: Run, options: ParsedOptions): Promise<void> {
  const node = run.nodeOf(options);
  if (node === undefined) return;
  const { id, state } = node;
  if (state !== 'partitioned') {
    run.printer.ignoreMistakesInLine();
    throw chistributedException(`Node ${id} is not in a failed state`);
  }
  const name = `${failurePrefix}${id}#`;
  if (!heal(run, name, options)) throw chistributedException(`No such partition: ${name}`);
  node.state = 'running';
}

export async function createPartition(run: Run, { texts }: ParsedOptions): Promise<void> {
  const name = texts.get('name') ?? null;
  if (run.partitions.has(name)) {
    run.printer.rejection(`There is already a partition with this name: ${pythonText(name)}`);
    return;
  }
  const side1 = texts.get('partition')?.split(',');
  if (side1 === undefined) {
    throw new PythonError('AttributeError', "'NoneType' object has no attribute 'split'");
  }
  const partition2 = texts.get('partition2') ?? '';
  const side2 = partition2 === '' ? othersThan(run, side1) : partition2.split(',');
  const unknown = [...side1, ...side2].find((id) => !run.nodes.has(id));
  if (unknown !== undefined) {
    run.printer.rejection(`No such node: ${unknown}`);
    return;
  }
  const isCut = side1.some((one) => side2.some((other) => other !== one));
  if (!isCut) {
    run.printer.recordSilentMistake(
      'The partition does not separate any nodes. Put different nodes on its two sides.',
    );
  }
  await cut(run, name, side1, side2);
}

export function removePartition(run: Run, options: ParsedOptions): void {
  const name = options.texts.get('name') ?? null;
  if (heal(run, name, options)) return;
  run.printer.rejection(`There is no partition with this name: ${pythonText(name)}`);
}

export function showPartitions(run: Run, { flags }: ParsedOptions): void {
  for (const [name, { side1, side2 }] of run.partitions) {
    if (name === null) {
      const text = "'NoneType' object has no attribute 'startswith'";
      throw new PythonError('AttributeError', text);
    }
    if (name.startsWith(failurePrefix) && !flags.has('include-failed-nodes')) continue;
    run.printer.line(`Partition '${name}'`);
    run.printer.line(`  Nodes 1: ${side1.join(', ')}`);
    run.printer.line(`  Nodes 2: ${side2.join(', ')}`);
  }
}

/** Handles `show_queue`: prints the messages that partitions are holding back, newest first. */
export function showQueue(run: Run, { flags }: ParsedOptions): void {
  const held = run.cluster?.held() ?? [];
  if (held.length === 0) run.printer.line('No messages in message queue.');
  for (const { source, destination, record } of held.toReversed()) {
    const { type, fields } = record;
    run.printer.line(`${source} -> ${destination}: ${type}`);
    if (!flags.has('verbose')) continue;
    const message = { type, destination, source, ...fields };
    run.printer.lines([pythonLiteral(message), '']);
  }
}

/** Handles `delay`: adds latency to all later messages. */
export async function delay(run: Run, options: ParsedOptions): Promise<void> {
  const seconds = options.numbers.get('time') ?? Number.NaN;
  if (seconds >= 0 && seconds <= delaySecondsMax) {
    await changeLinks(run, options, 'delayMs', seconds * 1_000);
  } else {
    run.printer.error(
      `The delay command needs -t SECONDS, from 0 to ${delaySecondsMax}. Use 0 for no delay.`,
    );
  }
}

/** Handles `drop`: loses a fraction of all later messages. */
export async function drop(run: Run, options: ParsedOptions): Promise<void> {
  const rate = options.numbers.get('rate') ?? 1;
  if (rate >= 0 && rate <= 1) await changeLinks(run, options, 'lossRate', rate);
  else run.printer.error('The drop command needs -r RATE, from 0 to 1. Use 0 to stop dropping.');
}

/** One day. A message with a longer delay would never arrive in practice. */
const delaySecondsMax = 86_400;

/**
 * Applies a delay or loss rate to the links between all nodes, or to those of the node given with
 * `-n`. It replaces the previous setting of the same command for the same target, and 0 removes it.
 */
async function changeLinks(
  run: Run,
  options: ParsedOptions,
  effect: 'delayMs' | 'lossRate',
  value: number,
): Promise<void> {
  const node = options.texts.has('node_id') ? run.nodeOf(options) : undefined;
  if (options.texts.has('node_id') && node === undefined) return;
  const cluster = await run.open();
  const where = `${effect} ${node?.id ?? '#all#'}`;
  run.linkFaults.get(where)?.release();
  run.linkFaults.delete(where);
  if (value === 0) return;
  const between = node ? ({ from: [node.id], to: 'nodes', bothWays: true } as const) : 'nodes';
  run.linkFaults.set(where, cluster.link({ [effect]: value, between }));
}

/** Creates a partition, whose name must be unused. Duplicate nodes on a side count once. */
async function cut(
  run: Run,
  name: string | null,
  nodes1: readonly string[],
  nodes2: readonly string[],
): Promise<void> {
  const [side1, side2] = [[...new Set(nodes1)], [...new Set(nodes2)]];
  const shape = { kind: 'symmetric', groups: [side1, side2] } as const;
  const cluster = await run.open();
  // The original accepts a partition that separates nothing, but a balsa cluster would reject it.
  const inForce =
    symmetric(shape.groups).length === 0
      ? { release: () => {} }
      : cluster.partition(shape, { mode: 'hold', name: name ?? 'None' });
  run.partitions.set(name, { side1, side2, inForce });
}

/**
 * Removes a partition. Every held message that it separates is delivered (with `--deliver`) or
 * dropped, regardless of other partitions. Returns false if no partition has this name.
 */
function heal(run: Run, name: string | null, { flags }: ParsedOptions): boolean {
  const named = run.partitions.get(name);
  named?.inForce.release({ deliver: flags.has('deliver') });
  return run.partitions.delete(name);
}

function othersThan(run: Run, ids: readonly string[]): string[] {
  return [...run.nodes.keys()].filter((id) => !ids.includes(id));
}
