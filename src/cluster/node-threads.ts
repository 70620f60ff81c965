/**
 * Decides which threads run the nodes of a cluster, and which code those threads load.
 *
 * By default each node has its own worker thread. With a lower `threads` option, several nodes
 * share one worker (a _host thread_), and with `threads: 0` they all run on the application's
 * thread. The code comes from the `worker` option, from the package's script file, or, in a bundled
 * application, from source text embedded in the package.
 */

import { existsSync } from 'node:fs';
import type { StartActor } from '../actor/behavior.ts';
import { currentThreadHost, type Host, HostThread, importUnbundled } from '../actor/host.ts';
import type { Supervisor } from '../actor/supervisor/supervisor.ts';
import { bundleFile } from '../built-file.ts';
import { compileWhile, loadNode, scriptPath } from '../replica/node/node-script.ts';
import type { ResolvedOptions } from './options.ts';
import { threadSource } from './thread-source.ts';

/**
 * The entry file of a node's thread. It is CommonJS because the ES module loader is slow to start.
 */
const threadFile = 'workers/replica-start.cjs';

/**
 * Returns the URL that the nodes' threads load. If a bundler has dropped the script files, this is
 * a `data:` URL with their source text.
 */
export function nodeScriptUrlOf({ worker }: ResolvedOptions): URL {
  if (worker !== undefined) return new URL(worker);
  const file = bundleFile(threadFile);
  const text = existsSync(file) && existsSync(scriptPath()) ? undefined : threadSource('node');
  return text === undefined ? file : new URL(`data:text/javascript,${encodeURIComponent(text)}`);
}

/**
 * Calls `start`. If that starts threads with the default script, the script is compiled once and
 * the threads share the bytecode.
 */
export function startNodes<Result>(
  { threads, autostart }: ResolvedOptions,
  worker: URL,
  start: () => Result,
): Result {
  const runsScript = autostart && threads > 0 && worker.href === bundleFile(threadFile).href;
  return runsScript ? compileWhile(start) : start();
}

/**
 * Creates the host threads, to which nodes are assigned round-robin. Returns an empty list if each
 * node has its own thread.
 */
export function createHostThreads(
  { threads, nodes }: ResolvedOptions,
  worker: URL,
  { loop }: Supervisor,
): readonly Host[] {
  if (threads === nodes.length) return [];
  if (threads === 0) return [currentThreadHost(loop, () => loadHere(worker))];
  return Array.from({ length: threads }, (_, index) => new HostThread(worker, loop.space, index));
}

/** The node code, loaded once for all nodes that run on this thread. */
let startNode: StartActor<never> | undefined;

/** Loads the node code into the current thread, for `threads: 0`. */
async function loadHere({ href }: URL): Promise<StartActor<never>> {
  if (href !== bundleFile(threadFile).href) {
    return (await importUnbundled<{ startHere: StartActor<never> }>(`${href}#here`)).startHere;
  }
  startNode ??= loadNode(importUnbundled).startNode;
  return startNode;
}
