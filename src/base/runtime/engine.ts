/**
 * Describes the differences between Node.js, Bun and Deno that feature detection cannot reveal.
 * This is the only file that checks which runtime is in use. `test/platforms/` tests the package on
 * all three.
 */
import { BroadcastChannel } from 'node:worker_threads';
import { RaftError } from '../errors.ts';

const { bun, deno } = process.versions;
const other = bun ? `Bun ${bun}` : deno && `Deno ${deno}`;

export const isNodeJs: boolean = other === undefined;

/**
 * Whether `hrtime` is a single clock for the whole machine. In Bun and Deno, it starts from zero in
 * each thread.
 */
export const hasMachineClock: boolean = other === undefined;

/**
 * Whether a worker thread has really stopped when its `exit` event fires. Deno emits the event on
 * `terminate`, but lets the thread run until it returns to its event loop.
 */
export const isExitFinal: boolean = deno === undefined;

/** Whether child processes inherit the Unix sockets on which `node:net` listens. */
export const leaksListeners: boolean = deno !== undefined;

/**
 * Throws `RAFT_UNSUPPORTED_RUNTIME` in Bun and Deno. `need` names the Node.js capability that
 * `feature` requires.
 */
export function assertNodeJs(feature: string, need: string): void {
  if (isNodeJs) return;
  const message = `${feature} is not supported in ${other}, because it needs ${need}. Run it with Node.js.`;
  throw new RaftError('RAFT_UNSUPPORTED_RUNTIME', message, { details: { outcome: 'rejected' } });
}

let spareChannel: BroadcastChannel | undefined;

/**
 * Opens a `BroadcastChannel` that does not keep the thread alive. In Deno, a channel does not work
 * if it is opened right after the thread's last channel was closed, so a spare channel is kept open
 * there.
 */
export function openBroadcastChannel(name: string): BroadcastChannel {
  if (deno !== undefined && spareChannel === undefined) {
    spareChannel = new BroadcastChannel('balsa spare');
    spareChannel.unref();
  }
  const channel = new BroadcastChannel(name);
  channel.unref();
  return channel;
}
