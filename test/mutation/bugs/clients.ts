/** Bugs that clients can observe: in reads, leader leases, sessions and responses. */
import type { Mutant } from '../mutant.ts';
import {
  deposedWithinLease,
  handedOverWithinLease,
  overwritten,
  replacedInSleep,
  respondedLate,
  stalledWithinLease,
} from './pinned.ts';
import { confirmedLate, replacedUnderWaiters, responsesWithoutSpace } from './pinned-logs.ts';

export const clients: readonly Mutant[] = [
  {
    id: 'read-before-noop',
    pitfall: 29,
    title: 'a new leader serves reads before it has committed an entry in its own term',
    seen: 'etcd-io/etcd #7331; redisraft #22; tikv #6340, #9239; sofa-jraft 8cdde763',
    edits: [
      {
        file: 'raft/reads/read-index.ts',
        find: 'return commitIndex >= leadership.termStartIndex;',
        replace: 'return true;',
      },
    ],
  },
  {
    id: 'read-confirmed-by-any-round',
    pitfall: 30,
    title: 'the response to an earlier heartbeat confirms a ReadIndex request that was made later',
    seen: 'etcd-io/raft #397; etcd-io/etcd #20418',
    scenario: confirmedLate,
    edits: [
      {
        file: 'raft/roles/leader.ts',
        find: 'peer.ackedReadId = Math.max(peer.ackedReadId, message.readId);',
        replace: 'peer.ackedReadId = state.reads.pendingReadId;',
      },
    ],
  },
  {
    id: 'read-unconfirmed',
    pitfall: 30,
    title: 'a leader serves reads without confirming with a quorum that it is still the leader',
    seen: 'hashicorp/raft #603; a classic mistake',
    edits: [
      {
        file: 'raft/reads/read-index.ts',
        find: 'completeReads(state, confirmedId, reads.index);',
        replace: 'completeReads(state, reads.pendingReadId, reads.index);',
      },
    ],
  },
  {
    id: 'read-before-apply',
    pitfall: 29,
    title: 'a node serves a confirmed read before it has applied the log up to the read index',
    seen: 'RedisLabs/redisraft #22',
    edits: [
      {
        file: 'replica/reads.ts',
        find: 'one.index > lastApplied || ',
        replace: '',
      },
    ],
  },
  {
    id: 'lease-from-answer',
    pitfall: 31,
    title:
      'the leader lease starts when a heartbeat response arrives, ' +
      'instead of when the heartbeat was sent',
    seen: 'openraft leader-lease; MicroRaft QueryPolicy',
    scenario: respondedLate,
    edits: [
      {
        file: 'raft/roles/leader.ts',
        find: 'peer.ackedSentAt = Math.max(peer.ackedSentAt, message.sentAt);',
        replace: 'peer.ackedSentAt = state.timers.leaseNow;',
      },
    ],
  },
  {
    id: 'lease-during-transfer',
    pitfall: 31,
    title: 'a leader keeps serving lease reads during a leadership transfer',
    seen: 'etcd-io/raft #99',
    scenario: handedOverWithinLease,
    edits: [
      {
        file: 'raft/reads/lease.ts',
        find: '!checkQuorum || leadership.transferee !== undefined || leadership.isLeaseForfeited',
        replace: '!checkQuorum',
      },
    ],
  },
  {
    id: 'lease-sleeps',
    pitfall: 43,
    title:
      'the time during which a leader is stalled does not count toward the expiry of its lease',
    seen: 'hashicorp/raft #603',
    scenario: { ...stalledWithinLease, seed: 2 },
    edits: [
      {
        file: 'raft/quiescence.ts',
        find: 'timers.leaseNow += ticks;',
        replace: 'timers.leaseNow += Math.min(ticks, options.heartbeatTicks);',
      },
    ],
  },
  {
    id: 'lease-quiescent',
    pitfall: 43,
    title:
      'the time during which a leader is quiescent (idle) does not count toward ' +
      'the expiry of its lease',
    seen: 'a risk of quiescence',
    scenario: replacedInSleep,
    edits: [
      {
        file: 'raft/quiescence.ts',
        find: 'timers.leaseNow += ticks;',
        replace: 'if (!isQuiescent(state)) timers.leaseNow += ticks;',
      },
    ],
  },
  {
    id: 'lease-unprotected',
    pitfall: 31,
    title:
      'followers vote for a candidate despite recent contact with the leader, ' +
      'whose lease is still valid',
    seen: 'the dissertation, section 6.4.1',
    scenario: deposedWithinLease,
    edits: [
      {
        file: 'raft/election.ts',
        find: 'return state.options.checkQuorum && !isTransfer && hasRecentLeaderContact(state);',
        replace: 'return false;',
      },
      {
        file: 'raft/election.ts',
        find: '!hasRecentLeaderContact(state)',
        replace: 'true',
      },
    ],
  },
  {
    id: 'applied-twice',
    pitfall: 33,
    title: 'the state machine applies a retried command a second time',
    seen: 'etcd-io/etcd #18424; raftos #2; dissertation 6.3',
    edits: [
      {
        file: 'state-machine/entry-applier.ts',
        find: 'return session.cachedResponse(batch.firstSerial);',
        replace: 'return undefined;',
      },
    ],
  },
  {
    id: 'renumbered-repeat',
    pitfall: 33,
    title:
      'the client assigns a new serial number to a retried command, which defeats deduplication',
    seen: 'etcd-io/etcd #18424',
    edits: [
      {
        file: 'client/batches/sender.ts',
        find: 'if (wantsSerials(batch)) fresh.push(batch);\n      else if',
        replace:
          'if (!batch.options.isRead && batch.registers === undefined) ' +
          '{ batch.delivery.session = undefined; fresh.push(batch); }\n            else if',
      },
      // Without this edit, the list of open batches could become circular and hang the client.
      {
        file: 'client/batches/client-session.ts',
        find: 'previous = this.lastOpen();',
        replace: 'previous = batch.seen ? undefined : this.lastOpen(); batch.seen = true;',
      },
    ],
  },
  {
    id: 'session-kept-by-leader',
    pitfall: 34,
    title:
      'only the node that responds to a client renews its session, ' +
      'so replicas evict different sessions',
    seen: 'logcabin 445f383; zmq-raft',
    edits: [
      {
        file: 'state-machine/entry-applier.ts',
        find: 'time.advance(batch.timeMs);',
        replace:
          'state.sessions.isAsked = entry.onResponse !== undefined; time.advance(batch.timeMs);',
      },
      {
        file: 'state-machine/sessions/session-table.ts',
        find: 'return group.use(session, nowMs);',
        replace: 'return this.isAsked ? group.use(session, nowMs) : session;',
      },
    ],
  },
  {
    id: 'diverging-machine',
    pitfall: 37,
    title:
      "only the node that responds to the client caches a command's response, so replicas diverge",
    seen: 'sofa-jraft #1246',
    edits: [
      {
        file: 'state-machine/entry-applier.ts',
        find: 'if (session && usesSerial)',
        replace: 'if (session && entry.onResponse)',
      },
    ],
  },
  {
    id: 'failure-for-doubt',
    pitfall: 35,
    title: 'a write whose outcome is unknown is reported as not applied',
    seen: 'openraft 43dd8b6f; many Jepsen analyses',
    edits: [
      {
        file: 'client/batches/sender.ts',
        find: "if (reason !== 'in-doubt') clearDoubt(batch);",
        replace: 'clearDoubt(batch);',
      },
      {
        file: 'client/batches/sender.ts',
        find: 'if (!delivery.isDetoured) delivery.doubts.rejected();',
        replace: "while (delivery.doubts.outcome === 'unknown') delivery.doubts.rejected();",
      },
    ],
  },
  {
    id: 'waiters-forgotten',
    pitfall: 35,
    title:
      'a leader that steps down never responds to the clients that are waiting for ' +
      'its uncommitted entries',
    seen: 'braft #91',
    scenario: replacedUnderWaiters,
    edits: [
      {
        file: 'replica/ready-processor.ts',
        find: "if (this.#leader.isSelf && role !== 'leader')",
        replace: 'if (false)',
      },
    ],
  },
  {
    id: 'answer-of-another-term',
    pitfall: 35,
    title:
      "a client receives the result of another term's entry, " +
      "which overwrote the client's own entry",
    seen: 'openraft 43dd8b6f; braft #91',
    edits: [
      {
        file: 'replica/ready-processor.ts',
        find: "if (this.#leader.isSelf && role !== 'leader')",
        replace: 'if (false)',
      },
      {
        file: 'replica/proposals.ts',
        find: 'proposed.term === term ? { waiting',
        replace: 'true ? { waiting',
      },
    ],
    scenario: overwritten,
  },
  {
    id: 'success-before-commit',
    pitfall: 35,
    title:
      'the leader acknowledges a write as soon as it is in its own log, before it is committed',
    seen: '@usex/raft appendLog',
    edits: [
      {
        file: 'replica/applier.ts',
        find: 'while (this.lastApplied < last && bytesLeft > 0) {',
        replace:
          "const isLeader = this.#parts.raft.role === 'leader';\n" +
          '        const commitIndex = isLeader ? storage.log.lastIndex : last;\n' +
          'while (this.lastApplied < commitIndex && bytesLeft > 0) {',
      },
      {
        file: 'replica/applier.ts',
        find: 'raft.applied(this.lastApplied);',
        replace: 'raft.applied(Math.min(this.lastApplied, raft.commitIndex));',
      },
    ],
  },
  {
    id: 'answer-is-a-view',
    pitfall: 42,
    title:
      'a queued response refers to a reused buffer instead of a copy, ' +
      'and is overwritten before it is sent',
    seen: 'balsa, seed 3009 of the simulator',
    scenario: responsesWithoutSpace,
    edits: [
      {
        file: 'replica/responses.ts',
        find: 'body: new Uint8Array(body)',
        replace: 'body: body.slice()',
      },
    ],
  },
  {
    id: 'forwards-never-given-up',
    pitfall: 36,
    title: 'a request that was forwarded to a leader that then crashed never gets a response',
    seen: 'nats-server eac92e553, b4506ec4a',
    edits: [
      {
        file: 'replica/replica.ts',
        find: 'this.#forwards.failOlderThan(oldest);',
        replace: '',
      },
      {
        file: 'replica/ready-processor.ts',
        find: 'this.#forwards.failUnlessSentTo(this.#leader.actor);',
        replace: '',
      },
    ],
  },
  {
    id: 'given-up-write-blocks',
    title: 'a write that will not be sent again still blocks the later writes of its client',
    seen: 'balsa 0.8.0',
    edits: [
      {
        file: 'client/batches/client-session.ts',
        find: "return !isSettled && state !== 'given-up';",
        replace: 'return !isSettled;',
      },
    ],
  },
];
