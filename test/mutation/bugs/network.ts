/** Bugs that leave a cluster correct, but make it slow or wasteful on a bad network. */
import type { Mutant } from '../mutant.ts';

const inBalsa = 'balsa 0.6.0';
const risk = 'a risk of retransmission';

const bugs = [
  {
    id: 'entries-never-resent',
    title: 'a leader resends lost entries only after the follower rejects an AppendEntries message',
    seen: inBalsa,
    edit: ['raft/replication.ts', 'recordLoss(peer);', ''],
  },
  {
    id: 'entries-always-resent',
    title: 'a leader resends entries with its heartbeats even on a link that has lost no messages',
    seen: risk,
    edit: ['raft/retransmission.ts', 'resendLimits = [0, 0,', 'resendLimits = [1, 1,'],
  },
  {
    id: 'resends-never-stop',
    title:
      'a leader keeps resending entries with its heartbeats after the link has ' +
      'stopped losing messages',
    seen: risk,
    edit: ['raft/retransmission.ts', 'isSlow = isDuplicate ||', 'isSlow ='],
  },
  {
    id: 'resends-congest-link',
    title: 'on a lossy, low-bandwidth link, resent entries crowd out new entries',
    seen: risk,
    edit: ['raft/retransmission.ts', 'if (isSlow || isFirstTry)', 'if (false)'],
  },
  {
    id: 'slow-probe-resent',
    title:
      'a leader resends an AppendEntries probe, including its entries, ' +
      'while the original is still in transit',
    seen: risk,
    edit: ['raft/replication.ts', "peer.retry === 'check' && isProbe && peer.probeSent", 'false'],
  },
  {
    id: 'slow-part-resent',
    title: 'a leader resends a snapshot chunk that is still in transit',
    seen: risk,
    edit: ['raft/snapshot.ts', 'if (isOverdue(state, transfer.sentAt))', 'if (true)'],
  },
  {
    id: 'empty-append-overtakes',
    title: 'an empty AppendEntries message overtakes earlier entries, which then appear to be lost',
    seen: risk,
    edit: [
      'replica/wire.ts',
      "'bulk', messageCode['append-entries']",
      "entries.length ? 'bulk' : 'control', messageCode['append-entries']",
    ],
  },
  {
    id: 'heartbeats-behind-data',
    title: 'heartbeats queue behind log entries on a low-bandwidth link',
    seen: inBalsa,
    edit: ['network/pending.ts', 'hasPriority ?', 'false ?'],
  },
  {
    id: 'pending-write-resent',
    title: 'a client resends a write that the leader is still replicating',
    seen: inBalsa,
    edit: ['replica/pending-notices.ts', 'raft.hasActiveQuorum ?', 'false ?'],
  },
  {
    id: 'forwarded-write-resent',
    title: 'a follower gives up on a forwarded write that the leader is still replicating',
    seen: inBalsa,
    edit: ['replica/forwards.ts', 'forward.sinceTick = tick;', ''],
  },
  {
    id: 'idle-follower-early',
    title: 'the time that a follower spends quiescent (idle) counts toward its election timeout',
    seen: inBalsa,
    edit: ['raft/quiescence.ts', 'ticks === 0 || isQuiescent(state)', 'ticks === 0'],
  },
];

export const network: readonly Mutant[] = bugs.map(({ edit: [file, find, replace], ...bug }) => ({
  ...bug,
  network: true,
  edits: [{ file, find, replace }],
}));
