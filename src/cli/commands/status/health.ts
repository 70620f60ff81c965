/**
 * Defines the health report of `balsa status` and formats it as text. The report has the same shape
 * for a running cluster, a closed cluster and an etcd. `--json` prints the `Health` object
 * unchanged, so its field names are part of the command's interface.
 */
import { isRaftError } from '../../../base/errors.ts';
import { count, counted, percent } from '../../../base/format/figures.ts';
import { alignedLines, withoutEmpty } from '../../../base/format/table.ts';
import { type TakeoverRow, takeoverLines } from './takeovers.ts';

export interface Problem {
  readonly code: string;
  readonly message: string;
}

/** The state of one node. A field is `null` if its value is unknown. */
export interface NodeHealth {
  readonly id: string;
  readonly state: 'running' | 'paused' | 'down' | 'closed';
  readonly role: string | null;
  readonly term: number | null;
  readonly lastLogIndex: number | null;
  readonly commitIndex: number | null;
  readonly lastApplied: number | null;
  readonly storeBytes: number | null;
  /**
   * The number of idempotency records that writes with the `once` option have left, and how much of
   * `storeBytes` they take.
   */
  readonly onceRecords: number | null;
  readonly onceBytes: number | null;
  /** How full the store is. At 1, writes of new data are rejected. */
  readonly usedRatio: number | null;
  readonly problem: Problem | null;
}

export interface Health {
  readonly state: 'running' | 'closed' | 'unreachable';
  /** True if `problems` is empty. */
  readonly isHealthy: boolean;
  readonly leaderId: string | null;
  readonly nodes: readonly NodeHealth[];
  /** All problems: first those of the whole cluster, then those of individual nodes. */
  readonly problems: readonly Problem[];
  /**
   * Recent host failovers, in which another process took over running the nodes, newest first.
   * Absent if no running process knows of any.
   */
  readonly takeovers?: readonly TakeoverRow[];
}

export function nodeHealth(
  { id, state }: Pick<NodeHealth, 'id' | 'state'>,
  known: Partial<NodeHealth>,
): NodeHealth {
  const indexes = { lastLogIndex: null, commitIndex: null, lastApplied: null };
  const usage = { storeBytes: null, onceRecords: null, onceBytes: null, usedRatio: null };
  return { id, state, role: null, term: null, ...indexes, ...usage, problem: null, ...known };
}

/**
 * Builds a report from the nodes and any cluster-wide problems. If several running nodes consider
 * themselves the leader, the one with the highest term is reported.
 */
export function healthOf(
  state: Health['state'],
  nodes: readonly NodeHealth[],
  others: readonly Problem[] = [],
): Health {
  const problems = [...others, ...nodes.flatMap(({ problem }) => problem ?? [])];
  const [leader] = nodes
    .filter((node) => node.role === 'leader' && node.state === 'running')
    .sort((a, b) => (b.term ?? 0) - (a.term ?? 0));
  return { state, isHealthy: problems.length === 0, leaderId: leader?.id ?? null, nodes, problems };
}

/** Converts a `RaftError` to a `Problem`, and rethrows any other error. */
export function problemOf(error: unknown): Problem {
  if (!isRaftError(error)) throw error;
  return { code: error.code, message: error.message };
}

/**
 * Formats a report as a summary sentence, a table of nodes, any host failovers, and a line for each
 * problem. `place` is the data directory or the etcd URL.
 */
export function healthLines(place: string, health: Health): string[] {
  const { nodes, problems, takeovers } = health;
  const number = (value: number | null): string => (value === null ? '' : count(value));
  const table = withoutEmpty({
    head: [
      ...['node', 'state', 'role', 'term', 'last index', 'commit', 'applied', 'bytes'],
      ...['idempotency records', 'idempotency bytes', 'used', 'problem'],
    ],
    rows: nodes.map((node) => [
      ...[node.id, node.state, node.role ?? ''],
      ...[node.term, node.lastLogIndex, node.commitIndex, node.lastApplied].map(number),
      number(node.storeBytes),
      // Treat 0 as empty, so that these columns are dropped for a store without idempotency
      // records.
      ...[node.onceRecords || null, node.onceBytes || null].map(number),
      node.usedRatio === null ? '' : percent(node.usedRatio),
      node.problem?.code ?? '',
    ]),
  });
  return [
    `${place} ${summaryOf(health)}`,
    ...(nodes.length === 0 ? [] : ['', ...alignedLines(table)]),
    ...(takeovers ? ['', ...takeoverLines(takeovers)] : []),
    ...(problems.length === 0 ? [] : ['']),
    ...problems.map(({ code, message }) => `${code}: ${message}`),
  ];
}

function summaryOf({ state, isHealthy, leaderId, nodes }: Health): string {
  if (state === 'unreachable') return 'is not responding.';
  const healthy = nodes.filter(({ problem }) => problem === null).length;
  const share = `${healthy} of ${counted(nodes.length, 'node')}`;
  const verdict = `and ${isHealthy ? 'healthy' : 'unhealthy'}: ${share}`;
  if (state === 'closed') return `is closed ${verdict} can start.`;
  const leader = leaderId === null ? '' : ` The leader is ${leaderId}.`;
  return `is running ${verdict} can serve requests.${leader}`;
}
