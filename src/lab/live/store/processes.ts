/**
 * Builds two of the dashboard's views of a store. `overviewOf` lists the connected processes, past
 * host failovers and space usage. `locksOf` lists the locks with their holders and waiters.
 *
 * Several processes can share one store. The *host* is the process that runs the nodes, and the
 * others connect to it as clients (shown as `guest`, or as `command` for CLI tools).
 */
import { isPeerOwner } from '../../../protocol/frames.ts';
import {
  type ConnectedClient,
  type Presence,
  takeoversOf,
} from '../../../sharing/socket/presence.ts';
import type { Overview, ProcessRow, SpaceRow, StoreResponses } from '../../recording/store-view.ts';
import { bytesOfKey } from './keys.ts';
import type { NodeReports } from './node-reports.ts';

const resources = ['bytes', 'keys', 'memory', 'disk'] as const;

/**
 * Builds the overview, showing the fullest node for each resource. Never rejects: an error is
 * reported in `problem`.
 */
export async function overviewOf(
  nodes: NodeReports,
): Promise<Omit<Overview, 'access' | 'isAttached' | 'isReadOnly'>> {
  try {
    const [presence, usages] = await Promise.all([nodes.presence(), nodes.usages()]);
    const space = resources.flatMap((resource): SpaceRow[] => {
      const rows = usages.flatMap(({ node, [resource]: use }) => {
        return use === undefined ? [] : { resource, node, ...use };
      });
      // Compare whole percentages, so that the display does not flip between almost equally full
      // nodes.
      return rows.sort((a, b) => Math.floor(100 * b.ratio) - Math.floor(100 * a.ratio)).slice(0, 1);
    });
    const hosts = presence.hosts.map(({ pid, name, since }) => ({ pid, name, since })).reverse();
    const [processes, takeovers] = [processesOf(presence), takeoversOf(presence.hosts)];
    return { processes, hosts, takeovers, space, rssBytes: usages[0]?.rssBytes };
  } catch (error) {
    return {
      problem: (error as Error).message,
      processes: [],
      hosts: [],
      takeovers: [],
      space: [],
    };
  }
}

export async function locksOf(
  nodes: NodeReports,
  prefix: string,
): Promise<StoreResponses['locks']> {
  const { rows, count } = await nodes.fromLeader('locks', { prefix: bytesOfKey(prefix) });
  const presence = await nodes.presence();
  return {
    count,
    rows: rows.map(({ owners, ...lock }) => {
      const [holder = '', ...waiting] = owners.map((owner) => nameOfOwner(owner, presence));
      return { ...lock, holder, waiting };
    }),
  };
}

/** Returns one row per process, applications first. A process may have one client per thread. */
function processesOf({ hosts, clients }: Presence): ProcessRow[] {
  const rows: ProcessRow[] = hosts.slice(-1).map(({ pid, name, since }) => {
    return { pid, name, since, role: 'host' };
  });
  const bySince = clients.toSorted((a, b) => (a.process?.since ?? 0) - (b.process?.since ?? 0));
  const seen = new Set(rows.map(({ pid }) => pid));
  for (const client of bySince) {
    const { pid } = client.process ?? {};
    if (pid !== undefined && seen.has(pid)) continue;
    seen.add(pid);
    rows.push({ ...client.process, role: roleOf(client) });
  }
  const isProgram = ({ role }: ProcessRow): boolean => role === 'host' || role === 'guest';
  return [...rows.filter(isProgram), ...rows.filter((row) => !isProgram(row))];
}

function roleOf({ isOperator, process: run }: ConnectedClient): ProcessRow['role'] {
  if (!isOperator) return 'guest';
  return run?.pid === process.pid ? 'this dashboard' : 'command';
}

/**
 * Describes the process behind a lock owner id. An owner that is not a peer (a client in another
 * process) is a thread of the host.
 */
function nameOfOwner(owner: string, { hosts, clients }: Presence): string {
  if (owner === '') return 'a thread that has exited';
  const client = isPeerOwner(owner)
    ? clients.find((one) => one.owner === owner)
    : { process: hosts.at(-1) };
  if (client === undefined) return 'a disconnected process';
  const { process: run } = client;
  return run === undefined ? 'an unknown process' : `${run.pid} ${run.name}`;
}
