/** Provides builders for Raft messages. By default, a message goes from n2 to n1. */
import type { Message, MessageKind, MessageOf } from '../../../src/raft/index.ts';
import { encode, entryAt } from './node.ts';

type Draft<K extends MessageKind> = Partial<Omit<MessageOf<K>, 'kind'>> & { readonly term: number };

const route = { from: 'n2', to: 'n1' } as const;

export const installSnapshot = (
  draft: Draft<'install-snapshot'>,
): MessageOf<'install-snapshot'> => ({
  kind: 'install-snapshot',
  ...route,
  snapshotIndex: 1,
  snapshotTerm: 1,
  offset: 0,
  bytes: encode('[]'),
  isLast: true,
  ...draft,
});

export const installResponse = (
  draft: Draft<'install-snapshot-response'>,
): MessageOf<'install-snapshot-response'> => ({
  kind: 'install-snapshot-response',
  ...route,
  snapshotIndex: 1,
  snapshotTerm: 1,
  nextOffset: 0,
  ...draft,
});

export const requestVote = (draft: Draft<'request-vote'>): MessageOf<'request-vote'> => ({
  kind: 'request-vote',
  ...route,
  lastLogIndex: 0,
  lastLogTerm: 0,
  isTransfer: false,
  ...draft,
});

export const vote = (
  draft: Draft<'request-vote-response'>,
): MessageOf<'request-vote-response'> => ({
  kind: 'request-vote-response',
  ...route,
  granted: true,
  ...draft,
});

export const preVote = (draft: Draft<'pre-vote'>): MessageOf<'pre-vote'> => ({
  kind: 'pre-vote',
  ...route,
  lastLogIndex: 0,
  lastLogTerm: 0,
  ...draft,
});

export const preVoteResponse = (
  draft: Draft<'pre-vote-response'>,
): MessageOf<'pre-vote-response'> => ({
  kind: 'pre-vote-response',
  ...route,
  granted: true,
  ...draft,
});

/** `prev` is [index, term]; `terms` are those of the entries that follow it. */
export const append = ({
  prev = [0, 0],
  terms = [],
  ...draft
}: Omit<Draft<'append-entries'>, 'prevLogIndex' | 'prevLogTerm'> & {
  readonly term: number;
  readonly prev?: readonly [number, number];
  readonly terms?: readonly number[];
}): MessageOf<'append-entries'> => ({
  kind: 'append-entries',
  ...route,
  prevLogIndex: prev[0],
  prevLogTerm: prev[1],
  entries: terms.map((term, i) => entryAt(prev[0] + 1 + i, term)),
  leaderCommit: 0,
  replicatedByAll: 0,
  ...draft,
});

/** An acknowledgement, or a rejection if `success` is false. */
export const appended = (
  draft: Draft<'append-entries-response'>,
): MessageOf<'append-entries-response'> => ({
  kind: 'append-entries-response',
  ...route,
  success: true,
  matchIndex: 0,
  prevLogIndex: 0,
  lastLogIndex: draft.matchIndex ?? 0,
  ...draft,
});

export const heartbeat = (draft: Draft<'heartbeat'>): MessageOf<'heartbeat'> => ({
  kind: 'heartbeat',
  ...route,
  leaderCommit: 0,
  replicatedByAll: 0,
  readId: 0,
  sentAt: 0,
  isResting: false,
  ...draft,
});

export const heartbeatResponse = (
  draft: Draft<'heartbeat-response'>,
): MessageOf<'heartbeat-response'> => ({
  kind: 'heartbeat-response',
  ...route,
  readId: 0,
  sentAt: 0,
  ...draft,
});

export const timeoutNow = (draft: Draft<'timeout-now'>): MessageOf<'timeout-now'> => ({
  kind: 'timeout-now',
  ...route,
  ...draft,
});

export const readIndex = (draft: Draft<'read-index'>): MessageOf<'read-index'> => ({
  kind: 'read-index',
  ...route,
  readId: 1,
  ...draft,
});

export const readIndexResponse = (
  draft: Draft<'read-index-response'>,
): MessageOf<'read-index-response'> => ({
  kind: 'read-index-response',
  ...route,
  readId: 1,
  readIndex: 0,
  leaderCommit: 0,
  refused: false,
  ...draft,
});

/** Filters messages by kind, and narrows their type. */
export function only<K extends Message['kind']>(
  messages: readonly Message[],
  kind: K,
): Extract<Message, { kind: K }>[] {
  return messages.filter(
    (message): message is Extract<Message, { kind: K }> => message.kind === kind,
  );
}
