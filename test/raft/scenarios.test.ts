/** Transcripts of elections, replication and reads. `harness/scenario.ts` says how to renew them. */
import { Conversation } from './harness/conversation.js';
import { basic, scenario } from './harness/scenario.js';

scenario('first-election', {}, (c) => {
  c.tell(
    'Three nodes start. The election timer of n1 fires first. Before n1 raises its',
    'term, it asks whether it could win (PreVote, dissertation 9.6).',
  );
  c.act('ten ticks pass', () => c.net.tick(10));
  c.tell(
    'n1 has committed the empty entry that begins its term. At the next tick, it',
    'tells the followers so.',
  );
  c.act('a tick passes', () => c.net.tick());
  c.logs();
});

scenario('two-proposals-in-one-message', {}, (c) => {
  c.actQuietly('n1 is elected', () => c.net.tick(11));
  c.tell('Two commands arrive before n1 sends anything, so they share one AppendEntries.');
  c.act('a and b are proposed at n1', () => {
    const { raft } = c.net.node('n1');
    raft.propose(new TextEncoder().encode('a'));
    raft.propose(new TextEncoder().encode('b'));
    c.net.at('n1', (node) => node.run());
  });
  c.tell('No message is spent on a commit: the next append carries it.');
  c.act('c is proposed at n1', () => c.net.propose('n1', 'c'));
  c.logs();
});

scenario('pre-vote-after-partition', {}, (c) => {
  c.actQuietly('n1 is elected', () => c.net.tick(11));
  c.tell(
    'n3 is cut off for thirty ticks. Nobody answers its PreVote, so it does not',
    'raise its term.',
  );
  c.net.isolate('n3');
  c.actQuietly('thirty ticks pass', () => c.net.tick(30));
  c.logs();
  c.tell(
    'n3 is back, and sends another PreVote. The others still hear their leader, and',
    'refuse. So n3 does not depose n1.',
  );
  c.act('the partition heals, n3 asks once more', () => {
    c.net.heal();
    c.net.at('n3', (node) => node.campaign());
  });
  c.act('two ticks pass', () => c.net.tick(2));
});

scenario('split-vote', { ...basic, size: 4 }, (c) => {
  c.tell('Two of four campaign at once and both get two votes, which is no majority of four.');
  c.act('n1 and n2 campaign', () => {
    const { net } = c;
    net.drop = ({ kind, from, to }) =>
      kind === 'request-vote' && ['n1>n4', 'n2>n3'].includes(`${from}>${to}`);
    net.at('n1', (node) => node.campaign());
    net.at('n2', (node) => node.campaign());
  });
  c.net.heal();
  c.tell('The timers differ, so the next round has one candidate only.');
  c.act('ten ticks pass', () => c.net.tick(10));
});

scenario(
  'figure-7-catch-up',
  {
    ...basic,
    size: 7,
    each: (id) => ({ terms: figure7[id] ?? [], hardState: { currentTerm: 7 } }),
  },
  (c) => {
    c.tell('The logs of figure 7. n1 leads term 8 and brings everybody to its own log.');
    c.logs();
    c.act('n1 campaigns', () => c.net.at('n1', (node) => node.campaign()));
    c.act('a tick passes', () => c.net.tick());
    c.logs();
  },
);

const figure7: Record<string, number[]> = {
  n1: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
  n2: [1, 1, 1, 4, 4, 5, 5, 6, 6],
  n3: [1, 1, 1, 4],
  n4: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
  n5: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
  n6: [1, 1, 1, 4, 4, 4, 4],
  n7: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
};

/** Each message has one entry. Otherwise that of term 4 would travel with that of term 2. */
const figure8 = { ...basic, size: 5, inflightEntriesMax: 1 };

/** Its first campaign is for a term in which the others have voted. */
function restartAndCampaignTwice({ net }: Conversation, id: string): void {
  net.node(id).restart();
  net.at(id, (node) => node.campaign());
  net.settle();
  net.at(id, (node) => node.campaign());
}

function playFigure8UpToC(c: Conversation): void {
  const { net } = c;
  c.tell(
    'Figure 8 of the Raft paper: why a leader may not commit an entry of an earlier',
    'term by counting its copies (§5.4.2). n1 to n5 are S1 to S5 of the paper.',
    'Each leader begins its term with an empty entry (§8). Here these entries stand',
    'for the writes of the figure. At first, all nodes have one committed entry.',
  );
  c.prepare('n2 is elected', () => {
    net.elect('n2');
    net.tick();
  });
  c.logs();
  c.tell(
    '(a) n1 wins term 2. Its entry 2/2 reaches only n2.',
    'Two of five are no majority, so the entry is not committed.',
  );
  c.act('n1 campaigns; its entries for n3, n4 and n5 are lost', () => {
    net.drop = ({ kind, to }) => kind === 'append-entries' && to !== 'n2';
    net.elect('n1');
  });
  c.logs();
  c.tell(
    '(b) n1 crashes. n5 wins term 3, and puts another entry at index 2.',
    'n2 has a newer log, and refuses its vote. But n3, n4 and n5 are a majority.',
  );
  c.act('n1 crashes, n5 campaigns; all its entries are lost', () => {
    net.node('n1').crash();
    net.drop = ({ kind }) => kind === 'append-entries';
    net.elect('n5');
  });
  c.logs();
  c.tell(
    '(c) n5 crashes. n1 wins term 4, and copies 2/2 to n3. Now a majority has that',
    'entry. Still n1 does not commit it, because it is of an earlier term. The next',
    'step shows why.',
    'Unlike in the paper, n2 also gets 3/4: its answer tells n1 that n2 has 2/2.',
    'The | of n1 has moved back, because a restart forgets the commit index.',
  );
  c.act('n5 crashes, n1 restarts and campaigns twice; n4 is cut off, n3 gets only 2/2', () => {
    net.node('n5').crash();
    net.drop = ({ to }) => to === 'n4' || (to === 'n3' && net.node(to).log.length > 1);
    restartAndCampaignTwice(c, 'n1');
  });
  c.logs();
}

scenario('figure-8', figure8, (c) => {
  playFigure8UpToC(c);
  c.tell(
    '(d) n1 crashes. n5 wins term 5: its log ends with a later term than those of n3',
    'and n4. Its entry 2/3 replaces 2/2 on all nodes. If n1 had committed 2/2, a',
    'committed entry would now be lost.',
    'Unlike in the paper, n2 refuses its vote, and n5 goes on to commit 3/5.',
  );
  c.act('n1 crashes, n5 restarts and campaigns twice; then n1 restarts', () => {
    c.net.node('n1').crash();
    c.net.heal();
    restartAndCampaignTwice(c, 'n5');
    c.net.settle();
    c.net.node('n1').restart();
    c.net.tick(4);
  });
  c.logs();

  const other = new Conversation(figure8);
  const { net } = other;
  other.tell(
    '(e) The other ending, instead of (d). n1 copies 3/4, an entry of its own term,',
    'to a majority. That commits 3/4, and 2/2 with it.',
  );
  other.prepare('all up to (c) happens again', () => playFigure8UpToC(other));
  other.act('n1 reaches n3 again', () => {
    net.drop = ({ to }) => to === 'n4';
    net.tick(4);
  });
  other.logs();
  other.tell(
    'Now n5 cannot win, even if n1 crashes. It needs n2 or n3, whose logs end with a',
    'later term. So every later leader has 2/2.',
  );
  other.act('n1 crashes, n5 restarts and campaigns twice', () => {
    net.node('n1').crash();
    net.heal();
    restartAndCampaignTwice(other, 'n5');
  });
  other.logs();
  c.lines.push(...other.lines);
});

scenario('leadership-transfer', {}, (c) => {
  const { net } = c;
  c.actQuietly('n1 is elected', () => net.tick(11));
  c.tell('n3 misses an entry. It gets that first, then the order to campaign.');
  c.actQuietly('n3 is cut off, a is proposed, three ticks pass', () => {
    net.isolate('n3');
    net.propose('n1', 'a');
    net.tick(3);
  });
  net.heal();
  c.act('n1 is asked to hand over to n3', () => net.at('n1', (node) => node.transfer('n3')));
  c.logs();
});

scenario('read-index-under-isolation', {}, (c) => {
  const { net } = c;
  c.actQuietly('n1 is elected', () => net.tick(11));
  c.tell('A read at the leader, and one at a follower that asks the leader.');
  c.act('a read is asked at n1', () => net.at('n1', (node) => node.read()));
  c.act('a read is asked at n2', () => net.at('n2', (node) => node.read()));
  c.tell('n1 is cut off: its read is never confirmed, and ends when n1 resigns.');
  c.act('n1 is isolated, a read is asked there', () => {
    net.isolate('n1');
    net.at('n1', (node) => node.read());
  });
  c.actQuietly('fifteen ticks pass, n2 takes over', () => net.tick(15));
  c.act('b is proposed at n2', () => net.propose('n2', 'b'));
  c.act('a read is asked at n2', () => net.at('n2', (node) => node.read()));
});

scenario('deposed-leader-rejoins', {}, (c) => {
  const { net } = c;
  c.actQuietly('n1 is elected', () => net.tick(11));
  c.tell('n1 takes three commands that reach nobody; the others elect n2 and commit one.');
  c.actQuietly('n1 is isolated, x y z are proposed there, n2 takes over and commits a', () => {
    net.isolate('n1');
    for (const text of ['x', 'y', 'z']) net.propose('n1', text);
    net.tick(15);
    net.propose('n2', 'a');
    net.tick();
  });
  c.logs();
  c.tell('n1 comes back as a follower. The entries of n2 replace its uncommitted ones.');
  net.heal();
  c.act('three ticks pass', () => net.tick(3));
  c.logs();
});

scenario(
  'window-full',
  { inflightEntriesMax: 3, checkQuorum: false, preVote: false, size: 2 },
  (c) => {
    const { net } = c;
    c.actQuietly('n1 is elected', () => net.at('n1', (node) => node.campaign()));
    c.tell('Three entries may be under way. All appends get lost; the fourth is not even sent.');
    c.act('a, b, c, d are proposed, appends get lost', () => {
      net.drop = ({ kind }) => kind === 'append-entries';
      for (const text of ['a', 'b', 'c', 'd']) net.propose('n1', text);
    });
    c.tell(
      'With each heartbeat, n1 sends one empty AppendEntries. n2 rejects it,',
      'and so n1 learns which entries to send again.',
    );
    net.heal();
    c.act('two ticks pass', () => net.tick(2));
    c.logs();
  },
);
