/** Stops the threads of a cluster whose process exits without a `close`. */
import type { Host } from '../actor/host.js';
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import type { ResolvedOptions } from './options.js';

/** A process that exits waits so long for the turn of a node to end. */
const lastTurnMsMax = 500;

/** The directories are about to be unlocked. No thread may write there afterwards. */
export function stopThreadsForExit(
  { supervisor, options }: { readonly supervisor: Supervisor; readonly options: ResolvedOptions },
  hosts: readonly Host[],
): void {
  const { space, children } = supervisor;
  // Nodes on this thread get no turn any more.
  const hasThreads = options.threads > 0;
  const running = children.filter(({ state }) => state === 'ready' && hasThreads);
  for (const { actor } of running) space.pause(actor);
  for (const { actor } of running) space.blockForPause(actor, lastTurnMsMax);
  for (const { id } of children) void supervisor.crash(id, { restart: false });
  for (const host of hosts) void host.close();
}
