/**
 * Describes a cluster's state at one moment (a `Scene`) in short sentences: who leads or why no
 * node does, and which faults are active. The web dashboard and `balsa top` show these as their
 * status lines. Also holds their explanations of Raft terms for newcomers.
 */

import { majorityOf } from '../../raft/quorum.ts';
import { jointText, listed } from './members.ts';
import type { ElectionEvent, NodeEvent, VerdictEvent } from './recording.ts';
import type { Scene } from './scene.ts';
import { voteCounts } from './votes.ts';

/** Returns the main status line: which node leads, or why there is no leader. */
export function headline({ nodes, members }: Scene): string {
  const running = [...nodes.values()].filter(({ state }) => state === 'running');
  const [leader] = leadersOf(nodes);
  if (leader !== undefined) return `${leader.id} is the leader in term ${leader.term}.`;
  if (running.length === 0) return 'No nodes are running.';
  const { voters, outgoing } = members;
  const word = voters.length === members.nodes.length ? 'nodes' : 'voters';
  const groups = outgoing ? { 'old voters': outgoing, 'new voters': voters } : { [word]: voters };
  for (const [what, group] of Object.entries(groups)) {
    const count = running.filter(({ id }) => group.includes(id)).length;
    if (count >= majorityOf(group.length)) continue;
    return `No quorum: ${count} of ${group.length} ${what} running.`;
  }
  const candidates = running.filter(({ role }) => role !== 'follower').map(({ id }) => id);
  if (candidates.length === 0) return 'No leader.';
  return `No leader. ${listed(candidates)} ${candidates.length === 1 ? 'requests' : 'request'} votes.`;
}

/**
 * Returns the second status line: any remarks and active faults, or else the number of committed
 * entries.
 */
export function subline(scene: Scene): string {
  const { nodes, faults } = scene;
  const faultTexts = [...faults.values()].map(({ text }) => text);
  const sentences = [remarksOf(scene), ...faultTexts.slice(0, 2).map((text) => `${text}.`)].filter(
    (text) => text !== '',
  );
  if (faultTexts.length === 3) sentences.push('1 more fault.');
  if (faultTexts.length > 3) sentences.push(`${faultTexts.length - 2} more faults.`);
  const committed = Math.max(0, ...[...nodes.values()].map(({ commitIndex }) => commitIndex));
  const progress = `${entriesText(committed)} committed.`;
  return sentences.length === 0 ? progress : sentences.join(' ');
}

/**
 * Describes each candidate's votes, a joint configuration in progress, and each deposed leader that
 * still believes it leads. Returns an empty string if there is none of these.
 */
export function remarksOf(scene: Scene): string {
  const { nodes, members } = scene;
  const [, ...deposed] = leadersOf(nodes);
  return [
    ...voteCounts(scene),
    ...(members.outgoing ? [`Joint consensus: ${jointText(members)}.`] : []),
    ...deposed.map(({ id, term }) => `${id} is a stale leader from term ${term}.`),
  ].join(' ');
}

/** Formats a number of log entries, such as `1 entry` or `1,200 entries`. */
export function entriesText(count: number): string {
  return count === 1 ? '1 entry' : `${count.toLocaleString('en')} entries`;
}

/** Returns the running or paused nodes that believe they are leader, highest term first. */
export function leadersOf(nodes: Scene['nodes']): readonly NodeEvent[] {
  return [...nodes.values()]
    .filter(({ role, state }) => role === 'leader' && (state === 'running' || state === 'paused'))
    .sort((a, b) => b.term - a.term);
}

/** An explanation of "term" for users who do not know Raft. */
export const termExplained = 'A term is the period from one election to the next.';

/** An explanation of each role, phrased to follow the role's name in a sentence. */
export const rolesExplained: Readonly<Record<NodeEvent['role'], string>> = {
  leader: 'orders all writes and replicates them to the other nodes',
  follower: 'replicates the leader’s log',
  'pre-candidate': 'has lost the leader and is checking whether it could win',
  candidate: 'has started a new term and is requesting votes',
};

export function electionText({ id, term, step }: ElectionEvent): string {
  if (step === 'campaigned') return `${id} started an election for term ${term}`;
  if (step === 'won') return `${id} became leader in term ${term}`;
  return `${id} stepped down as leader`;
}

/** Describes the result of a linearizability check. */
export function verdictText({ verdict, operations, reason }: VerdictEvent): string {
  if (verdict === 'illegal') return `Not linearizable: ${reason}`;
  if (verdict === 'unknown') return `Check inconclusive: ${reason}`;
  return `Linearizable: ${operations.toLocaleString('en')} call${operations === 1 ? '' : 's'} checked`;
}

/** Describes the end of a fault, given the fault's own description, such as "n1 is down". */
export function faultEndText(text: string): string {
  const [, subject, state] = /^([\w-]+) is (down|paused)$/.exec(text) ?? [];
  return state === undefined ? `Fault ended: ${text}` : `${subject} is no longer ${state}`;
}
