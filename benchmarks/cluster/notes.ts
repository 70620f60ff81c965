/** What a reader must know to judge the figures of a point. */
import { hasNetwork, type Point } from './point.js';
import type { Throughput } from './run.js';
import { timeoutAdvice } from './theory.js';

export type Limit = 'cpu' | 'bandwidth' | 'outstanding';

/** From this share on, a resource counts as used up. */
const busy = 0.85;

/** What has held the throughput down, as far as that can be seen. */
export function limitOf(point: Point, run: Throughput): Limit | undefined {
  const { bytesPerSecond = Infinity, rate = Infinity, outstanding } = point;
  if (run.traffic.busiestLinkBytesPerSecond >= busy * bytesPerSecond) return 'bandwidth';
  if (Math.max(run.cpu.allCores, run.cpu.busiestThread) >= busy) return 'cpu';
  // Little's law: so many calls were waiting for the network alone.
  const waiting = (run.opsPerSecond * (run.boundMicros?.call ?? 0)) / 1e6;
  return waiting >= outstanding / 2 && run.opsPerSecond < busy * rate ? 'outstanding' : undefined;
}

const limits: Readonly<Record<Limit, string>> = {
  cpu: 'The CPUs were the limit. All nodes and clients share the cores of this machine.',
  bandwidth: 'The bandwidth was the limit.',
  outstanding:
    'The number of calls under way was the limit. More --outstanding gives more throughput.',
};

const reads: Readonly<Record<Point['readMode'], string>> = {
  memory: 'Short cut: gets read shared memory, whatever the network does.',
  'read-index': 'No short cut through shared memory: a get takes a round trip (ReadIndex).',
  lease: 'No short cut through shared memory: a get asks the leader, which trusts its lease.',
  stale: 'No short cut through shared memory: a get asks one node, and may be stale.',
};

export function notesOf(point: Point, run: Throughput): string[] {
  const { fault, rate, readMode, announceCrashes, seconds } = point;
  const notes: string[] = [];
  const limit = limitOf(point, run);
  if (hasNetwork(point) || fault !== undefined) {
    const crashes = announceCrashes
      ? 'Short cut: a crash is announced, so no node waits for its election timeout.'
      : 'No short cut after a crash: the nodes find it by their election timeout.';
    notes.push(reads[readMode], crashes);
  }
  if (run.downtimeSamples?.some(({ isLowerBound }) => isLowerBound)) {
    notes.push('Writes had not recovered when a run ended, so the downtime is a lower bound.');
  }
  if (limit !== undefined) notes.push(limits[limit]);
  if (run.cpu.otherProcesses > 0.25) {
    notes.push('Other processes took more than a quarter of the CPUs.');
  }
  if (fault !== undefined && rate === undefined) {
    notes.push('Without --rate no call is due during a stall, so the percentiles understate it.');
  }
  if (Object.keys(run.errors).length > 0) {
    notes.push('The percentiles include failed calls. Those that fail at once lower them.');
  }
  // The time of a run includes the wait for its last call.
  const tail = 1 + (run.boundMicros?.write ?? 0) / 1e6 / seconds;
  if (rate !== undefined && run.opsPerSecond * tail < 0.9 * rate) {
    notes.push('The rate was not reached. Calls queued up, so latency grows with --seconds.');
  }
  if (fault === undefined && run.stepDowns > 0) {
    const advice = timeoutAdvice(point);
    notes.push(`A leader was deposed, because messages came too late. To keep it, ${advice}`);
  }
  if (run.timeline?.events.some(({ kind }) => kind === 'missed')) {
    notes.push('A fault found no node to act on, and was left out.');
  }
  return notes;
}
