/** Notices that a file of this machine has lost its path. */
import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';
import { orNothing } from '../errors.js';
import { platform } from '../runtime/platform.js';
import { systemClock, type Timer } from '../time/clock.js';

/**
 * A watch begins, and a notice is passed on, after this time. A short process then never takes one
 * of its user's few inotify instances, and `rm -r` of the whole directory can finish.
 */
const settleMs = 200;
/** No watch reports that a folder above was moved or mounted over, and the system may refuse one. */
const lookEveryMs = 5_000;

export function watch(path: string, onChange: () => void): Disposable {
  let watcher: fs.FSWatcher | undefined;
  let timer: Timer | undefined;
  const lookIn = (delayMs: number): void => {
    timer = systemClock.setTimer(delayMs, look, { keepsAlive: false });
  };
  const notice = (): void => {
    stop();
    lookIn(settleMs);
  };
  const look = (): void => {
    lookIn(lookEveryMs);
    watcher ??= orNothing(() => begin(path, notice)?.on('error', notice));
    // Deno ignores `persistent`.
    watcher?.unref();
    onChange();
  };
  const stop = (): void => {
    timer?.[Symbol.dispose]();
    watcher?.close();
    watcher = undefined;
  };
  notice();
  return { [Symbol.dispose]: stop };
}

function begin(path: string, notice: () => void): fs.FSWatcher | undefined {
  const options = { persistent: false };
  if (platform.watches === 'nothing') return undefined;
  if (platform.watches === 'file') return fs.watch(path, options, notice);
  return fs.watch(dirname(path), options, (_event, name) => {
    if (name === null || name === basename(path)) notice();
  });
}
