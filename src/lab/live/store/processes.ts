/** The processes of a store, the space that they have, and the locks that they hold. */
import { isPeerOwner } from '../../../protocol/frames.js';
import {
  type ConnectedClient,
  type Presence,
  takeoversOf,
} from '../../../sharing/socket/presence.js';
import type { Answers, Overview, ProcessRow, SpaceRow } from '../../recording/store-view.js';
import { bytesOfKey } from './keys.js';
import type { NodeReports } from './node-reports.js';

const resources = ['bytes', 'keys', 'memory', 'disk'] as const;

export async function overviewOf(
  nodes: NodeReports,
): Promise<Omit<Overview, 'access' | 'isAttached' | 'isReadOnly'>> {
  try {
    const [presence, usages] = await Promise.all([nodes.presence(), nodes.usages()]);
    const space = resources.flatMap((resource): SpaceRow[] => {
      const rows = usages.flatMap(({ node, [resource]: use }) => {
        return use === undefined ? [] : { resource, node, ...use };
      });
      // Nodes that are about equally full do not take turns.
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

export async function locksOf(nodes: NodeReports, prefix: string): Promise<Answers['locks']> {
  const { rows, count } = await nodes.ofLeader('locks', { prefix: bytesOfKey(prefix) });
  const presence = await nodes.presence();
  return {
    count,
    rows: rows.map(({ owners, ...lock }) => {
      const [holder = '', ...waiting] = owners.map((owner) => nameOfOwner(owner, presence));
      return { ...lock, holder, waiting };
    }),
  };
}

/** A process may have several clients, one for each thread. */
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

/** Any owner but a peer is a thread of the host. */
function nameOfOwner(owner: string, { hosts, clients }: Presence): string {
  if (owner === '') return 'a thread that has ended';
  const client = isPeerOwner(owner)
    ? clients.find((one) => one.owner === owner)
    : { process: hosts.at(-1) };
  if (client === undefined) return 'a process that is not connected';
  const { process: run } = client;
  return run === undefined ? 'a process of an earlier release' : `${run.pid} ${run.name}`;
}
