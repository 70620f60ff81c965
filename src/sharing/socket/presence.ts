/**
 * Tracks which processes are using a shared store, and which have been its host (the process that
 * runs the nodes), so that tools such as the CLI can show clients and host failovers.
 *
 * None of this is stored on disk. Each client process passes its list of hosts to the next host,
 * which merges the lists, so the history survives as long as any of those processes does.
 * Timestamps are in ms since the Unix epoch.
 */

/** A process, and the time at which it became a client or host, in ms since the Unix epoch. */
export interface ProcessRun {
  readonly pid: number;
  /** The process title, or the name of its script. */
  readonly name: string;
  readonly since: number;
}

/** A process that has hosted the store. */
export interface HostRun extends ProcessRun {
  /** Whether the previous host was killed or exited with an error. */
  readonly followsCrash?: boolean | undefined;
  /** When this host's nodes had loaded their data and elected a leader. */
  readonly readyAt?: number | undefined;
  /** When a client first lost its connection to this host. */
  readonly lostAt?: number | undefined;
  /** Set if this host gave up the store because its nodes had failed. */
  readonly hasSteppedDown?: true | undefined;
  /**
   * Set for a CLI command that hosted the directory only while no application did. This does not
   * count as a failover.
   */
  readonly isCommand?: true | undefined;
}

/** A host failover, as shown to operators. */
export interface Takeover {
  readonly host: ProcessRun;
  /** The previous host. Absent if no remaining process knew it. */
  readonly before?: ProcessRun | undefined;
  /** Why the host changed. */
  readonly cause: 'deployment' | 'crash' | 'step-down';
  /**
   * How long the store was unavailable. Absent unless both the start and the end of the outage were
   * observed.
   */
  readonly downtimeMs?: number | undefined;
}

export interface ConnectedClient {
  /** The name under which the client owns its leases. */
  readonly owner: string;
  readonly isOperator: boolean;
  /** The client's process. Absent if its hello did not describe one. */
  readonly process?: ProcessRun | undefined;
}

export interface Presence {
  /** The hosts, oldest first. The last one is the current host. */
  readonly hosts: readonly HostRun[];
  readonly clients: readonly ConnectedClient[];
}

const hostsMax = 20;
export const processNameMax = 80;

/**
 * Merges a client's list of hosts into `own`, whose last element is the current host and stays
 * last. `other` comes from another process, and is validated.
 */
export function mergeHosts(own: readonly HostRun[], other: unknown): HostRun[] {
  const keyOf = ({ pid, since }: HostRun): string => `${pid} ${since}`;
  const present = own.slice(-1);
  const given = Array.isArray(other) ? other.flatMap((one) => readHost(one) ?? []) : [];
  const earlier = new Map<string, HostRun>();
  for (const host of [...own, ...given]) {
    const known = earlier.get(keyOf(host));
    // Keep the earliest `lostAt`, because a busy client notices the loss late.
    const isSooner = known?.lostAt !== undefined && known.lostAt < (host.lostAt ?? Infinity);
    earlier.set(keyOf(host), { ...known, ...host, ...(isSooner && { lostAt: known.lostAt }) });
  }
  for (const host of present) earlier.delete(keyOf(host));
  return [...[...earlier.values()].sort((a, b) => a.since - b.since), ...present].slice(-hostsMax);
}

/** Returns a copy of the list with `facts` added to its last host. */
export function amendHosts(hosts: readonly HostRun[], facts: Partial<HostRun>): HostRun[] {
  return hosts.map((host, at) => (at === hosts.length - 1 ? { ...host, ...facts } : host));
}

/**
 * Derives the failovers from a list of hosts, newest first. The first host counts as a failover
 * only if it found evidence of a crash.
 */
export function takeoversOf(all: readonly HostRun[]): Takeover[] {
  const hosts = all.filter(({ isCommand }) => !isCommand);
  const runOf = ({ pid, name, since }: HostRun): ProcessRun => ({ pid, name, since });
  const takeovers = hosts.flatMap((host, at): Takeover[] => {
    const before = hosts[at - 1];
    const { followsCrash, readyAt, since } = host;
    if (before === undefined) return followsCrash ? [{ host: runOf(host), cause: 'crash' }] : [];
    const cause = before.hasSteppedDown ? 'step-down' : followsCrash ? 'crash' : 'deployment';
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

/** Validates a `ProcessRun` from another process. Returns `undefined` if it is malformed. */
export function readRun(given: unknown): ProcessRun | undefined {
  const { pid, name, since } = Object(given) as ProcessRun;
  if (!Number.isInteger(pid) || !Number.isFinite(since) || typeof name !== 'string') return;
  return { pid, name: name.slice(0, processNameMax), since };
}
