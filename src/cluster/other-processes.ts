/**
 * Handles the cases in which a cluster that is not shared, as `createCluster` opens it, meets other
 * processes:
 *
 * - The caller passed `shared`, which only `openStore` supports.
 * - A balsa CLI command currently holds the data directory, and can be asked to release it.
 * - The process is a `node:cluster` worker, whose sibling workers will not see its store.
 */

import { existsSync } from 'node:fs';
import { threadState } from '../base/copies.ts';
import { isRaftError, RaftError } from '../base/errors.ts';
import { optionError } from '../base/options/options.ts';
import { mainProcess, sleep, timeoutClock } from '../base/time/clock.ts';
import { sleepWhileBusy } from '../sharing/peer/busy-signal.ts';
import { requestYield, SocketFolder, socketPlacesOf } from '../sharing/socket/socket-folder.ts';
import type { ResolvedOptions } from './options.ts';

const retryIntervalMs = 20;

/**
 * Throws if the options include `shared`. A client process of a shared store has no nodes to
 * inspect or inject faults into, so it cannot have a `Cluster`.
 */
export function rejectSharedOption(options: unknown): void {
  if (!Object.hasOwn(Object(options), 'shared')) return;
  throw optionError(
    'shared',
    "createCluster() does not support 'shared'. To share a store between processes, use " +
      'openStore({ dataDir, shared: true }).',
  );
}

export function sharedWithoutDirectory(): RaftError {
  const message =
    "A shared store needs a 'dataDir'. Set it to the same directory in every process.";
  return optionError('shared', message);
}

/**
 * Calls `open`. If a CLI command has locked the directory, asks it to release the directory and
 * retries, for up to `startTimeoutMs`. Rejects with `RAFT_STORAGE_LOCKED` if another kind of
 * process holds it.
 */
export async function openAfterCommands<T>(
  { layout, startTimeoutMs }: ResolvedOptions,
  open: () => Promise<T>,
): Promise<T> {
  const endMs = timeoutClock.nowMs() + startTimeoutMs;
  for (;;) {
    try {
      return await open();
    } catch (error) {
      if (layout === undefined || !isRaftError(error, 'RAFT_STORAGE_LOCKED')) throw error;
      const folder = new SocketFolder(socketPlacesOf(layout.founders));
      const { file } = error.details;
      const isGone = (): boolean => typeof file === 'string' && !existsSync(file);
      let mayOpen = false;
      for (; timeoutClock.nowMs() < endMs && (await requestYield(folder)); mayOpen = true) {
        if (!(await sleepWhileBusy(folder))) await sleep(timeoutClock, retryIntervalMs);
      }
      if (!(mayOpen || isGone()) || timeoutClock.nowMs() >= endMs) throw withAdvice(error);
    }
  }
}

function withAdvice({ code, message, details }: RaftError): RaftError {
  const advice = 'To share the store, use openStore({ dataDir, shared: true }) in all processes.';
  // The message may end with an unlock command, which must stay last so that it can be copied.
  const [found, ...rest] = message.split(/(?<=at a time\.) /);
  return new RaftError(code, [found, advice, ...rest].join(' '), { details });
}

/**
 * Warns once per process under `node:cluster`, which PM2 also uses, because each worker would
 * otherwise silently have its own store.
 */
export function warnInClusterWorker(): void {
  const warnings = threadState('warnings', () => new Set<string>());
  const code = 'BALSA_NOT_SHARED';
  // Only a forked process can be a worker, so other processes skip loading the module.
  if (warnings.has(code) || mainProcess.send === undefined) return;
  const processes = process.getBuiltinModule('node:cluster') as { readonly isWorker?: boolean };
  if (!processes.isWorker) return;
  warnings.add(code);
  process.emitWarning(
    'This process is a node:cluster worker, but its balsa store is not shared, so the other ' +
      'workers cannot see its keys or locks. Use openStore({ dataDir, shared: true }) in every ' +
      'worker.',
    { code },
  );
}
