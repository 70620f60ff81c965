/** Transcripts of changes of members (§6, and chapter 4 of the dissertation). */
import { addLearner, carries, promote, remove } from './harness/members.js';
import { basic, scenario } from './harness/scenario.js';

scenario('learner-added-and-promoted', { joiners: ['n4'] }, (c) => {
  const { net } = c;
  c.prepare('n1 is elected, and commits a', () => {
    net.tick(11);
    net.propose('n1', 'a');
    net.tick();
  });
  c.tell(
    'n4 starts with an empty log. As a voter it would hold up commits until it has caught up, so',
    'it joins as a learner (dissertation 4.2.1). The voters stay the same, so one entry is enough.',
  );
  c.act('n1 is asked to add n4 as a learner', () => c.change('n1', addLearner('n4')));
  c.logs();
  c.tell('A learner counts for no majority: n1 and n4 store b, and b is not committed.');
  c.act('n1 reaches only n4, b is proposed', () => {
    net.partition('n1', 'n4');
    net.propose('n1', 'b');
  });
  net.heal();
  c.actQuietly('the partition heals, two ticks pass', () => net.tick(2));
  c.tell(
    'The promotion changes the voters, so it goes through a joint configuration (§6). n1 and n2',
    'are a majority of the three old voters, but not of the four new ones. So entry 5 is committed',
    'only with the answer of n4. Then n1 appends the new configuration by itself, as entry 6.',
  );
  c.act('n3 is cut off, n1 is asked to promote n4', () => {
    net.isolate('n3');
    c.change('n1', promote('n4'));
  });
  c.logs();
});

scenario('voter-replaced', { learners: ['n4'] }, (c) => {
  const { net } = c;
  c.prepare('n1 is elected; n4 is a learner', () => net.tick(11));
  c.tell(
    'n4 is to replace n3. If each node switched directly, {n2 n3} could be a majority of the old',
    'voters while {n1 n4} is one of the new voters, and each pair could elect a leader (figure 10).',
    'So the joint configuration comes first, in which a decision needs both majorities (§6).',
    'A node uses a configuration as soon as its log has the entry, committed or not.',
  );
  c.act('n1 reaches only n4, and is asked to promote n4 and to remove n3', () => {
    net.partition('n1', 'n4');
    c.change('n1', promote('n4'), remove('n3'));
  });
  c.tell('n1 and n4 are a majority of the new voters only, so entry 2 is not committed.');
  c.logs();
  c.members();
  c.tell('Only one change may be under way.');
  c.act('n1 is asked to remove n2', () => c.change('n1', remove('n2')));
  c.tell(
    'The answer of n3 completes a majority of the old voters. Once entry 2 is committed, nobody',
    'can be elected without it, so n1 may append the new configuration. For that entry the answer',
    'of n3 no longer counts, and the answer of n4 does. A last append tells n3 of the commit.',
  );
  c.act('n1 reaches n3 again, a tick passes', () => {
    net.heal();
    net.isolate('n2');
    net.tick();
  });
  net.heal();
  c.actQuietly('n2 is back, two ticks pass', () => net.tick(2));
  c.tell('n3 gets no more entries. It knows that it was removed, so it never campaigns.');
  c.act('a is proposed at n1', () => net.propose('n1', 'a'));
  c.actQuietly('thirty ticks pass', () => net.tick(30));
  c.logs();
});

scenario('leader-removes-itself', {}, (c) => {
  const { net } = c;
  c.prepare('n1 is elected', () => net.tick(11));
  c.tell(
    'n1 leads its own removal (dissertation 4.2.2). The joint configuration, entry 2, needs both',
    'n2 and n3, because they are all the new voters. The new configuration is entry 3.',
  );
  c.act('n1 is asked to remove n1; entry 3 does not reach n3', () => {
    net.drop = (message) => message.to === 'n3' && carries(message, 3);
    c.change('n1', remove('n1'));
  });
  c.tell(
    'n1 now leads a cluster of which it is no member. It does not count itself, so entry 3 is not',
    'committed, although two nodes store it (§6).',
  );
  c.logs();
  c.tell(
    'Once entry 3 is committed, the others can do without n1, and it steps down. It tells n2 to',
    'campaign at once, so that nobody waits for an election timeout (dissertation 3.10).',
  );
  net.heal();
  c.act('nothing is lost any more, a tick passes', () => net.tick());
  c.logs();
});

scenario('new-leader-in-joint-phase', { ...basic, learners: ['n4', 'n5'] }, (c) => {
  const { net } = c;
  c.prepare('n1 is elected; n4 and n5 are learners', () => {
    net.elect('n1');
    net.tick();
  });
  c.tell('n4 and n5 are to replace n1 and n2. n1 crashes before it can commit the joint entry.');
  c.act('n1 is asked for the change, sends it, and crashes', () => {
    c.change('n1', promote('n4'), promote('n5'), remove('n1'), remove('n2'));
    net.node('n1').crash();
  });
  c.tell(
    'An election needs both majorities, too (§6). n4 gets the votes of all new voters. But n3 is',
    'the only old voter among them, so n4 does not win.',
  );
  c.act('n2 is cut off, n4 campaigns', () => {
    net.isolate('n2');
    net.at('n4', (node) => node.campaign());
  });
  c.tell(
    'With the vote of n2, n4 wins. It cannot know whether entry 2 is committed, so it first commits',
    'an entry of its own term (§5.4.2). Then it finishes the change, although nobody has asked it.',
  );
  c.act('n2 is back, n4 campaigns again', () => {
    net.heal();
    net.at('n4', (node) => node.campaign());
  });
  c.logs();
  c.members();
});

scenario('uncommitted-change-undone', { learners: ['n4'] }, (c) => {
  const { net } = c;
  c.prepare('n1 is elected; n4 is a learner', () => net.tick(11));
  c.tell('A configuration is in force before it is committed, so a node may have to give it up.');
  c.act('n1 reaches only n4, and is asked to promote n4', () => {
    net.partition('n1', 'n4');
    c.change('n1', promote('n4'));
  });
  c.tell(
    'n2 and n3 have never heard of the change. As two of the three old voters, they elect n2.',
  );
  c.prepare('fifteen ticks pass', () => net.tick(15));
  c.logs();
  c.tell(
    'The entry of n2 replaces the joint entry. So n1 and n4 fall back to the configuration before',
    'it (dissertation 4.1), and n4 is a learner again.',
  );
  net.heal();
  c.act('the partition heals, two ticks pass', () => net.tick(2));
  c.logs();
});
