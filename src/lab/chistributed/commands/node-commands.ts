/**
 * The `.chi` script commands that control a node's lifecycle (`start`, `restart`, `crash`, `pause`,
 * `resume`) and report on the nodes (`leader`, `status`). `start` behaves as in the original
 * chistributed simulator, and the others are balsa's extensions.
 */
import type { NodeReport } from '../../faults/nemesis.ts';
import type { ChiNode, Run } from '../run.ts';
import type { ScriptCluster } from '../runtime.ts';
import type { ParsedOptions } from './options.ts';

export async function start(run: Run, options: ParsedOptions): Promise<void> {
  const node = run.nodeOf(options);
  if (node === undefined) return;
  if (node.starting !== undefined || run.isAlive(node.id)) {
    const what = node.starting === undefined ? 'running' : 'starting';
    run.printer.line(`Node ${node.id} is already ${what}`);
    return;
  }
  const up = bringUp(run, node);
  if (options.flags.has('no-wait')) void markFailedIfLate(run, node, up);
  else await awaitUp(run, node, up);
}

/**
 * Handles `restart`: stops the node if it is running, then starts it. A partitioned node stays
 * partitioned.
 */
export async function restart(run: Run, options: ParsedOptions): Promise<void> {
  const node = run.nodeOf(options);
  if (node === undefined) return;
  await node.starting;
  const isCutOff = node.state === 'partitioned';
  await awaitUp(run, node, bringUp(run, node));
  if (isCutOff && node.state === 'running') node.state = 'partitioned';
}

/** Handles `crash`: kills the node. A partitioned node stays partitioned. */
export async function crash(run: Run, options: ParsedOptions): Promise<void> {
  const node = await applyToRunningNode(run, options, (cluster, ids) => {
    return cluster.crash(ids, { restart: false });
  });
  if (node?.state === 'running') node.state = 'crashed';
}

export async function pause(run: Run, options: ParsedOptions): Promise<void> {
  await applyToRunningNode(run, options, (cluster, ids) => cluster.pause(ids));
}

export async function resume(run: Run, options: ParsedOptions): Promise<void> {
  await applyToRunningNode(run, options, (cluster, ids) => cluster.resume(ids));
}

/**
 * Applies `act` to the running node that `-n` names, and resolves to that node. Prints an error if
 * there is no such running node.
 */
async function applyToRunningNode(
  run: Run,
  options: ParsedOptions,
  act: (cluster: ScriptCluster, ids: readonly string[]) => unknown,
): Promise<ChiNode | undefined> {
  const node = nodeOrLeader(run, options);
  if (node === undefined) return undefined;
  if (!run.isAlive(node.id)) {
    run.printer.rejection(`Node ${node.id} is not running`);
    return undefined;
  }
  await act(await run.open(), [node.id]);
  return node;
}

/**
 * Returns the node that `-n` names. `-n leader` means the current leader, unless a node has that
 * name.
 */
function nodeOrLeader(run: Run, options: ParsedOptions): ChiNode | undefined {
  const name = options.texts.get('node_id');
  if (name !== 'leader' || run.nodes.has(name)) return run.nodeOf(options);
  const leader = leaderOf(run);
  if (leader === undefined) run.printer.rejection('There is no leader. Run "leader --wait" first.');
  return leader && run.nodes.get(leader.id);
}

/**
 * Starts a node and updates its state. Resolves when the node is up or has died, and never rejects.
 */
function bringUp(run: Run, node: ChiNode): Promise<void> {
  const startIt = async (): Promise<void> => {
    try {
      await (await run.open()).restart([node.id]);
      node.state = 'running';
    } catch (error) {
      node.state = 'crashed';
      const reason = error instanceof Error ? error.message : String(error);
      run.printer.warning(`Node ${node.id} has crashed: ${reason}`);
    }
    node.starting = undefined;
  };
  node.state = 'starting';
  node.starting = startIt();
  return node.starting;
}

/** Waits for a node to start. If it dies during startup, the run stops. */
async function awaitUp(run: Run, node: ChiNode, up: Promise<void>): Promise<void> {
  await markFailedIfLate(run, node, up);
  const { printer } = run;
  if (node.state === 'failed') printer.line(`Node ${node.id} is running but in a failed state`);
  if (node.state !== 'crashed') return;
  printer.lines([`Node ${node.id} crashed on startup`, 'Cannot continue. Exiting.']);
  run.ended = 'node-crashed';
}

async function markFailedIfLate(run: Run, node: ChiNode, up: Promise<void>): Promise<void> {
  const { signal, startLimitMs } = run.options;
  if ((await run.pause(startLimitMs, up)) || signal.aborted) return;
  node.state = 'failed';
  run.printer.warning(`Node ${node.id} did not start within ${startLimitMs / 1_000} s.`);
}

/** How often `leader --wait` polls for a leader, in milliseconds. */
const pollEveryMs = 10;

export async function showLeader(run: Run, { flags }: ParsedOptions): Promise<void> {
  const { runtime, signal, waitLimitMs } = run.options;
  const deadlineMs = runtime.clock.nowMs() + waitLimitMs;
  let leader = leaderOf(run);
  while (flags.has('wait') && leader === undefined && !signal.aborted) {
    if (runtime.clock.nowMs() >= deadlineMs) break;
    await run.pause(pollEveryMs);
    leader = leaderOf(run);
  }
  run.printer.line(`Leader: ${leader ? `${leader.id} (term ${leader.currentTerm})` : 'None'}`);
}

function leaderOf({ cluster }: Run): NodeReport | undefined {
  const status = cluster?.status();
  return status?.nodes.find(({ id }) => id === status.leaderId);
}

export function showStatus({ cluster, printer }: Run): void {
  if (cluster === undefined) printer.line('No node was started.');
  for (const { id, state, role, currentTerm, commitIndex, lastApplied } of cluster?.status()
    .nodes ?? []) {
    const shown = state === 'running' || state === 'paused' ? `${state}, ${role}` : state;
    const log = `term ${currentTerm}, committed ${commitIndex}, applied ${lastApplied}`;
    printer.line(`${id}: ${shown}, ${log}`);
  }
}
