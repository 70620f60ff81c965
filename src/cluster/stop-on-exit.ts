/**
 * Stops a cluster's threads when the process exits without calling `close`. This runs in an exit
 * hook, just before the data directories are unlocked, so it cannot await anything.
 */
import type { Host } from '../actor/host.ts';
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import type { ResolvedOptions } from './options.ts';

/** How long an exiting process waits for a node to finish its current loop iteration. */
const lastTurnMsMax = 500;

/**
 * Pauses each node between two loop iterations, and then kills its thread, so that nothing writes
 * to a directory after it is unlocked. `hosts` are the host threads that several nodes share.
 */
export function stopThreadsForExit(
  { supervisor, options }: { readonly supervisor: Supervisor; readonly options: ResolvedOptions },
  hosts: readonly Host[],
): void {
  const { space, children } = supervisor;
  // Nodes on the exiting thread itself never run again, so they need no pause.
  const hasThreads = options.threads > 0;
  const running = children.filter(({ state }) => state === 'ready' && hasThreads);
  for (const { actor } of running) space.pause(actor);
  for (const { actor } of running) space.blockForPause(actor, lastTurnMsMax);
  for (const { id } of children) void supervisor.crash(id, { restart: false });
  for (const host of hosts) void host.close();
}
