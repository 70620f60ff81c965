/** Bugs that leave a cluster correct, but make it slow or wasteful on a bad network. */
import type { Mutant } from '../mutant.js';

const inBalsa = 'balsa 0.6.0';
const risk = 'a risk of retransmission';

const bugs = [
  {
    id: 'entries-never-resent',
    title: 'lost entries are resent only after a rejection',
    seen: inBalsa,
    edit: ['raft/replication.js', 'recordLoss(peer);', ''],
  },
  {
    id: 'entries-always-resent',
    title: 'heartbeats resend entries on a link that has lost nothing',
    seen: risk,
    edit: ['raft/retransmission.js', 'resendLimits = [0, 0,', 'resendLimits = [1, 1,'],
  },
  {
    id: 'resends-never-stop',
    title: 'heartbeats keep resending entries after the loss has ended',
    seen: risk,
    edit: ['raft/retransmission.js', 'isSlow = isDuplicate ||', 'isSlow ='],
  },
  {
    id: 'resends-congest-link',
    title: 'on a narrow link that loses messages, resends crowd out new entries',
    seen: risk,
    edit: ['raft/retransmission.js', 'if (isSlow || isFirstTry)', 'if (false)'],
  },
  {
    id: 'slow-probe-resent',
    title: 'a probe that is still in transit is resent with its entries',
    seen: risk,
    edit: ['raft/replication.js', "peer.retry === 'check' && isProbe && peer.probeSent", 'false'],
  },
  {
    id: 'slow-part-resent',
    title: 'a snapshot part that is still in transit is resent',
    seen: risk,
    edit: ['raft/snapshot.js', 'if (isOverdue(state, transfer.sentAt))', 'if (true)'],
  },
  {
    id: 'empty-append-overtakes',
    title: 'an empty append overtakes entries, which then appear to be lost',
    seen: risk,
    edit: [
      'replica/wire.js',
      "'bulk', messageCode['append-entries']",
      "entries.length ? 'bulk' : 'control', messageCode['append-entries']",
    ],
  },
  {
    id: 'heartbeats-behind-data',
    title: 'heartbeats queue behind entries on a narrow link',
    seen: inBalsa,
    edit: ['network/pending.js', 'hasPriority ?', 'false ?'],
  },
  {
    id: 'pending-write-resent',
    title: 'a client resends a write that the leader is still replicating',
    seen: inBalsa,
    edit: ['replica/pending-notices.js', 'raft.hasActiveQuorum ?', 'false ?'],
  },
  {
    id: 'forwarded-write-resent',
    title: 'a follower gives up on a forwarded write that the leader is still replicating',
    seen: inBalsa,
    edit: ['replica/forwards.js', 'forward.sinceTick = tick;', ''],
  },
  {
    id: 'idle-follower-early',
    title: 'the idle time of a follower counts towards its election timeout',
    seen: inBalsa,
    edit: ['raft/quiescence.js', 'ticks === 0 || isQuiescent(state)', 'ticks === 0'],
  },
];

export const network: readonly Mutant[] = bugs.map(({ edit: [file, find, replace], ...bug }) => ({
  ...bug,
  network: true,
  edits: [{ file, find, replace }],
}));
