/**
 * Tests that elections, replication and reads produce the annotated message transcripts in
 * docs/transcripts/. `harness/scenario.ts` explains how to update them. Each scenario is a scripted
 * run of a few Raft nodes, and its transcript lists every message that they exchange.
 */
import { Conversation } from './harness/conversation.ts';
import { basic, scenario } from './harness/scenario.ts';

scenario('first-election', {}, (c) => {
  c.title('Start here: three nodes elect their first leader');
  c.tell(
    "Three nodes start, and n1's election timer fires first. Before n1 increments",
    'its term, it asks the others whether it could win (PreVote, dissertation 9.6).',
  );
  c.act('ten ticks pass', () => c.net.tick(10));
  c.tell(
    'n1 has committed the empty entry with which every leader begins its term. It',
    'sends the new commit index to the followers at the next tick.',
  );
  c.act('a tick passes', () => c.net.tick());
});

scenario('two-proposals-in-one-message', {}, (c) => {
  c.title('The leader sends two commands in one AppendEntries');
  c.prepare('n1 is elected', () => c.net.tick(11));
  c.tell(
    'Two commands arrive before n1 has sent anything, so it batches them into one',
    'AppendEntries.',
  );
  c.act('a and b are proposed at n1', () => {
    const { raft } = c.net.node('n1');
    raft.propose(new TextEncoder().encode('a'));
    raft.propose(new TextEncoder().encode('b'));
    c.net.at('n1', (node) => node.run());
  });
  c.tell(
    'The leader needs no extra message to announce a commit, because the next',
    'AppendEntries carries the commit index.',
  );
  c.act('c is proposed at n1', () => c.net.propose('n1', 'c'));
});

scenario('pre-vote-after-partition', {}, (c) => {
  c.title('PreVote stops a returning node from disrupting');
  c.prepare('n1 is elected', () => c.net.tick(11));
  c.tell(
    'n3 is isolated for thirty ticks. No node responds to its PreVote, so it does',
    'not increment its term.',
  );
  c.net.isolate('n3');
  c.actQuietly('thirty ticks pass', () => c.net.tick(30));
  c.tell(
    'n3 is reconnected and sends another PreVote. The others reject it because they',
    'still have a working leader, so n3 cannot force n1 to step down.',
  );
  c.act('the partition heals, and n3 sends another PreVote', () => {
    c.net.heal();
    c.net.at('n3', (node) => node.campaign());
  });
  c.act('two ticks pass', () => c.net.tick(2));
});

scenario('split-vote', { ...basic, size: 4 }, (c) => {
  c.title('Two candidates tie, and a second election decides');
  c.tell(
    'Two of four nodes start an election at the same time. Each gets two votes, but',
    'a majority is three.',
  );
  c.act('n1 and n2 start an election', () => {
    const { net } = c;
    net.drop = ({ kind, from, to }) =>
      kind === 'request-vote' && ['n1>n4', 'n2>n3'].includes(`${from}>${to}`);
    net.at('n1', (node) => node.campaign());
    net.at('n2', (node) => node.campaign());
  });
  c.net.heal();
  c.tell(
    'The nodes have different election timeouts, so the next election has only one',
    'candidate.',
  );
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
    c.title('Figure 7: a new leader repairs diverging logs');
    c.tell(
      'These are the logs of Figure 7 in the Raft paper. Some followers are missing',
      'entries, some have extra entries, and some have both. n1 wins term 8 and makes',
      'every log match its own.',
    );
    c.logs();
    c.act('n1 starts an election', () => c.net.at('n1', (node) => node.campaign()));
    c.act('a tick passes', () => c.net.tick());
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

/** Limits messages to one entry, so that the entries of terms 2 and 4 are sent separately. */
const figure8 = { ...basic, size: 5, inflightEntriesMax: 1 };

/** The node's first campaign is for a term in which the others have already voted. */
function restartAndCampaignTwice({ net }: Conversation, id: string): void {
  net.node(id).restart();
  net.at(id, (node) => node.campaign());
  net.settle();
  net.at(id, (node) => node.campaign());
}

function playFigure8UpToC(c: Conversation): void {
  const { net } = c;
  c.tell(
    'Figure 8 of the Raft paper shows why a leader must not commit an entry from an',
    "earlier term by counting replicas (§5.4.2). n1 to n5 are the paper's S1 to S5.",
    'Each leader begins its term with an empty entry (§8), and these entries',
    'represent the writes in the figure. Initially, every node has one committed',
    'entry.',
  );
  c.prepare('n2 is elected', () => {
    net.elect('n2');
    net.tick();
  });
  c.tell(
    '(a) n1 wins term 2, but its entry 2/2 reaches only n2. Two nodes out of five',
    'are not a majority, so the entry is not committed.',
  );
  c.act('n1 starts an election; its entries for n3, n4 and n5 are lost', () => {
    net.drop = ({ kind, to }) => kind === 'append-entries' && to !== 'n2';
    net.elect('n1');
  });
  c.tell(
    '(b) n1 crashes. n5 wins term 3 and appends a different entry at index 2. n2',
    'denies its vote because its log is more up to date, but n3, n4 and n5 form a',
    'majority.',
  );
  c.act('n1 crashes, n5 starts an election; all its entries are lost', () => {
    net.node('n1').crash();
    net.drop = ({ kind }) => kind === 'append-entries';
    net.elect('n5');
  });
  c.tell(
    '(c) n5 crashes. n1 wins term 4 and replicates 2/2 to n3. A majority now stores',
    'that entry, but n1 does not commit it, because it is from an earlier term. The',
    'next step shows why.',
    'Unlike in the paper, n2 also receives 3/4, and its response tells n1 that it',
    "has 2/2. n1's commit index is back at 0 because it is not kept across",
    'restarts.',
  );
  c.act(
    'n5 crashes, n1 restarts and starts two elections; n4 is isolated, n3 gets only 2/2',
    () => {
      net.node('n5').crash();
      net.drop = ({ to }) => to === 'n4' || (to === 'n3' && net.node(to).log.length > 1);
      restartAndCampaignTwice(c, 'n1');
    },
  );
  c.logs();
}

scenario('figure-8', figure8, (c) => {
  c.title('Figure 8: a majority is not always enough to commit');
  playFigure8UpToC(c);
  c.tell(
    '(d) n1 crashes. n5 wins term 5 because its last entry has a higher term than',
    'those of n3 and n4. Its entry 2/3 then overwrites 2/2 on every node. If n1 had',
    'committed 2/2, a committed entry would now be lost.',
    'Unlike in the paper, n2 denies its vote, and n5 goes on to commit 3/5.',
  );
  c.act('n1 crashes, n5 restarts and starts two elections; then n1 restarts', () => {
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
    '(e) This is the alternative to (d). n1 replicates 3/4, an entry from its own',
    'term, to a majority. That commits 3/4 and, with it, 2/2.',
  );
  other.prepare('steps (a) to (c) happen again', () => playFigure8UpToC(other));
  other.act('n1 can reach n3 again', () => {
    net.drop = ({ to }) => to === 'n4';
    net.tick(4);
  });
  other.tell(
    'Now n5 cannot win, even if n1 crashes. It would need the vote of n2 or n3,',
    'whose last entries have a higher term than its own. Every future leader',
    'therefore has 2/2.',
  );
  other.act('n1 crashes, n5 restarts and starts two elections', () => {
    net.node('n1').crash();
    net.heal();
    restartAndCampaignTwice(other, 'n5');
  });
  other.logs();
  c.lines.push(...other.lines);
});

scenario('leadership-transfer', {}, (c) => {
  c.title('The leader hands over to a chosen follower');
  const { net } = c;
  c.prepare('n1 is elected', () => net.tick(11));
  c.tell(
    'n3 misses an entry. To transfer leadership, n1 first sends n3 that entry, and',
    'then tells it to start an election immediately (TimeoutNow).',
  );
  c.actQuietly('n3 is isolated, a is proposed, three ticks pass', () => {
    net.isolate('n3');
    net.propose('n1', 'a');
    net.tick(3);
  });
  net.heal();
  c.act('n1 is asked to transfer leadership to n3', () =>
    net.at('n1', (node) => node.transfer('n3')),
  );
});

scenario('read-index-under-isolation', {}, (c) => {
  c.title('ReadIndex prevents stale reads in a partition');
  const { net } = c;
  c.prepare('n1 is elected', () => net.tick(11));
  c.tell(
    'Before serving a read, the leader confirms with a round of heartbeats that it',
    'is still the leader (ReadIndex, dissertation 6.4). A follower asks the leader',
    'for the index at which it can read.',
  );
  c.act('a client reads from n1', () => net.at('n1', (node) => node.read()));
  c.act('a client reads from n2', () => net.at('n2', (node) => node.read()));
  c.tell(
    'n1 is isolated, so it cannot confirm its leadership. It never serves the read,',
    'and aborts it when it steps down.',
  );
  c.act('n1 is isolated, and a client reads from it', () => {
    net.isolate('n1');
    net.at('n1', (node) => node.read());
  });
  c.actQuietly('fifteen ticks pass, n2 is elected', () => net.tick(15));
  c.act('b is proposed at n2', () => net.propose('n2', 'b'));
  c.act('a client reads from n2', () => net.at('n2', (node) => node.read()));
});

scenario('deposed-leader-rejoins', {}, (c) => {
  c.title('An old leader loses its uncommitted entries');
  const { net } = c;
  c.prepare('n1 is elected', () => net.tick(11));
  c.tell(
    'n1 is isolated and accepts three commands that it cannot replicate. Meanwhile',
    'the others elect n2 and commit a different command.',
  );
  c.actQuietly('n1 is isolated, x, y and z are proposed at n1; n2 is elected and commits a', () => {
    net.isolate('n1');
    for (const text of ['x', 'y', 'z']) net.propose('n1', text);
    net.tick(15);
    net.propose('n2', 'a');
    net.tick();
  });
  c.tell("n1 rejoins as a follower, and n2's entries overwrite its uncommitted ones.");
  net.heal();
  c.act('three ticks pass', () => net.tick(3));
});

scenario(
  'window-full',
  { inflightEntriesMax: 3, checkQuorum: false, preVote: false, size: 2 },
  (c) => {
    c.title('Flow control limits the entries in flight');
    const { net } = c;
    c.prepare('n1 is elected', () => net.at('n1', (node) => node.campaign()));
    c.tell(
      'At most three entries can be in flight here. The AppendEntries for the first',
      'three commands are lost, so n1 does not send the fourth.',
    );
    c.act('a, b, c and d are proposed; every AppendEntries is lost', () => {
      net.drop = ({ kind }) => kind === 'append-entries';
      for (const text of ['a', 'b', 'c', 'd']) net.propose('n1', text);
    });
    c.tell(
      'With each heartbeat, n1 sends one empty AppendEntries. n2 rejects it, which',
      'tells n1 which entries to send again.',
    );
    net.heal();
    c.act('two ticks pass', () => net.tick(2));
  },
);
