/** Provides a sample recording in which a new node replaces `n2`, with one step per second. */
import { type MemberLists, membersEvent } from '../../../src/lab/recording/members.ts';
import type {
  MembersEvent,
  NodeEvent,
  RecordedEvent,
} from '../../../src/lab/recording/recording.ts';

const initialMembers = ['n1', 'n2', 'n3'];

export const joint: MemberLists = {
  voters: ['n1', 'n3', 'n4'],
  outgoing: initialMembers,
  learners: [],
};

type At = { readonly at: number };

export function membersAt(
  at: number,
  nodes: readonly string[],
  configuration: MemberLists,
): MembersEvent & At {
  return { at, ...membersEvent(nodes, configuration) };
}

export function nodeAt(at: number, id: string, updates: Partial<NodeEvent> = {}): NodeEvent & At {
  const names = { kind: 'node', id, votedFor: null, leaderId: 'n1', failure: null } as const;
  const progress = { commitIndex: 1, lastApplied: 1, firstLogIndex: 1, lastLogIndex: 1 };
  return { at, ...names, state: 'running', role: 'follower', term: 1, ...progress, ...updates };
}

export function replacement(newcomer = 'n4'): RecordedEvent[] {
  const all = [...initialMembers, newcomer];
  const voters = ['n1', 'n3', newcomer];
  const started = (at: number, id: string): RecordedEvent[] => [
    nodeAt(at, id, id === 'n1' ? { role: 'leader' } : {}),
    { at, kind: 'log', id, first: 1, entries: [{ term: 1, text: 'new term' }] },
  ];
  return [
    membersAt(0, initialMembers, { voters: initialMembers, learners: [] }),
    ...initialMembers.flatMap((id) => started(0, id)),
    membersAt(1_000, all, { voters: initialMembers, learners: [] }),
    ...started(1_000, newcomer),
    membersAt(2_000, all, { voters: initialMembers, learners: [newcomer] }),
    membersAt(3_000, all, { ...joint, voters }),
    membersAt(4_000, all, { voters, learners: [] }),
    membersAt(5_000, voters, { voters, learners: [] }),
  ];
}
