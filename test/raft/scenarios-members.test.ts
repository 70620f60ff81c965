/**
 * Tests that membership changes (§6, and chapter 4 of Ongaro's dissertation on Raft) produce the
 * annotated message transcripts in docs/transcripts/. `harness/scenario.ts` explains how to update
 * them. Each scenario is a scripted run of a few Raft nodes, and its transcript lists every message
 * that they exchange.
 */
import { addLearner, carries, promote, remove } from './harness/members.ts';
import { basic, scenario } from './harness/scenario.ts';

scenario('learner-added-and-promoted', { joiners: ['n4'] }, (c) => {
  c.title('A node joins as a learner and becomes a voter');
  const { net } = c;
  c.prepare('n1 is elected, and commits a', () => {
    net.tick(11);
    net.propose('n1', 'a');
    net.tick();
  });
  c.tell(
    'n4 starts with an empty log. As a voter it could delay commits until it has',
    'caught up, so it joins as a learner (dissertation 4.2.1). The voters do not',
    'change, so one configuration entry is enough.',
  );
  c.act('n1 is asked to add n4 as a learner', () => c.change('n1', addLearner('n4')));
  c.tell(
    'A learner does not count towards a majority. n1 and n4 both store b, but b is',
    'not committed until another voter has it.',
  );
  c.act('n1 can reach only n4, b is proposed', () => {
    net.partition('n1', 'n4');
    net.propose('n1', 'b');
  });
  net.heal();
  c.actQuietly('the partition heals, two ticks pass', () => net.tick(2));
  c.tell(
    'The promotion changes the voters, so it goes through a joint configuration',
    '(§6). n1 and n2 are a majority of the three old voters but not of the four new',
    'ones, so entry 5 is committed only when n4 responds. n1 then automatically',
    'appends the new configuration as entry 6.',
  );
  c.act('n3 is isolated, n1 is asked to promote n4', () => {
    net.isolate('n3');
    c.change('n1', promote('n4'));
  });
});

scenario('voter-replaced', { learners: ['n4'] }, (c) => {
  c.title('Joint consensus replaces one voter with another');
  const { net } = c;
  c.prepare('n1 is elected; n4 is a learner', () => net.tick(11));
  c.tell(
    'n4 is going to replace n3. If each node switched directly, {n2 n3} could be a',
    'majority of the old voters while {n1 n4} is a majority of the new ones, and',
    'each pair could elect a leader (Figure 10). The cluster therefore first enters',
    'a joint configuration, in which every decision needs both majorities (§6).',
    'A node uses a configuration as soon as the entry is in its log, even if it is',
    'not committed. n1 and n4 are a majority of the new voters only, so entry 2 is',
    'not committed yet.',
  );
  c.act('n1 can reach only n4, and is asked to promote n4 and to remove n3', () => {
    net.partition('n1', 'n4');
    c.change('n1', promote('n4'), remove('n3'));
  });
  c.logs();
  c.members();
  c.tell('Only one membership change can be in progress at a time.');
  c.act('n1 is asked to remove n2', () => c.change('n1', remove('n2')));
  c.tell(
    "n3's response completes a majority of the old voters. Once entry 2 is",
    'committed, no node can be elected without it, so n1 can append the new',
    "configuration. For that entry, n4's response counts and n3's does not. One",
    'last AppendEntries tells n3 that the entry is committed.',
  );
  c.act('n1 can reach n3 again, a tick passes', () => {
    net.heal();
    net.isolate('n2');
    net.tick();
  });
  net.heal();
  c.actQuietly('n2 is reconnected, two ticks pass', () => net.tick(2));
  c.tell(
    'n3 receives no more entries. It knows that it was removed, so it never starts',
    'an election.',
  );
  c.act('a is proposed at n1', () => net.propose('n1', 'a'));
  c.actQuietly('thirty ticks pass', () => net.tick(30));
});

scenario('leader-removes-itself', {}, (c) => {
  c.title('The leader removes itself from the cluster');
  const { net } = c;
  c.prepare('n1 is elected', () => net.tick(11));
  c.tell(
    'n1 manages its own removal (dissertation 4.2.2). The joint configuration',
    '(entry 2) needs both n2 and n3, because they are the only new voters. The new',
    'configuration is entry 3.',
    'After appending entry 3, n1 leads a cluster that it is not a member of. It',
    'does not count itself, so entry 3 is not committed even though two nodes store',
    'it (§6).',
  );
  c.act('n1 is asked to remove n1; entry 3 does not reach n3', () => {
    net.drop = (message) => message.to === 'n3' && carries(message, 3);
    c.change('n1', remove('n1'));
  });
  c.tell(
    'Once entry 3 is committed, the others no longer need n1, and it steps down. It',
    'tells n2 to start an election immediately, so that the cluster does not have',
    'to wait for an election timeout (dissertation 3.10).',
  );
  net.heal();
  c.act('the network recovers, and a tick passes', () => net.tick());
});

scenario('new-leader-in-joint-phase', { ...basic, learners: ['n4', 'n5'] }, (c) => {
  c.title('A new leader completes a membership change');
  const { net } = c;
  c.prepare('n1 is elected; n4 and n5 are learners', () => {
    net.elect('n1');
    net.tick();
  });
  c.tell(
    'n4 and n5 are going to replace n1 and n2, but n1 crashes before it can commit',
    'the joint configuration.',
  );
  c.act('n1 is asked to make the change, sends the entry, and crashes', () => {
    c.change('n1', promote('n4'), promote('n5'), remove('n1'), remove('n2'));
    net.node('n1').crash();
  });
  c.tell(
    'An election also needs both majorities (§6). n4 gets the votes of all the new',
    'voters, but n3 is the only old voter among them, so n4 does not win.',
  );
  c.act('n2 is isolated, n4 starts an election', () => {
    net.isolate('n2');
    net.at('n4', (node) => node.campaign());
  });
  c.tell(
    "With n2's vote, n4 wins. It cannot know whether entry 2 is committed, so it",
    'first commits an entry from its own term (§5.4.2). It then completes the',
    'membership change automatically.',
  );
  c.act('n2 is reconnected, n4 starts another election', () => {
    net.heal();
    net.at('n4', (node) => node.campaign());
  });
  c.logs();
  c.members();
});

scenario('uncommitted-change-undone', { learners: ['n4'] }, (c) => {
  c.title('An uncommitted membership change is rolled back');
  const { net } = c;
  c.prepare('n1 is elected; n4 is a learner', () => net.tick(11));
  c.tell(
    'A configuration takes effect before it is committed, so a node may later have',
    'to roll it back.',
  );
  c.act('n1 can reach only n4, and is asked to promote n4', () => {
    net.partition('n1', 'n4');
    c.change('n1', promote('n4'));
  });
  c.tell(
    'n2 and n3 never received the change. They are two of the three old voters, so',
    'they can elect n2.',
  );
  c.prepare('fifteen ticks pass', () => net.tick(15));
  c.tell(
    "n2's entry overwrites the joint configuration. n1 and n4 return to the",
    'previous configuration (dissertation 4.1), and n4 is a learner again.',
  );
  net.heal();
  c.act('the partition heals, two ticks pass', () => net.tick(2));
});
