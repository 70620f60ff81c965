/**
 * Tests the quorum arithmetic for commits and elections, mostly by comparing it with naive
 * counting. `quorumValue()` takes one number per node, such as its last stored index. In a joint
 * configuration, which occurs during a membership change, a quorum needs a majority of both the old
 * and the new voters. Learners do not vote. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { createConfiguration } from '../../src/raft/configuration.ts';
import {
  hasQuorum,
  hasQuorumOfBits,
  majorityOf,
  minorityOf,
  quorumValue,
  voteResult,
} from '../../src/raft/quorum.ts';

const ids = Array.from({ length: 12 }, (_, i) => `n${i + 1}`);

/** 1 to 9 voters of twelve nodes; the rest may be learners. */
const voters = fc.shuffledSubarray(ids, { minLength: 1, maxLength: 9 });
const reached = fc
  .array(fc.integer({ min: 0, max: 8 }), { minLength: ids.length, maxLength: ids.length })
  .map((values) => new Map(ids.map((id, i) => [id, values[i] ?? 0])));

/** Finds the highest value that more than half of the nodes have reached, by brute force. */
function naive(nodes: readonly string[], values: ReadonlyMap<string, number>): number {
  for (let value = 8; value > 0; value -= 1) {
    const count = nodes.filter((id) => (values.get(id) ?? 0) >= value).length;
    if (count > nodes.length / 2) return value;
  }
  return 0;
}

test('pitfall 16: quorumValue() is the highest value that a majority of 1 to 9 voters has reached (etcd quorum/quick_test.go)', async (t) => {
  await fc.assert(
    fc.property(voters, reached, (members, values) => {
      const configuration = createConfiguration({ voters: members });
      const of = (id: string): number => values.get(id) ?? 0;
      return quorumValue(configuration, of) === naive(members, values);
    }),
    { numRuns: 500 },
  );
  t.pass();
});

test("in a joint configuration, quorumValue() is the lower of the two majorities' values (etcd joint_commit.txt)", async (t) => {
  await fc.assert(
    fc.property(voters, voters, reached, (incoming, outgoing, values) => {
      const configuration = createConfiguration({ voters: incoming, outgoing });
      const of = (id: string): number => values.get(id) ?? 0;
      const expected = Math.min(naive(incoming, values), naive(outgoing, values));
      return quorumValue(configuration, of) === expected;
    }),
    { numRuns: 500 },
  );
  t.pass();
});

test('learners never affect quorumValue()', async (t) => {
  await fc.assert(
    fc.property(voters, reached, (members, values) => {
      const learners = ids.filter((id) => !members.includes(id));
      const withLearners = createConfiguration({ voters: members, learners });
      const without = createConfiguration({ voters: members });
      const of = (id: string): number => values.get(id) ?? 0;
      return quorumValue(withLearners, of) === quorumValue(without, of);
    }),
  );
  t.pass();
});

test('voteResult() is won with a majority of votes, lost once that is impossible, and otherwise pending', async (t) => {
  const response = fc.constantFrom(true, false, undefined);
  const responses = fc.array(response, { minLength: ids.length, maxLength: ids.length });
  const outgoings = fc.option(voters, { nil: undefined });
  await fc.assert(
    fc.property(voters, outgoings, responses, (incoming, outgoing, given) => {
      const votes = new Map<string, boolean>();
      for (const [i, id] of ids.entries()) {
        const vote = given[i];
        if (vote !== undefined) votes.set(id, vote);
      }
      const options = outgoing === undefined ? {} : { outgoing };
      const configuration = createConfiguration({ voters: incoming, ...options });

      const lists = outgoing === undefined ? [incoming] : [incoming, outgoing];
      const count = (list: readonly string[], vote: boolean | undefined): number =>
        list.filter((id) => votes.get(id) === vote).length;
      const isWon = lists.every((list) => count(list, true) > list.length / 2);
      const isOpen = lists.every(
        (list) => count(list, true) + count(list, undefined) > list.length / 2,
      );
      const expected = isWon ? 'won' : isOpen ? 'pending' : 'lost';
      return voteResult(configuration, votes) === expected;
    }),
    { numRuns: 500 },
  );
  t.pass();
});

for (const [size, majority] of [1, 2, 2, 3, 3, 4, 4, 5, 5].entries()) {
  test(`pitfall 16: ${majority} of ${size + 1} voters are a quorum, but one fewer is not`, (t) => {
    const members = ids.slice(0, size + 1);
    const configuration = createConfiguration({ voters: members });
    const some = (count: number) => (id: string) => members.indexOf(id) < count;

    t.true(hasQuorum(configuration, some(majority)));
    t.false(hasQuorum(configuration, some(majority - 1)));
  });
}

test('two quorums of one configuration always share a voter', async (t) => {
  const subset = fc.uniqueArray(fc.constantFrom(...ids));
  await fc.assert(
    fc.property(voters, subset, subset, (members, some, others) => {
      const configuration = createConfiguration({ voters: members });
      fc.pre(hasQuorum(configuration, (id) => some.includes(id)));
      fc.pre(hasQuorum(configuration, (id) => others.includes(id)));
      return members.some((id) => some.includes(id) && others.includes(id));
    }),
  );
  t.pass();
});

test('hasQuorumOfBits(), which takes bit masks, agrees with hasQuorum(), including in joint configurations', async (t) => {
  const bitsOf = (some: readonly string[]): number =>
    some.reduce((bits, id) => bits | (1 << ids.indexOf(id)), 0);
  const outgoing = fc.oneof(fc.constant<string[]>([]), voters);

  await fc.assert(
    fc.property(voters, outgoing, fc.subarray(ids), (incoming, leaving, present) => {
      const configuration = createConfiguration({ voters: incoming, outgoing: leaving });
      const expected = hasQuorum(configuration, (id) => present.includes(id));
      t.is(hasQuorumOfBits(bitsOf(incoming), bitsOf(leaving), bitsOf(present)), expected);
    }),
  );
  t.false(hasQuorumOfBits(0, 0, -1), 'no voters are no quorum');
});

test('majorityOf() is more than half of the nodes, and minorityOf() is the number that can fail', (t) => {
  t.deepEqual([1, 2, 3, 4, 5].map(majorityOf), [1, 2, 2, 3, 3]);
  t.deepEqual([0, 1, 2, 3, 4, 5].map(minorityOf), [0, 0, 0, 1, 1, 2]);
});
