/**
 * What differs between Node.js, Bun and Deno and cannot be found out by trying. No other file asks
 * which of them runs. `test/platforms/` tries the package on all three.
 */
import { BroadcastChannel } from 'node:worker_threads';
import { RaftError } from '../errors.js';

const { bun, deno } = process.versions;
const other = bun ? `Bun ${bun}` : deno && `Deno ${deno}`;

export const isNodeJs: boolean = other === undefined;

/** Whether `hrtime` is one clock for the machine. In Bun and Deno it begins anew in each thread. */
export const hasMachineClock: boolean = other === undefined;

/**
 * Whether a thread has stopped when its `exit` event comes. Deno sends the event at `terminate`,
 * but lets the thread run until it returns to its event loop.
 */
export const isExitFinal: boolean = deno === undefined;

/** Whether child processes inherit the Unix sockets on which `node:net` listens. */
export const leaksListeners: boolean = deno !== undefined;

/** Whether a stack trace has the name of `{ [name]() {} }`. Bun shows only names in the source. */
export const tracesComputedNames: boolean = bun === undefined;

/** Throws `RAFT_UNSUPPORTED_RUNTIME` in Bun and Deno. `need` is what only Node.js has. */
export function assertNodeJs(feature: string, need: string): void {
  if (isNodeJs) return;
  const message = `${feature} does not work in ${other}, because it needs ${need}; run it with Node.js`;
  throw new RaftError('RAFT_UNSUPPORTED_RUNTIME', message, { details: { outcome: 'rejected' } });
}

let spareChannel: BroadcastChannel | undefined;

/**
 * Opens a channel that keeps no thread alive. In Deno, a channel is broken if it opens right after
 * the last one of its thread was closed. So a spare one stays open there.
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
