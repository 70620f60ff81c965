/**
 * Tests InstallSnapshot (§7), which sends a snapshot in parts to a follower that needs compacted
 * entries: resuming a transfer, lost and duplicated parts, and conflicts with the follower's log.
 * The caller of the Raft core reports a finished install with `installed()`, and a deleted snapshot
 * with `snapshotGone()`. A Ready batch is the result of `ready()`: what the Raft core needs its
 * caller to store, send and apply. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import * as fc from 'fast-check';
import { InvariantError } from '../../../src/raft/index.ts';
import { sized, test, times } from '../../support/soak.ts';
import {
  append,
  appended,
  heartbeatResponse,
  installResponse,
  installSnapshot,
  only,
} from '../harness/messages.ts';
import { TestNetwork } from '../harness/network.ts';
import { encode, type TestNode } from '../harness/node.ts';
import { follower, leader, progressOf } from '../harness/roles.ts';
import { requireConvergence, runTurmoil } from '../harness/turmoil.ts';

const two = { voters: ['n1', 'n2'] };
const compacted = { ...two, base: { index: 5, term: 1 }, terms: [1] };
const refusal = { term: 2, success: false, conflictIndex: 1, conflictTerm: 1, prevLogIndex: 6 };

function partsOf(node: TestNode): [number, number][] {
  return only(node.sent(), 'install-snapshot').map((m) => [m.snapshotIndex, m.offset]);
}

test('§7: a follower that needs compacted entries is sent the snapshot, one part at a time', (t) => {
  const node = leader(compacted);

  node.step(appended(refusal));

  t.deepEqual(partsOf(node), [[5, 0]]);
  t.is(progressOf(node, 'n2').state, 'snapshot');
  node.step(installResponse({ term: 2, snapshotIndex: 5, nextOffset: 40 }));
  t.deepEqual(partsOf(node), [[5, 40]]);
  t.deepEqual(progressOf(node, 'n2').snapshot, { index: 5, offset: 40 });
  node.tick(2);
  t.deepEqual(partsOf(node), [], 'heartbeats go on, the next part waits for its answer');
});

test('§7: once the follower has installed the snapshot, the leader sends the entries after it', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal));
  node.sent();

  node.step(appended({ term: 2, matchIndex: 5, prevLogIndex: 5 }));

  t.is(progressOf(node, 'n2').state, 'replicate');
  const [first] = only(node.sent(), 'append-entries');
  t.deepEqual([first?.prevLogIndex, first?.entries.map(({ index }) => index)], [5, [6, 7]]);
});

test('pitfall 26: a snapshot part is resent only once a rejection shows that it was lost', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal));
  t.deepEqual(partsOf(node), [[5, 0]]);

  node.tick(4);
  node.step(heartbeatResponse({ term: 2 }));
  t.deepEqual(partsOf(node), [], 'it may still be on its way');
  for (let i = 0; i < 4; i += 1) {
    node.tick(2);
    node.step(heartbeatResponse({ term: 2 }));
  }
  t.deepEqual(partsOf(node), [], 'heartbeats can overtake the part');
  node.step(appended({ ...refusal, prevLogIndex: 5 }));
  t.deepEqual(partsOf(node), [[5, 0]]);
});

test('pitfall 26: duplicate responses, and responses about another snapshot, cause no extra parts to be sent', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal));
  node.sent();

  node.step(installResponse({ term: 2, snapshotIndex: 5, nextOffset: 40 }));
  node.step(installResponse({ term: 2, snapshotIndex: 5, nextOffset: 40 }));
  node.step(installResponse({ term: 2, snapshotIndex: 4, nextOffset: 9 }));

  t.deepEqual(partsOf(node), [[5, 40]]);
});

test('pitfall 26: if the snapshot being sent is deleted, the transfer restarts with the newest snapshot', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal));
  node.sent();
  node.step(appended({ term: 2, matchIndex: 0, from: 'n2' }));
  t.is(progressOf(node, 'n2').state, 'snapshot', 'an old acknowledgement gives nothing up');
  const cluster = leader({ base: { index: 5, term: 1 }, terms: [1] });
  cluster.step(appended({ term: 2, matchIndex: 7, from: 'n3' }));
  cluster.step(appended({ ...refusal, from: 'n2' }));
  cluster.sent();

  cluster.compact(7);
  cluster.raft.snapshotGone('n2');
  cluster.run();

  t.deepEqual(partsOf(cluster), [[7, 0]]);
});

test('if the snapshot being sent is missing and there is no newer one, the leader does not retry immediately', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal));
  node.sent();

  node.raft.snapshotGone('n2');
  node.run();

  t.deepEqual(node.sent(), []);
});

test('if the snapshot being sent is missing and there is no newer one, the later retry starts at offset 0', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal), installResponse({ term: 2, snapshotIndex: 5, nextOffset: 40 }));
  node.sent();

  node.raft.snapshotGone('n2');
  node.tick(2);
  node.step(heartbeatResponse({ term: 2 }));

  t.deepEqual(partsOf(node), [[5, 0]]);
});

test('a late snapshotGone() does not start a transfer to a follower that has already installed the snapshot', (t) => {
  const node = leader(compacted);
  node.step(appended(refusal), appended({ term: 2, matchIndex: 5, prevLogIndex: 5 }));
  node.sent();

  node.raft.snapshotGone('n2');
  node.run();

  t.deepEqual([partsOf(node), progressOf(node, 'n2').state], [[], 'replicate']);
});

test('a follower reports no outgoing snapshot transfer', (t) => {
  t.is(follower(compacted).raft.transfer, undefined);
});

test('pitfall 26: a leader retains the oldest snapshot that a responsive follower is still receiving', (t) => {
  const voters = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const node = leader({ ...compacted, voters, electionTicksMin: 10, electionTicksMax: 20 });
  const kept = () => node.raft.transfer?.index;
  t.is(kept(), undefined);

  node.step(appended({ ...refusal, from: 'n3' }));
  for (const from of ['n4', 'n5']) node.step(appended({ term: 2, matchIndex: 7, from }));
  node.tick(20);
  node.compact(7);
  node.step(appended({ ...refusal, from: 'n2' }));

  t.is(kept(), 5);
  node.tick();
  t.is(kept(), 7, 'n3 has been silent for longer than any election timeout');
  node.step(heartbeatResponse({ term: 2, from: 'n3' }));
  t.is(kept(), 5);
});

test('pitfall 26: a follower that has already committed past a snapshot acknowledges without installing it', (t) => {
  const node = follower({ terms: [1, 1, 1], hardState: { currentTerm: 2 } });
  node.step(append({ term: 2, prev: [3, 1], leaderCommit: 3 }));
  node.sent();

  node.step(installSnapshot({ term: 2, snapshotIndex: 2, bytes: encode('[]') }));

  const [response] = only(node.sent(), 'append-entries-response');
  t.like(response, { success: true, matchIndex: 3 });
  t.is(node.installs, 0);
});

test('pitfall 26: a duplicate of the last part is acknowledged again, but not installed twice', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 2 } });
  const part = installSnapshot({ term: 2, snapshotIndex: 5, snapshotTerm: 1 });
  node.step(part);
  node.sent();

  node.step(part);

  t.like(node.sent(), [{ kind: 'append-entries-response', success: true, matchIndex: 5 }]);
  t.is(node.installs, 1);
});

test('a follower that failed to install a snapshot requests it again from offset 0', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 2 } });
  const part = { term: 2, snapshotIndex: 5, snapshotTerm: 1 };
  node.step(installSnapshot({ ...part, bytes: encode('['), isLast: false }));
  node.sent();

  node.raft.installRefused();
  node.step(installSnapshot({ ...part, offset: 1, bytes: encode(']') }));

  t.like(node.sent(), [{ kind: 'install-snapshot-response', nextOffset: 0 }]);
  t.is(node.installs, 0);
});

test('pitfall 22: installing a snapshot discards a log that conflicts with it at the snapshot index', (t) => {
  const node = follower({ terms: [1, 1, 1, 1], hardState: { currentTerm: 4 } });

  node.step(installSnapshot({ term: 4, snapshotIndex: 3, snapshotTerm: 3 }));

  const { commitIndex, lastLogIndex, lastLogTerm, firstLogIndex } = node.raft.status();
  t.deepEqual([commitIndex, lastLogIndex, lastLogTerm, firstLogIndex], [3, 3, 3, 4]);
  t.like(only(node.sent(), 'append-entries-response')[0], { success: true, matchIndex: 3 });
  node.step(append({ term: 4, prev: [3, 3], terms: [4] }));
  t.deepEqual(node.terms, [4]);
});

test('pitfall 22: installing a snapshot keeps the later entries of a log that matches it (§7)', (t) => {
  const node = follower({ terms: [1, 1, 2, 2], hardState: { currentTerm: 4 } });

  node.step(installSnapshot({ term: 4, snapshotIndex: 3, snapshotTerm: 2 }));

  t.deepEqual([node.raft.commitIndex, node.raft.lastLogIndex], [3, 4]);
  t.deepEqual(node.terms, [2]);
});

test("pitfall 23: a snapshot that is older than the follower's state is not installed", (t) => {
  const node = follower({ base: { index: 5, term: 2 }, terms: [], hardState: { currentTerm: 4 } });

  node.step(installSnapshot({ term: 4, snapshotIndex: 4, snapshotTerm: 2 }));

  t.is(node.installs, 0);
  t.is(node.raft.commitIndex, 5);
  t.throws(() => node.raft.installed(4, 2), { instanceOf: InvariantError });
});

test('pitfall 23: a snapshot is not installed if committed entries beyond its index arrive together with its last part', (t) => {
  const node = follower({ terms: [1, 1], hardState: { currentTerm: 2 } });
  const entries = append({ term: 2, prev: [2, 1], terms: [1, 1, 1, 1], leaderCommit: 6 });
  const snapshot = installSnapshot({ term: 2, snapshotIndex: 5, snapshotTerm: 1 });

  // One batch contains both the delayed entries and the snapshot that was sent in their place.
  node.raft.step(snapshot);
  node.step(entries);

  t.deepEqual([node.raft.commitIndex, node.installs], [6, 0]);
  t.like(only(node.sent(), 'append-entries-response')[0], { success: true, matchIndex: 6 });
  node.step(snapshot);
  t.like(only(node.sent(), 'append-entries-response')[0], { success: true, matchIndex: 6 });
});

test('pitfall 23: a snapshot is not installed if entries are committed up to exactly its index first', (t) => {
  const node = follower({ terms: [1, 1], hardState: { currentTerm: 2 } });

  node.raft.step(installSnapshot({ term: 2, snapshotIndex: 5, snapshotTerm: 1 }));
  node.step(append({ term: 2, prev: [2, 1], terms: [1, 1, 1], leaderCommit: 5 }));

  t.deepEqual([node.raft.commitIndex, node.installs], [5, 0]);
});

test('installed() does not send an acknowledgement for a snapshot that did not come from a leader', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 2 } });

  node.raft.installed(5, 1);

  t.is(node.raft.commitIndex, 5);
  t.deepEqual(node.raft.ready().messagesAfterDurable, []);
});

test('a follower requests the next offset of a transfer, or offset 0 if it missed the first part', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 4 } });
  const part = { term: 4, snapshotIndex: 9, snapshotTerm: 3, isLast: false };
  const wanted = () => only(node.sent(), 'install-snapshot-response').map((m) => m.nextOffset);

  node.step(installSnapshot({ ...part, offset: 30, bytes: encode('later') }));
  t.deepEqual(wanted(), [0]);
  node.step(installSnapshot({ ...part, bytes: encode('[') }));
  t.deepEqual(wanted(), [1]);
  node.step(installSnapshot({ ...part, bytes: encode('[') }));
  t.deepEqual(wanted(), [1], 'a repeated part is not stored twice');
  node.step(installSnapshot({ ...part, offset: 1, bytes: encode(']'), isLast: true }));
  t.is(node.raft.commitIndex, 9);
  t.is(node.installs, 1);
});

test('pitfall 26: parts from two leaders are never combined, even if their snapshots have the same index and term', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 4 } });
  const part = { term: 4, snapshotIndex: 9, snapshotTerm: 3 };
  const rest = { ...part, term: 5, from: 'n3' };
  node.step(installSnapshot({ ...part, bytes: encode('[{'), isLast: false }));
  node.sent();

  node.step(installSnapshot({ ...rest, offset: 2, bytes: encode('}]') }));

  t.deepEqual(
    only(node.sent(), 'install-snapshot-response').map((m) => m.nextOffset),
    [0],
  );
  t.is(node.installs, 0);
  node.step(installSnapshot(rest));
  t.is(node.raft.commitIndex, 9);
});

test('§5.1: a snapshot part from an older term is rejected', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 4 } });

  node.step(installSnapshot({ term: 3, snapshotIndex: 9 }));

  t.is(node.installs, 0);
  t.like(node.sent()[0], { kind: 'install-snapshot-response', term: 4, nextOffset: 0 });
});

test('pitfall 24: after an install, AppendEntries is accepted at or below the snapshot index, and rejected above it', (t) => {
  for (const [prev, isTaken] of [
    [[3, 3], true],
    [[1, 1], true],
    [[4, 3], false],
  ] as const) {
    const node = follower({ terms: [1], hardState: { currentTerm: 4 } });
    node.step(installSnapshot({ term: 4, snapshotIndex: 3, snapshotTerm: 3 }));
    node.sent();

    node.step(append({ term: 4, prev: [...prev], terms: [3, 3, 4] }));

    const [response] = only(node.sent(), 'append-entries-response');
    t.is(response?.success, isTaken, `${prev}`);
  }
});

test('a snapshot is acknowledged only once it is persisted (pitfall 17)', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 4 } });
  node.isDiskSlow = true;

  const bytes = encode(JSON.stringify([{ index: 3, term: 3, text: '' }]));

  node.step(installSnapshot({ term: 4, snapshotIndex: 3, snapshotTerm: 3, bytes }));
  t.deepEqual(node.sent(), []);
  node.flush();

  t.like(node.sent()[0], { kind: 'append-entries-response', matchIndex: 3 });
});

test('if two snapshots arrive before the next Ready batch, only the one that arrived last is installed', (t) => {
  const node = follower({ terms: [1], hardState: { currentTerm: 4 } });
  const bytes = encode(JSON.stringify([]));

  node.raft.step(installSnapshot({ term: 4, snapshotIndex: 5, snapshotTerm: 4, bytes }));
  node.raft.step(
    installSnapshot({ from: 'n3', term: 5, snapshotIndex: 3, snapshotTerm: 3, bytes }),
  );
  node.run();

  t.is(node.installs, 1);
  t.is(node.raft.commitIndex, 3);
  t.like(node.sent().at(-1), { to: 'n3', kind: 'append-entries-response', matchIndex: 3 });
});

sized(
  'the cluster converges after random faults, even if logs are compacted before every node has them @slow',
  async (t) => {
    let installs = 0;
    const rate = (max: number): fc.Arbitrary<number> =>
      fc.integer({ min: 0, max: 100 }).map((percent) => (percent * max) / 100);
    const options = fc.record({
      seed: fc.integer(),
      size: fc.constantFrom(2, 3, 5),
      steps: fc.constant(200),
      faultRates: fc.record({ loss: rate(0.3), duplication: rate(0.5), reorder: rate(0.5) }),
      hasSlowDisks: fc.boolean(),
      preVote: fc.boolean(),
      checkQuorum: fc.boolean(),
      crash: rate(0.05),
      cut: rate(0.2),
      compact: fc.constant(0.3),
      gathering: rate(0.5),
      isCompactionFree: fc.constant(true),
    });

    await fc.assert(
      fc.property(options, (one) => {
        const outcome = runTurmoil(one);
        requireConvergence(outcome, 600);
        for (const node of outcome.net.nodes.values()) installs += node.installs;
      }),
      { numRuns: times(10, 60) },
    );
    t.true(installs > times(0, 20), `${installs} installs`);
  },
);

test('a node that missed all compacted entries catches up from a snapshot without a new write', (t) => {
  const each = (id: string) =>
    id === 'n3'
      ? { terms: [] }
      : { base: { index: 50, term: 1 }, terms: Array.from({ length: 20 }, () => 1) };
  const net = new TestNetwork({ size: 3, each, seed: 26 });

  net.until(() => net.node('n3').raft.lastLogIndex >= 70, 200);

  t.is(net.node('n3').installs, 1);
});
