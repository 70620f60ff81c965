/**
 * Tests that InstallSnapshot (§7, and chapter 5 of Ongaro's dissertation on Raft) produces the
 * annotated message transcripts in docs/transcripts/. `harness/scenario.ts` explains how to update
 * them. Each scenario is a scripted run of a few Raft nodes, and its transcript lists every message
 * that they exchange.
 */
import type { Conversation } from './harness/conversation.ts';
import { promote, remove } from './harness/members.ts';
import { scenario } from './harness/scenario.ts';

/** Leaves n3 without three entries that the other nodes have compacted into snapshots. */
function leaveBehind(c: Conversation): void {
  const { net } = c;
  c.prepare('n1 is elected, n3 is isolated, a, b and c are committed', () => {
    net.tick(11);
    net.isolate('n3');
    for (const text of ['a', 'b', 'c']) net.propose('n1', text);
    net.tick();
  });
  c.tell('Each node compacts its log independently, and only up to its commit index', '(§7).');
  c.act('n1 and n2 take a snapshot', () => c.compact('n1', 'n2'));
}

scenario('snapshot-after-compaction', {}, (c) => {
  c.title('A slow follower catches up from a snapshot');
  const { net } = c;
  leaveBehind(c);
  c.prepare('d is committed', () => {
    net.propose('n1', 'd');
    net.tick();
  });
  c.tell(
    'n3 needs entry 2, which n1 has discarded, so n1 sends its snapshot in parts',
    '(Figure 13). n3 responds to the last part as if it had appended all entries up',
    'to index 4. The snapshot records the index and term of its last entry, so the',
    'next AppendEntries passes the consistency check.',
  );
  net.heal();
  c.act('the partition heals, a tick passes', () => net.tick());
  c.tell('From here on, n3 receives new entries in the normal way.');
  c.act('e is proposed at n1', () => net.propose('n1', 'e'));
  c.actQuietly('a tick passes', () => net.tick());
  c.logs();
  c.states();
});

scenario('snapshot-part-lost', { partBytes: 48 }, (c) => {
  c.title('A lost part of a snapshot is sent again');
  const { net } = c;
  leaveBehind(c);
  c.tell(
    'The snapshot has three parts. n3 stores the first, but cannot use the snapshot',
    'until it has all of them.',
  );
  c.act('the partition heals, two ticks pass; the second part is lost', () => {
    net.heal();
    net.drop = (message) => message.kind === 'install-snapshot' && message.offset > 0;
    net.tick(2);
  });
  c.states();
  c.tell(
    'n1 cannot tell a lost part from a slow one, so it waits for one election',
    'timeout (ten ticks). Meanwhile, heartbeats keep n3 from starting an election.',
    'n1 then sends an empty AppendEntries, which cannot overtake the part. n3',
    'rejects it, which proves that the part was lost, and n1 resumes from that',
    'part.',
  );
  net.heal();
  c.actQuietly('nine ticks pass', () => net.tick(9));
  c.act('a tick passes', () => net.tick());
  c.logs();
  c.states();
});

scenario('snapshot-carries-members', { learners: ['n4'], partBytes: 1_024 }, (c) => {
  c.title('A follower learns the membership from a snapshot');
  const { net } = c;
  c.prepare('n1 is elected, n3 is isolated, the learner n4 replaces n2', () => {
    net.tick(11);
    net.isolate('n3');
    c.change('n1', promote('n4'), remove('n2'));
    net.tick();
  });
  c.logs();
  c.members();
  c.tell(
    'Compaction discards the two entries of the membership change, so a snapshot',
    'includes the configuration as of its last entry (§7). n3 learns the new voters',
    'from the snapshot and never sees the joint configuration.',
  );
  c.act('n1 takes a snapshot', () => c.compact('n1'));
  net.heal();
  c.act('the partition heals, two ticks pass', () => net.tick(2));
  c.tell(
    'The configuration is stored with the snapshot. After a restart, n3 requests a',
    'vote from n4 and not from n2.',
  );
  c.act('n1 crashes, n3 restarts', () => {
    net.node('n1').crash();
    net.node('n3').crash();
    net.node('n3').restart();
  });
  c.act('fourteen ticks pass', () => net.tick(14));
});

scenario('snapshot-replaces-a-stale-log', { partBytes: 1_024 }, (c) => {
  c.title('A snapshot replaces a conflicting log');
  const { net } = c;
  c.prepare(
    'n1 is elected, is isolated and accepts x, y and z; n2 is elected and commits a',
    () => {
      net.tick(11);
      net.isolate('n1');
      for (const text of ['x', 'y', 'z']) net.propose('n1', text);
      net.tick(15);
      net.propose('n2', 'a');
      net.tick();
    },
  );
  c.act('n2 takes a snapshot', () => c.compact('n2'));
  c.tell(
    "n2 has discarded the entries that n1 needs, so it sends its snapshot. n1's log",
    'is longer than the snapshot, but its entry at index 3 has term 1, while the',
    'snapshot ends with 3/2. n1 therefore discards its whole log, including entry 4',
    '(Figure 13, steps 6 and 7).',
  );
  net.heal();
  c.act('the partition heals, two ticks pass', () => net.tick(2));
  c.logs();
  c.states();
});
