/** Estimates how long writes take to cross a link with `--bytes-per-second`. */
import { warmupOf } from '../harness/settings.js';
import { heartbeatOf, type Point } from './point.js';

/** Roughly the bytes of a write besides its value: the key, and the header of its command. */
const overheadBytes = 20;
/** Roughly the bytes of a heartbeat and the empty AppendEntries that accompanies it. */
const heartbeatBytes = 92;

/** The time to transmit this many bytes, in milliseconds. */
export function sendMs({ nodes, bytesPerSecond = Infinity }: Point, bytes: number): number {
  return nodes === 1 ? 0 : (1_000 * bytes) / bytesPerSecond;
}

/** The bytes that each write is known to contain. A workload may ignore the value. */
export function knownBytesOf({ workload, valueBytes }: Point): number {
  return workload === undefined ? valueBytes : 0;
}

/** The share of a busy link that heartbeats use. It is below 1 for all valid flags. */
function heartbeatShareOf(point: Point): number {
  return sendMs(point, heartbeatBytes) / heartbeatOf(point);
}

/** The time to transmit one write between the heartbeats, in milliseconds. */
export function writeSendMs(point: Point): number {
  return sendMs(point, knownBytesOf(point) + overheadBytes) / (1 - heartbeatShareOf(point));
}

/** The time to transmit all writes that can be waiting for a link at once, in milliseconds. */
export function backlogMs(point: Point): number {
  const { outstanding, rate, readRatio, seconds } = point;
  if (readRatio === 1) return 0;
  const writeMs = writeSendMs(point);
  // Reads finish sooner, so in a closed loop nearly all outstanding calls end up being writes.
  if (rate === undefined) return outstanding * writeMs;
  const excessMsPerSecond = Math.max(0, rate * (1 - readRatio) * writeMs - 1_000);
  const growthMs = excessMsPerSecond * Math.max(seconds, warmupOf(point));
  return Math.min(outstanding * writeMs, writeMs + growthMs);
}
