/** Says in a sentence or two what the picture of a cluster shows. */
import { majorityOf } from '../../raft/quorum.js';
import type { ElectionEvent, NodeEvent } from './recording.js';
import type { Scene } from './scene.js';

/** Who leads, or why nobody does. */
export function headline({ nodes }: Scene, count: number): string {
  const running = [...nodes.values()].filter(({ state }) => state === 'running');
  const [leader] = leadersOf(nodes);
  if (leader !== undefined) return `${leader.id} leads term ${leader.term}.`;
  if (running.length === 0) return 'No node runs.';
  if (running.length < majorityOf(count)) {
    return `Nobody leads: only ${running.length} of ${count} nodes run.`;
  }
  const asking = running.filter(({ role }) => role !== 'follower').map(({ id }) => id);
  if (asking.length === 0) return 'Nobody leads.';
  return `Nobody leads. ${listed(asking)} ${asking.length === 1 ? 'asks' : 'ask'} for votes.`;
}

/** What is not as it should be, or else how far the cluster is. */
export function subline(scene: Scene): string {
  const { nodes, faults } = scene;
  const wrong = [...faults.values()].map(({ text }) => text);
  const sentences = [deposedText(scene), ...wrong.slice(0, 2).map((text) => `${text}.`)].filter(
    (text) => text !== '',
  );
  if (wrong.length === 3) sentences.push('1 more fault.');
  if (wrong.length > 3) sentences.push(`${wrong.length - 2} more faults.`);
  const committed = Math.max(0, ...[...nodes.values()].map(({ commitIndex }) => commitIndex));
  const isOne = committed === 1;
  const progress = `${entriesText(committed)} ${isOne ? 'is' : 'are'} committed.`;
  return sentences.length === 0 ? progress : sentences.join(' ');
}

/** A sentence for each leader that does not know of its successor. Empty if there is none. */
export function deposedText({ nodes }: Scene): string {
  const [, ...deposed] = leadersOf(nodes);
  return deposed
    .map(({ id, term }) => `${id} still believes that it leads term ${term}.`)
    .join(' ');
}

/** `1 entry`, `1,200 entries`. */
export function entriesText(count: number): string {
  return count === 1 ? '1 entry' : `${count.toLocaleString('en')} entries`;
}

/** The nodes that believe that they lead, the newest term first. */
export function leadersOf(nodes: Scene['nodes']): readonly NodeEvent[] {
  return [...nodes.values()]
    .filter(({ role, state }) => role === 'leader' && (state === 'running' || state === 'paused'))
    .sort((a, b) => b.term - a.term);
}

/** What a person sees first of a node: its role, if it runs. */
export function conditionOf({ state, role }: NodeEvent): string {
  return state === 'running' ? role : state;
}

/** For those who do not know Raft. */
export const termExplained = 'A term is the time from one election to the next.';

/** What each role means, as the rest of a sentence that begins with its name. */
export const rolesExplained: Readonly<Record<NodeEvent['role'], string>> = {
  leader: 'orders all writes, and sends them to the others',
  follower: 'copies the log of the leader',
  'pre-candidate': 'hears no leader, and asks whether it could win an election',
  candidate: 'has begun a new term, and asks for votes',
};

export function electionText({ id, term, step }: ElectionEvent): string {
  if (step === 'campaigned') return `${id} asks for votes in term ${term}`;
  if (step === 'won') return `${id} leads term ${term}`;
  return `${id} no longer leads`;
}

function listed(names: readonly string[]): string {
  const last = names.at(-1) ?? '';
  return names.length < 2 ? last : `${names.slice(0, -1).join(', ')} and ${last}`;
}
