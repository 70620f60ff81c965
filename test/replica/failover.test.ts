/** Tests which node is chosen to start an election when the leader's thread has exited. */
import test from 'ava';
import { failoverCandidate } from '../../src/replica/failover.ts';

test('failoverCandidate() picks the node with the highest last log term, and then the longest log (§5.4.1)', (t) => {
  const short = { id: 'n1', lastLogTerm: 3, lastLogIndex: 7 };
  const long = { id: 'n2', lastLogTerm: 3, lastLogIndex: 8 };
  const old = { id: 'n3', lastLogTerm: 2, lastLogIndex: 99 };

  t.is(failoverCandidate([short, old, long]), 'n2');
  t.is(failoverCandidate([old, short]), 'n1');
  t.is(failoverCandidate([]), undefined);
});
