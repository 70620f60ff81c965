/**
 * Assembles `nodeSystem`, the real implementation of the `System` interface. That interface covers
 * the files, sockets and process information that balsa needs to lock a data directory and to share
 * a store between processes. Tests substitute a simulated implementation.
 */
import { randomHex } from '../runtime/builtins.ts';
import { atExit } from '../runtime/exit.ts';
import { platform } from '../runtime/platform.ts';
import { timeoutClock } from '../time/clock.ts';
import { nodeFiles } from './node-files.ts';
import { diskOf, isRunning, lockFile, markOf } from './node-machine.ts';
import { connect, listen, removeWithThread } from './node-sockets.ts';
import { watch } from './node-watch.ts';
import type { System } from './system.ts';

export const nodeSystem: System = {
  clock: timeoutClock,
  files: nodeFiles,
  // Unlike a property read, defining a getter has no side effects, so the bundler can drop this
  // object from a node's bundle.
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
