/** The operating system of this process. */
import { randomHex } from '../runtime/builtins.js';
import { atExit } from '../runtime/exit.js';
import { platform } from '../runtime/platform.js';
import { limitClock } from '../time/clock.js';
import { nodeFiles } from './node-files.js';
import { diskOf, isRunning, lockFile, markOf } from './node-machine.js';
import { connect, listen, removeWithThread } from './node-sockets.js';
import { watch } from './node-watch.js';
import type { System } from './system.js';

export const nodeSystem: System = {
  clock: limitClock,
  files: nodeFiles,
  // A getter has no side effect, so the bundle of a node can leave this object out.
  get hasSocketFiles(): boolean {
    return platform.hasSocketFiles;
  },
  listen,
  connect,
  watch,
  atExit,
  removeWithThread,
  markOf,
  isRunning,
  diskOf,
  lockFile,
  randomHex,
};
