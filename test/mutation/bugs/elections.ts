/** Bugs in leader election: votes, terms and quorums. */
import type { Mutant } from '../mutant.ts';
import { calledAgainAndAgain, diesSlowly, toldLate } from './pinned.ts';
import { begunAtOnce, longAgainstNew } from './pinned-logs.ts';

export const elections: readonly Mutant[] = [
  {
    id: 'vote-before-disk',
    pitfall: 1,
    title: 'a node grants its vote before persisting it',
    seen: 'PySyncObj #84, #202; seaweedfs/raft #9; NodeDB #161',
    edits: [
      {
        file: 'raft/election.ts',
        find: "sendAfterDurable(state, message.from, { kind: 'request-vote-response', granted }",
        replace: "send(state, message.from, { kind: 'request-vote-response', granted }",
      },
    ],
  },
  {
    id: 'request-before-disk',
    pitfall: 1,
    title: 'a candidate sends RequestVote messages before persisting its own vote',
    seen: 'sofa-jraft #1245',
    edits: [
      {
        file: 'raft/roles/candidate.ts',
        find: "sendAfterDurable(state, to, { kind: 'request-vote'",
        replace: "send(state, to, { kind: 'request-vote'",
      },
    ],
  },
  {
    id: 'own-vote-before-disk',
    pitfall: 1,
    title: 'a candidate counts its own vote before persisting it',
    seen: 'etcd-io/etcd #14370 (adapted to votes)',
    edits: [
      {
        file: 'raft/roles/candidate.ts',
        find: 'becomeCandidate(state);',
        replace: 'becomeCandidate(state);\n    recordOwnVote(state);',
      },
    ],
  },
  {
    id: 'vote-stored-before-term',
    pitfall: 2,
    title: 'a node persists its vote and its term in two separate writes, with the vote first',
    seen: 'hashicorp/raft #661; willemt/raft #47; ClickHouse #111454',
    edits: [
      {
        file: 'replica/ready-processor.ts',
        find: 'this.#storage.saveHardState(hardState);',
        replace:
          'if (hardState.votedFor) this.#storage.saveHardState({ ' +
          'currentTerm: this.#storage.log.hardState.currentTerm, ' +
          'votedFor: hardState.votedFor }), ' +
          'this.#storage.saveHardState(hardState); else this.#storage.saveHardState(hardState);',
      },
    ],
  },
  {
    id: 'step-down-clears-vote',
    pitfall: 3,
    title: 'a node clears its vote when it steps down to follower within the same term',
    seen: 'microsoft/CCF #5891, #8094; nats-server f4aca783c, bf8ebe7dd; akka-raft #56',
    edits: [
      {
        file: 'raft/roles/transition.ts',
        find: "state.role = 'follower';",
        replace: "state.role = 'follower';\n    state.votedFor = undefined;",
      },
    ],
  },
  {
    id: 'vote-forgotten-silently',
    pitfall: 3,
    title:
      'a node clears its vote when it steps down, ' +
      'and the storage check that would catch this is disabled',
    seen: 'possible wherever the storage does not validate changes to the vote',
    edits: [
      {
        file: 'raft/roles/transition.ts',
        find: "state.role = 'follower';",
        replace: "state.role = 'follower';\n    state.votedFor = undefined;",
      },
      {
        file: 'storage/memory/memory-storage.ts',
        find: 'assertFollows(this.hardState, hardState);',
        replace: '',
      },
      {
        file: 'raft/election.ts',
        find: 'votedFor === undefined && leaderId === undefined',
        replace: 'votedFor === undefined',
      },
    ],
  },
  {
    id: 'leader-as-vote',
    pitfall: 3,
    title: 'a follower overwrites `votedFor` with the id of the leader that contacts it',
    seen: 'willemt/raft bdabd1d',
    edits: [
      {
        file: 'raft/roles/transition.ts',
        find: 'state.timers.leaderContactAt = state.timers.now;',
        replace: 'state.timers.leaderContactAt = state.timers.now;\n    state.votedFor = leaderId;',
      },
    ],
  },
  {
    id: 'votes-counted',
    pitfall: 4,
    title:
      'a candidate counts vote responses instead of distinct voters, ' +
      'so a duplicate response counts twice',
    seen: 'xraft #27; jgroups-raft #24; coyote-samples #8; PySyncObj',
    edits: [
      {
        file: 'raft/roles/candidate.ts',
        find: 'if (!state.votes.has(from)) state.votes.set(from, granted);',
        replace:
          'const voter = state.votes.has(from) ? ' +
          'votersOf(state.configuration).find((id) => !state.votes.has(id)) ?? from : from;\n' +
          '    state.votes.set(voter, granted);',
      },
    ],
  },
  {
    id: 'any-candidate',
    pitfall: 6,
    title: "a node grants its vote without checking that the candidate's log is up to date",
    seen: 'akka-raft #30',
    edits: [
      {
        file: 'raft/election.ts',
        find: 'if (lastLogTerm !== log.lastTerm)',
        replace: 'return true;\n    if (lastLogTerm !== log.lastTerm)',
      },
    ],
  },
  {
    id: 'length-before-term',
    pitfall: 6,
    title:
      "a voter compares the candidate's log with its own by length first, " +
      'instead of by last term first',
    seen: 'openraft a48a3282',
    scenario: longAgainstNew,
    edits: [
      {
        file: 'raft/election.ts',
        find: 'if (lastLogTerm !== log.lastTerm)',
        replace: 'if (lastLogIndex !== log.lastIndex)',
      },
      {
        file: 'raft/election.ts',
        find: 'return lastLogTerm > log.lastTerm;',
        replace: 'return lastLogIndex > log.lastIndex;',
      },
      {
        file: 'raft/election.ts',
        find: 'return lastLogIndex >= log.lastIndex;',
        replace: 'return lastLogTerm >= log.lastTerm;',
      },
    ],
  },
  {
    id: 'pre-vote-consent-raises-term',
    pitfall: 7,
    title: 'a pre-candidate increases its term when it receives a granted PreVote response',
    seen: 'openraft 511f33c7',
    edits: [
      {
        file: 'raft/step.ts',
        find: 'message.term > state.currentTerm && !isGrantedPreVote(message)',
        replace: 'message.term > state.currentTerm',
      },
    ],
  },
  {
    id: 'even-quorum',
    pitfall: 16,
    title: 'exactly half of an even number of voters counts as a majority',
    seen: 'hashicorp/raft 163a55f',
    edits: [
      {
        file: 'raft/quorum.ts',
        find: 'majorityOf(voters.length)',
        replace: 'Math.ceil(voters.length / 2)',
      },
    ],
  },
  {
    id: 'one-node-too-few',
    pitfall: 16,
    title: 'the quorum size is one node less than a majority',
    seen: 'openraft #1802, d60f1e85',
    edits: [
      {
        file: 'raft/quorum.ts',
        find: 'majorityOf(voters.length)',
        replace: 'Math.max(1, Math.floor(voters.length / 2))',
      },
    ],
  },
  {
    id: 'same-timeouts',
    pitfall: 32,
    title: 'all nodes use the same random sequence for their election timeouts',
    seen: 'hashicorp/raft #50; openraft 5e15946d',
    scenario: begunAtOnce,
    edits: [
      {
        file: 'replica/boot.ts',
        find: 'new Prng(seed).fork(',
        replace: 'new Prng(seed).fork(true ? 0 : ',
      },
    ],
  },
  {
    id: 'successor-unchecked',
    pitfall: 6,
    title:
      'the designated successor of a crashed leader receives votes even if its ' +
      'log is not up to date',
    seen: 'possible wherever a supervisor triggers elections',
    scenario: calledAgainAndAgain,
    edits: [
      {
        file: 'raft/election.ts',
        find: '(canVote || votedFor === message.from) && isUpToDate(state, message)',
        replace:
          '(canVote || votedFor === message.from) && (message.isTransfer || isUpToDate(state, ' +
          'message))',
      },
    ],
  },
  {
    id: 'late-death-for-successor',
    pitfall: 31,
    title:
      "a node mistakes a delayed notice of the previous leader's crash for a crash " +
      'of the current leader',
    seen: 'possible wherever crash notices reach some nodes late',
    scenario: toldLate,
    edits: [
      {
        file: 'raft/roles/succession.ts',
        find: 'if (state.currentTerm > term) return;\n  becomeFollower(state, term);',
        replace: 'becomeFollower(state, Math.max(term, state.currentTerm));',
      },
    ],
  },
  {
    id: 'death-told-early',
    pitfall: 31,
    title:
      'nodes are notified that the leader has exited while its thread is still serving lease reads',
    seen: 'possible wherever a supervisor announces an exit that it has only requested',
    scenario: diesSlowly,
    edits: [
      {
        file: 'lab/sim/cluster.ts',
        find: 'for (const node of this.#nodesWithIds(ids)) node.crash();',
        replace:
          'for (const node of this.#nodesWithIds(ids)) { const { role, currentTerm } = ' +
          'node.booted?.raft ?? {}; if (role === "leader") this.announceDeath(currentTerm); ' +
          'this.time.setTimer(100, () => node.crash()); }',
      },
    ],
  },
  {
    id: 'leader-keeps-leading',
    title: 'a leader that sees a higher term becomes a follower but keeps its leader state',
    seen: 'common in educational implementations',
    edits: [
      {
        file: 'raft/roles/transition.ts',
        find: 'state.leadership = undefined;\n  if (term',
        replace: 'if (term',
      },
    ],
  },
];
