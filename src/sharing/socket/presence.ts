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

export interface ConnectedClient {
  /** The name of its leases. */
  readonly owner: string;
  readonly isOperator: boolean;
  /** Releases up to 0.3.0 do not say it. */
  readonly process?: ProcessRun | undefined;
}

export interface Presence {
  /** The oldest first. The last one is the present host. */
  readonly hosts: readonly ProcessRun[];
  readonly clients: readonly ConnectedClient[];
}

const hostsMax = 20;
export const processNameMax = 80;

/** The earlier hosts of both lists, before the last one of `own`. `other` may be anything. */
export function mergeHosts(own: readonly ProcessRun[], other: unknown): ProcessRun[] {
  const keyOf = ({ pid, since }: ProcessRun): string => `${pid} ${since}`;
  const present = own.slice(-1);
  const given = Array.isArray(other) ? other.flatMap((one) => readRun(one) ?? []) : [];
  const earlier = new Map([...own, ...given].map((host) => [keyOf(host), host]));
  for (const host of present) earlier.delete(keyOf(host));
  return [...[...earlier.values()].sort((a, b) => a.since - b.since), ...present].slice(-hostsMax);
}

/** What another process has sent, if it is a `ProcessRun`. */
export function readRun(given: unknown): ProcessRun | undefined {
  const { pid, name, since } = Object(given) as ProcessRun;
  if (!Number.isInteger(pid) || !Number.isFinite(since) || typeof name !== 'string') return;
  return { pid, name: name.slice(0, processNameMax), since };
}
