/**
 * Tests `checkPlan()`, which rejects a membership change that would leave no majority and explains
 * why, and the choice of names for new nodes.
 */
import test from 'ava';
import { MemberList } from '../../../src/cluster/membership/member-list.ts';
import { checkPlan, emptyPlan } from '../../../src/cluster/membership/plan.ts';

/** The voters are n2, n3 and n6. */
function hostWith(states: Record<string, string>, cut: readonly string[] = []) {
  const nodes = Object.keys(states);
  const list = new MemberList({ nodes, isClient: () => false });
  const configuration = { voters: ['n2', 'n3', 'n6'], learners: [] };
  list.recordConfiguration({ term: 1, index: 9, configuration });
  const status = () => ({
    nodes: nodes.map((id) => ({ id, state: states[id] })),
    isCut: (source: string) => cut.includes(source),
  });
  return { list, status, checkCapacity: () => {} };
}

const running = { n2: 'running', n3: 'running' };

for (const [why, host] of Object.entries({
  'n6 is a voter whose data was not found (remove or replace it)': hostWith(running),
  'n6 is paused': hostWith({ ...running, n6: 'paused', learner: 'down' }),
  'the network is partitioned': hostWith({ ...running, n6: 'running', learner: 'down' }, ['n6']),
})) {
  test(`a change without a majority is rejected because ${why}`, (t) => {
    t.throws(() => checkPlan({ ...emptyPlan, remove: ['n2'] }, host), {
      code: 'RAFT_NO_QUORUM',
      message: `The membership change was not applied. The resulting voters (n3, n6) would be unable to form a majority, because ${why}. Make enough of these nodes available, and try again.`,
    });
  });
}

test('a new node cannot take the name of a voter whose data was not found', (t) => {
  const { list } = hostWith(running);

  t.is(list.nextName(), 'n7');
  t.throws(() => list.checkName('n6'), { code: 'RAFT_INVALID_OPTION' });
});
