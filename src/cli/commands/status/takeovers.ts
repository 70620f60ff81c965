/** The takeovers of a running store, as `balsa status` shows them. */
import { ms } from '../../../base/format/figures.js';
import { alignedLines } from '../../../base/format/table.js';
import { type HostRun, type Takeover, takeoversOf } from '../../../sharing/socket/presence.js';
import { timeText } from '../queue/job-text.js';

/** `null`: it is not known. */
export interface TakeoverRow {
  /** When the new host began, in ms since 1970. */
  readonly at: number;
  readonly cause: NonNullable<Takeover['cause']> | null;
  readonly downtimeMs: number | null;
  readonly pid: number;
  readonly pidBefore: number | null;
}

/** The newest first. */
export function takeoverRowsOf(hosts: readonly HostRun[]): TakeoverRow[] {
  return takeoversOf(hosts).map(({ host, before, cause = null, downtimeMs = null }) => {
    const pids = { pid: host.pid, pidBefore: before?.pid ?? null };
    return { at: Math.round(host.since), cause, downtimeMs, ...pids };
  });
}

export function takeoverLines(takeovers: readonly TakeoverRow[]): string[] {
  const rows = takeovers.map(({ at, cause, downtimeMs, pid, pidBefore }) => [
    timeText(at),
    cause ?? '',
    downtimeMs === null ? '' : ms(downtimeMs),
    `${pid}`,
    `${pidBefore ?? ''}`,
  ]);
  return alignedLines({ head: ['takeover', 'cause', 'downtime', 'new host', 'host before'], rows });
}
