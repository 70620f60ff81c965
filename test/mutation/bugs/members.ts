/** Bugs in membership changes, and in how they interact with restarts, snapshots and reads. */
import type { PlannedOperation, Scenario } from '../../../src/lab/sim/scenario.ts';
import type { Mutant } from '../mutant.ts';
import { apart, base, campaign, stubborn } from '../plan.ts';

/** Reads from shared memory, before and after a write to n4 completes. */
const reads = Array.from({ length: 50 }, (_, place): PlannedOperation => {
  return { process: 0, at: 1_600 + 2 * place, op: 'get', key: 'x' };
});

/** n3 learns about a commit long after the client does. */
const lateCommits = { between: { from: 'n4', to: 'n3' }, delayMs: 20 };

/** The cluster grows from three to five nodes, so n1 and n2 are no longer a majority. */
const grownToFive: Scenario = {
  ...base,
  options: stubborn,
  faults: [
    campaign(100, 'n1'),
    { at: 400, until: 900, fault: { kind: 'change', add: 2 } },
    apart(1_000, 2_000, ['n1', 'n2'], ['n3', 'n4', 'n5']),
    campaign(1_050, 'n4'),
    { at: 1_500, until: 2_000, fault: { kind: 'link', options: lateCommits } },
  ],
  operations: [
    // The first write to a store advances its revision early, which would warn the reader.
    { process: 1, at: 300, op: 'set', key: 'x', value: 0 },
    { process: 1, at: 1_600, op: 'set', key: 'x', value: 1, node: 'n4' },
    ...reads,
  ],
};

const reconfiguration = 'raft/membership/reconfiguration.ts';

const bugs: readonly Mutant[] = [
  {
    id: 'removed-peer-counts',
    pitfall: 5,
    title: 'a leader counts acknowledgements from a removed node toward the quorum',
    seen: 'nats-server efabcbf87, f618bca80; openraft d000ee20',
    edits: [
      {
        file: 'raft/replication.ts',
        find: 'const index = quorumValue(configuration, (voter) =>',
        replace: `const { voters, outgoing = [], learners } = configuration;
          const gone = [...progress.values()].filter((peer) => {
            return ![...voters, ...outgoing, ...learners].includes(peer.id);
          });
          const index = quorumValue(configuration, (voter) =>
            voter === voters.at(-1) && gone.length > 0 ? gone[0].matchIndex :`,
      },
    ],
  },
  {
    id: 'learner-takes-over',
    pitfall: 10,
    title: 'a learner starts an election when it is the target of a leadership transfer',
    seen: 'rabbitmq/ra #525; openraft #1805',
    edits: [
      {
        file: 'raft/roles/leader.ts',
        find: 'if (!isVoter(configuration, to))',
        replace: 'if (false)',
      },
      {
        file: 'raft/roles/candidate.ts',
        find: 'if (isVoter(state.configuration, state.id))',
        replace: 'if (true)',
      },
    ],
  },
  {
    id: 'members-not-in-snapshot',
    pitfall: 25,
    title: 'a snapshot does not include the cluster configuration',
    seen: 'openraft dba24036, #1808; nats-server 1fae6111c',
    edits: [
      {
        file: 'state-machine/snapshot/state-snapshot.ts',
        find: 'membership && { membership };',
        replace: 'undefined;',
      },
    ],
  },
  {
    id: 'members-stale-after-install',
    pitfall: 25,
    title: 'a node keeps its old cluster configuration after installing a snapshot',
    seen: 'openraft 01e813a5',
    edits: [{ file: 'raft/snapshot.ts', find: 'adoptConfiguration(state);', replace: '' }],
  },
  {
    id: 'members-wrong-at-start',
    pitfall: 25,
    title: 'a restarting node ignores the cluster configuration in its snapshot',
    seen: 'openraft 849b2d07',
    edits: [{ file: 'replica/boot.ts', find: '...(membership && { membership }),', replace: '' }],
  },
  {
    id: 'promotion-not-in-snapshot',
    pitfall: 25,
    title: 'a snapshot records a promoted node as still being a learner',
    seen: 'etcd-io/etcd #20793; rabbitmq/ra e373a647',
    edits: [
      {
        file: 'state-machine/snapshot/state-snapshot.ts',
        find: 'membership && { membership };',
        replace: `membership && { membership: !membership.configuration.outgoing ? membership : {
          index: membership.index,
          configuration: {
            voters: membership.configuration.outgoing,
            learners: membership.configuration.voters.filter((id) => {
              return !membership.configuration.outgoing.includes(id);
            }),
          },
        } };`,
      },
    ],
  },
  {
    id: 'change-before-own-commit',
    pitfall: 27,
    title:
      'a new leader starts a membership change before it has committed an entry in its own term',
    seen: 'atomix/copycat #23; baidu/braft #182; hydro #3192',
    edits: [
      {
        file: reconfiguration,
        find: 'if (state.commitIndex < leadership.termStartIndex)',
        replace: 'if (false)',
      },
    ],
  },
  {
    id: 'changes-overlap',
    pitfall: 28,
    title: 'a membership change starts before the previous one is committed',
    seen: 'openraft c8fccb22; nats-server 2f60ea8fe',
    edits: [{ file: reconfiguration, find: 'if (leadership.isChanging)', replace: 'if (false)' }],
  },
  {
    id: 'quorum-updated-late',
    pitfall: 28,
    title:
      'during joint consensus, a majority of the old voters is enough and the ' +
      'new voters are ignored',
    seen: 'nats-server 12fff3a32',
    edits: [
      {
        file: 'raft/quorum.ts',
        find: 'Math.min(incoming, majorityValue(outgoing, reachedBy))',
        replace: 'majorityValue(outgoing, reachedBy)',
      },
    ],
  },
  {
    id: 'change-not-taken-back',
    pitfall: 28,
    title:
      'truncating a configuration entry from the log does not restore the previous configuration',
    seen: 'rabbitmq/ra 82e5ca2f',
    edits: [
      {
        file: 'raft/log.ts',
        find: 'while (newestMembership(log).index >= index)',
        replace: 'while (false)',
      },
    ],
  },
  {
    id: 'joint-phase-forgotten',
    pitfall: 28,
    title: 'a new leader ignores an unfinished membership change in its log',
    seen: 'eBay/NuRaft #67; etcd bd3c759',
    edits: [
      {
        file: 'raft/roles/transition.ts',
        find: 'isChanging:\n      state.membership.index > 0 &&',
        replace: 'isChanging: false &&',
      },
    ],
  },
  {
    id: 'promotion-not-stored',
    pitfall: 28,
    title:
      "a learner's promotion takes effect, but the persisted configuration entry still " +
      'lists it as a learner',
    seen: 'etcd-io/etcd #19557',
    edits: [
      {
        file: 'replica/boot.ts',
        find: 'encodeConfiguration,\n',
        replace: `encodeConfiguration: (configuration) => {
          const { voters, learners, outgoing } = configuration;
          const promoted = voters.filter((id) => !founders.includes(id));
          if (outgoing || promoted.length === voters.length) {
            return encodeConfiguration(configuration);
          }
          const kept = voters.filter((id) => founders.includes(id));
          return encodeConfiguration({ voters: kept, learners: [...learners, ...promoted] });
        },\n`,
      },
    ],
  },
  {
    id: 'learner-flag-lost',
    pitfall: 28,
    title: 'a membership change promotes learners that are not part of the change',
    seen: 'etcd-io/etcd #21694',
    edits: [
      {
        file: 'raft/membership/change.ts',
        find: "of configuration.learners) members.set(id, 'learner');",
        replace: `of configuration.learners)
          members.set(id, changes.some((change) => change.id === id) ? 'learner' : 'voter');`,
      },
    ],
  },
  {
    id: 'reader-keeps-first-nodes',
    pitfall: 49,
    title:
      'after a membership change, a reader of shared memory still computes the quorum ' +
      'from the original nodes',
    seen: 'a risk of reading from shared memory',
    scenario: grownToFive,
    edits: [
      {
        file: 'state-machine/reader.ts',
        find: 'source.version !== this.#version',
        replace: 'false',
      },
      {
        file: 'state-machine/reader.ts',
        find: 'memberBitsOf(node) >>> known !== 0',
        replace: 'false',
      },
      {
        file: 'state-machine/reader.ts',
        find: 'isQuorumOf(node, promised)',
        replace: "2 * promised.toString(2).replaceAll('0', '').length > known",
      },
    ],
  },
];

export const members: readonly Mutant[] = bugs.map((bug) => ({ ...bug, changes: true }));
