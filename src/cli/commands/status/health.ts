/** What `balsa status` finds out, and its text. `--json` prints it as it is. */
import { isRaftError } from '../../../base/errors.js';
import { count, percent } from '../../../base/format/figures.js';
import { alignedLines, withoutEmpty } from '../../../base/format/table.js';
import { type TakeoverRow, takeoverLines } from './takeovers.js';

export interface Problem {
  readonly code: string;
  readonly message: string;
}

/** `null`: it is not known. */
export interface NodeHealth {
  readonly id: string;
  readonly state: 'running' | 'paused' | 'down' | 'closed';
  readonly role: string | null;
  readonly term: number | null;
  readonly lastLogIndex: number | null;
  readonly commitIndex: number | null;
  readonly lastApplied: number | null;
  readonly storeBytes: number | null;
  /** The records of `once`, and their part of `storeBytes`. */
  readonly onceRecords: number | null;
  readonly onceBytes: number | null;
  /** At 1, new data is refused. */
  readonly usedRatio: number | null;
  readonly problem: Problem | null;
}

export interface Health {
  readonly state: 'running' | 'closed' | 'unreachable';
  /** Whether there are no problems. */
  readonly isHealthy: boolean;
  readonly leaderId: string | null;
  readonly nodes: readonly NodeHealth[];
  /** Those of the nodes, and those of the whole cluster. */
  readonly problems: readonly Problem[];
  /** The newest first. Absent if no running process knows of one. */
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

/** Throws what is no error of balsa. */
export function problemOf(error: unknown): Problem {
  if (!isRaftError(error)) throw error;
  return { code: error.code, message: error.message };
}

/** A sentence, a table of the nodes, and a line for each problem. */
export function healthLines(place: string, health: Health): string[] {
  const { nodes, problems, takeovers } = health;
  const number = (value: number | null): string => (value === null ? '' : count(value));
  const table = withoutEmpty({
    head: [
      ...['node', 'state', 'role', 'term', 'log', 'commit', 'applied', 'bytes'],
      ...['once records', 'once bytes', 'full', 'problem'],
    ],
    rows: nodes.map((node) => [
      ...[node.id, node.state, node.role ?? ''],
      ...[node.term, node.lastLogIndex, node.commitIndex, node.lastApplied].map(number),
      number(node.storeBytes),
      // A store without records gets no columns for them.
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
  if (state === 'unreachable') return 'does not answer.';
  const sound = nodes.filter(({ problem }) => problem === null).length;
  const verdict = `${isHealthy ? 'healthy' : 'not healthy'}: ${sound} of ${nodes.length} nodes`;
  if (state === 'closed') return `is closed, and ${verdict} can start.`;
  return `runs, and is ${verdict} serve.${leaderId === null ? '' : ` ${leaderId} leads.`}`;
}
