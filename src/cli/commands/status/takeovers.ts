/**
 * Formats the host failovers ("takeovers") of a running store for `balsa status`.
 *
 * When several processes share a store, one of them, the host, runs the Raft nodes. If the host
 * goes away, another process takes over. Each row shows when that happened, why, and how long the
 * store was unavailable.
 */
import { ms } from '../../../base/format/figures.ts';
import { alignedLines } from '../../../base/format/table.ts';
import { type HostRun, type Takeover, takeoversOf } from '../../../sharing/socket/presence.ts';
import { timeText } from '../queue/job-text.ts';

/** One host failover. A field is `null` if its value is unknown. */
export interface TakeoverRow {
  /** When the new host started, in milliseconds since the Unix epoch. */
  readonly at: number;
  readonly cause: Takeover['cause'];
  readonly downtimeMs: number | null;
  readonly pid: number;
  readonly pidBefore: number | null;
}

/** Derives the failovers from the store's list of hosts, newest first. */
export function takeoverRowsOf(hosts: readonly HostRun[]): TakeoverRow[] {
  return takeoversOf(hosts).map(({ host, before, cause, downtimeMs = null }) => {
    const pids = { pid: host.pid, pidBefore: before?.pid ?? null };
    return { at: Math.round(host.since), cause, downtimeMs, ...pids };
  });
}

export function takeoverLines(takeovers: readonly TakeoverRow[]): string[] {
  const rows = takeovers.map(({ at, cause, downtimeMs, pid, pidBefore }) => [
    timeText(at),
    cause,
    downtimeMs === null ? '' : ms(downtimeMs),
    `${pid}`,
    `${pidBefore ?? ''}`,
  ]);
  return alignedLines({
    head: ['host failover', 'cause', 'downtime', 'new host pid', 'old host pid'],
    rows,
  });
}
