import test from 'ava';
import { failoverCandidate } from '../../src/replica/failover.js';

test('the node with the newest last entry takes over, and of two such nodes the longer log (§5.4.1)', (t) => {
  const short = { id: 'n1', lastLogTerm: 3, lastLogIndex: 7 };
  const long = { id: 'n2', lastLogTerm: 3, lastLogIndex: 8 };
  const old = { id: 'n3', lastLogTerm: 2, lastLogIndex: 99 };

  t.is(failoverCandidate([short, old, long]), 'n2');
  t.is(failoverCandidate([old, short]), 'n1');
  t.is(failoverCandidate([]), undefined);
});
