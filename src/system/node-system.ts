/** The operating system of this process. */
import { randomBytes } from 'node:crypto';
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
  hasSocketFiles: platform.hasSocketFiles,
  listen,
  connect,
  watch,
  atExit,
  removeWithThread,
  markOf,
  isRunning,
  diskOf,
  lockFile,
  randomHex: (byteCount) => randomBytes(byteCount).toString('hex'),
};
