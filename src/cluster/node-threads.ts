/** Decides which threads run the nodes of a cluster, and which code those threads load. */

import { existsSync } from 'node:fs';
import type { StartActor } from '../actor/behavior.js';
import { type Host, HostThread, hostHere, importHere } from '../actor/host.js';
import type { Supervisor } from '../actor/supervisor/supervisor.js';
import { builtFile } from '../built-file.js';
import { compileWhile, loadNode, scriptPath } from '../replica/node/node-script.js';
import type { ResolvedOptions } from './options.js';
import { threadText } from './thread-text.js';

/** The thread of a node. It is CommonJS, because the loader of modules takes long to start. */
const threadFile = 'workers/replica-start.cjs';

/** A bundled program may lack the thread's files. Then the thread starts from their text. */
export function threadOf({ worker }: ResolvedOptions): URL {
  if (worker !== undefined) return new URL(worker);
  const file = builtFile(threadFile);
  const text = existsSync(file) && existsSync(scriptPath()) ? undefined : threadText('node');
  return text === undefined ? file : new URL(`data:text/javascript,${encodeURIComponent(text)}`);
}

/** Calls `start`. If that starts threads with the usual script, they share its compilation. */
export function startNodes<Result>(
  { threads, autostart }: ResolvedOptions,
  worker: URL,
  start: () => Result,
): Result {
  const runsScript = autostart && threads > 0 && worker.href === builtFile(threadFile).href;
  return runsScript ? compileWhile(start) : start();
}

/** The hosts of the nodes, in turn. If there are none, each node has its own thread. */
export function hostsOf(
  { threads, nodes }: ResolvedOptions,
  worker: URL,
  { loop }: Supervisor,
): readonly Host[] {
  if (threads === nodes.length) return [];
  if (threads === 0) return [hostHere(loop, () => loadHere(worker))];
  return Array.from({ length: threads }, (_, index) => new HostThread(worker, loop.space, index));
}

/** All nodes in this thread share their code. */
let startNode: StartActor<never> | undefined;

async function loadHere({ href }: URL): Promise<StartActor<never>> {
  if (href !== builtFile(threadFile).href) {
    return (await importHere<{ startHere: StartActor<never> }>(`${href}#here`)).startHere;
  }
  startNode ??= loadNode(importHere).startNode;
  return startNode;
}
