/**
 * Which processes use a store, and which have hosted it. Nothing of this is stored. Each peer
 * carries the list of hosts to the next one, so the list lasts as long as one of them does.
 */

/** A process, and since when it has had its role, in ms since 1970. */
export interface ProcessRun {
  readonly pid: number;
  /** Its title, or the name of its script. */
  readonly name: string;
  readonly since: number;
}

/** A process that has hosted the store. Releases up to 0.4.0 know only the fields of `ProcessRun`. */
export interface HostRun extends ProcessRun {
  /** Whether the host before it was killed, or has exited with an error. */
  readonly followsCrash?: boolean | undefined;
  /** When its nodes had their data and a leader. */
  readonly readyAt?: number | undefined;
  /** When the first peer lost it. */
  readonly lostAt?: number | undefined;
  /** It has given the store up, because its nodes had failed. */
  readonly hasSteppedDown?: true | undefined;
  /** It has only run the directory while no program did. That is no takeover. */
  readonly isCommand?: true | undefined;
}

/** A change of the host, as operators see it. */
export interface Takeover {
  readonly host: ProcessRun;
  /** Absent if no process is left that has known it. */
  readonly before?: ProcessRun | undefined;
  /** Absent if the new host is of release 0.4.0 or earlier. */
  readonly cause?: 'deployment' | 'crash' | 'step-down' | undefined;
  /** For how long the store did not serve. Absent if nobody has seen both ends of that time. */
  readonly downtimeMs?: number | undefined;
}

export interface ConnectedClient {
  /** The name of its leases. */
  readonly owner: string;
  readonly isOperator: boolean;
  /** Releases up to 0.3.0 do not say it. */
  readonly process?: ProcessRun | undefined;
}

export interface Presence {
  /** The oldest first. The last one is the present host. */
  readonly hosts: readonly HostRun[];
  readonly clients: readonly ConnectedClient[];
}

const hostsMax = 20;
export const processNameMax = 80;

/** The earlier hosts of both lists, before the last one of `own`. `other` may be anything. */
export function mergeHosts(own: readonly HostRun[], other: unknown): HostRun[] {
  const keyOf = ({ pid, since }: HostRun): string => `${pid} ${since}`;
  const present = own.slice(-1);
  const given = Array.isArray(other) ? other.flatMap((one) => readHost(one) ?? []) : [];
  const earlier = new Map<string, HostRun>();
  for (const host of [...own, ...given]) {
    const known = earlier.get(keyOf(host));
    // A peer that was busy has noticed the loss late.
    const isSooner = known?.lostAt !== undefined && known.lostAt < (host.lostAt ?? Infinity);
    earlier.set(keyOf(host), { ...known, ...host, ...(isSooner && { lostAt: known.lostAt }) });
  }
  for (const host of present) earlier.delete(keyOf(host));
  return [...[...earlier.values()].sort((a, b) => a.since - b.since), ...present].slice(-hostsMax);
}

/** The list, with more facts about its last host. */
export function amendHosts(hosts: readonly HostRun[], facts: Partial<HostRun>): HostRun[] {
  return hosts.map((host, at) => (at === hosts.length - 1 ? { ...host, ...facts } : host));
}

/** The newest first. The first host has taken over only if it has found the traces of a crash. */
export function takeoversOf(all: readonly HostRun[]): Takeover[] {
  const hosts = all.filter(({ isCommand }) => !isCommand);
  const runOf = ({ pid, name, since }: HostRun): ProcessRun => ({ pid, name, since });
  const takeovers = hosts.flatMap((host, at): Takeover[] => {
    const before = hosts[at - 1];
    const { followsCrash, readyAt, since } = host;
    if (before === undefined) return followsCrash ? [{ host: runOf(host), cause: 'crash' }] : [];
    const ending = before.hasSteppedDown ? 'step-down' : followsCrash ? 'crash' : 'deployment';
    const cause = followsCrash === undefined ? undefined : ending;
    const isMeasured = readyAt !== undefined && before.lostAt !== undefined;
    const downtimeMs = isMeasured
      ? Math.max(0, Math.round(readyAt - Math.min(before.lostAt, since)))
      : undefined;
    return [{ host: runOf(host), before: runOf(before), cause, downtimeMs }];
  });
  return takeovers.reverse();
}

function readHost(given: unknown): HostRun | undefined {
  const run = readRun(given);
  const { followsCrash, readyAt, lostAt, hasSteppedDown, isCommand } = Object(given) as HostRun;
  return (
    run && {
      ...run,
      ...(typeof followsCrash === 'boolean' && { followsCrash }),
      ...(Number.isFinite(readyAt) && { readyAt }),
      ...(Number.isFinite(lostAt) && { lostAt }),
      ...(hasSteppedDown === true && { hasSteppedDown }),
      ...(isCommand === true && { isCommand }),
    }
  );
}

/** What another process has sent, if it is a `ProcessRun`. */
export function readRun(given: unknown): ProcessRun | undefined {
  const { pid, name, since } = Object(given) as ProcessRun;
  if (!Number.isInteger(pid) || !Number.isFinite(since) || typeof name !== 'string') return;
  return { pid, name: name.slice(0, processNameMax), since };
}
