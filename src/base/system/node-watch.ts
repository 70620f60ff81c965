/**
 * Implements `System.watch`, which detects that a file (such as a socket) has been deleted or
 * moved.
 *
 * It combines `fs.watch`, where available, with slow polling. The callback also fires on every
 * poll, so the caller must check for itself whether the file still exists.
 */
import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';
import { tryOrUndefined } from '../errors.ts';
import { platform } from '../runtime/platform.ts';
import { systemClock, type Timer } from '../time/clock.ts';

/**
 * The delay before a watch starts and before a change is reported. As a result, a short-lived
 * process never uses one of the user's limited inotify instances, and an `rm -r` of the whole
 * directory has time to finish.
 */
const settleMs = 200;
/**
 * The polling interval. Polling is needed because a watch does not report that an ancestor
 * directory was moved or mounted over, and because creating the watch may fail.
 */
const pollIntervalMs = 5_000;

export function watch(path: string, onChange: () => void): Disposable {
  let watcher: fs.FSWatcher | undefined;
  let timer: Timer | undefined;
  const schedulePoll = (delayMs: number): void => {
    timer = systemClock.setTimer(delayMs, poll, { keepsAlive: false });
  };
  const onEvent = (): void => {
    stop();
    schedulePoll(settleMs);
  };
  const poll = (): void => {
    schedulePoll(pollIntervalMs);
    watcher ??= tryOrUndefined(() => begin(path, onEvent)?.on('error', onEvent));
    // Deno ignores `persistent`.
    watcher?.unref();
    onChange();
  };
  const stop = (): void => {
    timer?.[Symbol.dispose]();
    watcher?.close();
    watcher = undefined;
  };
  onEvent();
  return { [Symbol.dispose]: stop };
}

function begin(path: string, onEvent: () => void): fs.FSWatcher | undefined {
  const options = { persistent: false };
  if (platform.watches === 'nothing') return undefined;
  if (platform.watches === 'file') return fs.watch(path, options, onEvent);
  return fs.watch(dirname(path), options, (_event, name) => {
    if (name === null || name === basename(path)) onEvent();
  });
}
