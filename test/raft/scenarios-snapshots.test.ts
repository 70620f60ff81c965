/** Transcripts of InstallSnapshot (§7, and chapter 5 of the dissertation). */
import type { Conversation } from './harness/conversation.js';
import { promote, remove } from './harness/members.js';
import { scenario } from './harness/scenario.js';

/** n3 lacks three entries that only the snapshots of the others still have. */
function leaveBehind(c: Conversation): void {
  const { net } = c;
  c.prepare('n1 is elected, n3 is cut off, a b c are committed', () => {
    net.tick(11);
    net.isolate('n3');
    for (const text of ['a', 'b', 'c']) net.propose('n1', text);
    net.tick();
  });
  c.tell('Each node compacts its log by itself, and only what is committed (§7).');
  c.act('n1 and n2 take a snapshot', () => c.compact('n1', 'n2'));
}

scenario('snapshot-after-compaction', {}, (c) => {
  const { net } = c;
  leaveBehind(c);
  c.prepare('d is committed', () => {
    net.propose('n1', 'd');
    net.tick();
  });
  c.logs();
  c.tell(
    'n3 needs entry 2, which n1 has discarded. So n1 sends its snapshot, one part at a time',
    '(figure 13). n3 answers the last part as if it had appended all entries up to 4. The snapshot',
    'keeps the index and term of its last entry, so the next append passes the consistency check.',
  );
  net.heal();
  c.act('the partition heals, a tick passes', () => net.tick());
  c.tell('From here on, n3 follows the log as n2 does.');
  c.act('e is proposed at n1', () => net.propose('n1', 'e'));
  c.actQuietly('a tick passes', () => net.tick());
  c.logs();
  c.states();
});

scenario('snapshot-part-lost', { partBytes: 48 }, (c) => {
  const { net } = c;
  leaveBehind(c);
  c.tell('The snapshot has three parts. n3 keeps the first, but uses nothing before the last.');
  c.act('the partition heals, two ticks pass; the second part is lost', () => {
    net.heal();
    net.drop = (message) => message.kind === 'install-snapshot' && message.offset > 0;
    net.tick(2);
  });
  c.states();
  c.tell(
    'n1 cannot tell a lost part from a slow one, so it waits for an election timeout, ten ticks.',
    'Heartbeats keep n3 from campaigning meanwhile. Then n1 sends an empty append, which cannot',
    'overtake the part. Its rejection proves the loss, and n1 resends only that part.',
  );
  net.heal();
  c.actQuietly('nine ticks pass', () => net.tick(9));
  c.act('a tick passes', () => net.tick());
  c.logs();
  c.states();
});

scenario('snapshot-carries-members', { learners: ['n4'], partBytes: 1_024 }, (c) => {
  const { net } = c;
  c.prepare('n1 is elected, n3 is cut off, the learner n4 replaces n2', () => {
    net.tick(11);
    net.isolate('n3');
    c.change('n1', promote('n4'), remove('n2'));
    net.tick();
  });
  c.logs();
  c.members();
  c.tell(
    'Compaction discards the two entries of the change. So a snapshot has the configuration as of',
    'its last entry (§7). n3 learns the new voters from it, and never sees the joint configuration.',
  );
  c.act('n1 takes a snapshot', () => c.compact('n1'));
  net.heal();
  c.act('the partition heals, two ticks pass', () => net.tick(2));
  c.logs();
  c.tell('The configuration is stored with the snapshot. After a restart, n3 asks n4 and not n2.');
  c.act('n1 crashes, n3 restarts', () => {
    net.node('n1').crash();
    net.node('n3').crash();
    net.node('n3').restart();
  });
  c.act('fourteen ticks pass', () => net.tick(14));
  c.logs();
});

scenario('snapshot-replaces-a-stale-log', { partBytes: 1_024 }, (c) => {
  const { net } = c;
  c.prepare('n1 is elected and cut off, takes x y z; n2 takes over and commits a', () => {
    net.tick(11);
    net.isolate('n1');
    for (const text of ['x', 'y', 'z']) net.propose('n1', text);
    net.tick(15);
    net.propose('n2', 'a');
    net.tick();
  });
  c.act('n2 takes a snapshot', () => c.compact('n2'));
  c.logs();
  c.tell(
    'n2 has discarded the entries that it was trying to send to n1, so it sends the snapshot.',
    'The log of n1 goes beyond the snapshot. But its entry 3 has term 1, and the snapshot ends with',
    '3/2. So n1 discards its whole log, entry 4 included (figure 13, steps 6 and 7).',
  );
  net.heal();
  c.act('the partition heals, two ticks pass', () => net.tick(2));
  c.logs();
  c.states();
});
