/**
 * Tests the linearizability checker on handwritten histories of a single key. Most titles begin
 * with the expected verdict, where `illegal` means not linearizable. `cas` is compare-and-set.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import type { Verdict } from '../../../src/lab/check/search.ts';
import { Recorder } from './recorder.ts';

interface Case {
  readonly title: string;
  readonly verdict: Verdict;
  readonly write: (recorder: Recorder) => Recorder;
}

const legal: readonly (readonly [string, Case['write']])[] = [
  ['a key is absent before it is first written', (r) => r.get([0, 1], null).mismatch([2, 3], 1, 2)],
  ['a read returns the value that was written', (r) => r.set([0, 1], 'a').get([2, 3], 'a')],
  [
    'a read during a write returns the old value',
    (r) => r.set([0, 1], 1).set([2, 9], 2).get([3, 4], 1),
  ],
  [
    'a read during a write returns the new value',
    (r) => r.set([0, 1], 1).set([2, 9], 2).get([3, 4], 2),
  ],
  [
    'a read that starts exactly when a write ends misses it',
    (r) => r.set([0, 5], 1).get([5, 6], null),
  ],
  ['a read that ends exactly when a write starts sees it', (r) => r.get([0, 5], 1).set([5, 6], 1)],
  ['a write that never completes is seen later', (r) => r.set([0, undefined], 1).get([8, 9], 1)],
  ['a write that never completes is never seen', (r) => r.set([0, undefined], 1).get([8, 9], null)],
  [
    'a write that never completes is missed by one read and seen by the next',
    (r) => r.set([0, undefined], 1).get([3, 4], null).get([8, 9], 1),
  ],
  [
    'a write that timed out is seen later',
    (r) => r.set([0, 2], 1).ending('info', 'timeout').get([8, 9], 1),
  ],
  [
    'a cas depends on a set, and both have unknown outcomes',
    (r) => r.cas([0, undefined], 1, 2).set([1, undefined], 1).get([8, 9], 2),
  ],
  [
    'a value is reached first by two pending cas calls, and later by a pending set',
    (r) => {
      r.set([0, 1], 1).cas([0, undefined], 1, 2).cas([0, undefined], 2, 3).set([0, undefined], 3);
      return r.get([2, 3], 1).get([4, 5], 3).set([6, 7], 5).get([8, 9], 5).get([10, 11], 3);
    },
  ],
  [
    'a write is seen only by a cas with an unknown outcome',
    (r) => r.set([0, 100], 5).set([0, 100], 7).cas([1, undefined], 5, 6).get([50, 60], 6),
  ],
  ['a cas creates an absent key', (r) => r.cas([0, 1], null, 1).get([2, 3], 1)],
  ['a cas deletes a key', (r) => r.set([0, 1], 1).cas([2, 3], 1, null).cas([4, 5], null, 2)],
  [
    'a failed write has no effect',
    (r) => r.set([0, 1], 1).ending('fail', 'refused').get([2, 3], null),
  ],
  [
    'a cas that fails from overload implies nothing about the value',
    (r) => r.set([0, 1], 1).cas([2, 3], 1, 2).ending('fail', 'overloaded').get([4, 5], 1),
  ],
  [
    'the result of a read with an unknown outcome is ignored',
    (r) => r.get([0, 1], 7).ending('info', 'timeout').get([2, 3], null),
  ],
  [
    'the result of a failed read is ignored',
    (r) => r.get([0, 1], 7).ending('fail', 'timeout').get([2, 3], null),
  ],
  [
    'deletes report whether the key existed',
    (r) => r.delete([0, 1], false).set([2, 3], 1).delete([4, 5], true).get([6, 7], null),
  ],
  [
    'a delete does not report whether the key existed',
    (r) => r.set([0, 1], 1).delete([2, 3]).get([4, 5], null),
  ],
  ['two writes store the same value', (r) => r.set([0, 1], 1).set([2, 3], 1).get([4, 5], 1)],
  [
    'objects are equal whatever the order of their fields',
    (r) => r.set([0, 1], { a: 1, b: [2] }).cas([2, 3], { b: [2], a: 1 }, 3),
  ],
  ['numbers are equal by value', (r) => r.set([0, 1], 1.0).get([2, 3], 1).set([4, 5], 0)],
  ['a read returns -0 after a write of 0', (r) => r.set([0, 1], 0).get([2, 3], -0)],
];

const illegal: readonly (readonly [string, Case['write']])[] = [
  ['a read returns a value that was never written', (r) => r.get([0, 1], 1)],
  ['a stale read', (r) => r.set([0, 1], 1).set([2, 3], 2).get([4, 5], 1)],
  ['a read returns a value before its write has started', (r) => r.get([0, 1], 1).set([2, 3], 1)],
  ['a lost update', (r) => r.set([0, 1], 1).get([2, 3], null)],
  [
    'a read misses a write that an earlier read has seen',
    (r) => r.set([0, 9], 1).get([1, 2], 1).get([3, 4], null),
  ],
  [
    'two cas calls both replace the same value',
    (r) => r.set([0, 1], 0).cas([2, 9], 0, 1).cas([2, 9], 0, 2),
  ],
  ['a cas succeeds although the value differs', (r) => r.set([0, 1], 0).cas([2, 3], 1, 2)],
  [
    'a key is read after a cas has deleted it',
    (r) => r.set([0, 1], 1).cas([2, 3], 1, null).get([4, 5], 1),
  ],
  ['a cas fails although the value matches', (r) => r.set([0, 1], 1).mismatch([2, 3], 1, 2)],
  [
    'a cas that expects an absent key fails although the key is absent',
    (r) => r.mismatch([0, 1], null, 2),
  ],
  [
    'a write that was applied twice',
    (r) => r.set([0, undefined], 1).get([1, 2], 1).set([3, 4], 2).get([5, 6], 2).get([7, 8], 1),
  ],
  ['a failed write that is seen', (r) => r.set([0, 1], 1).ending('fail', 'no').get([2, 3], 1)],
  ['a delete reports an existing key as absent', (r) => r.set([0, 1], 1).delete([2, 3], false)],
  ['a delete reports an absent key as deleted', (r) => r.delete([0, 1], true)],
  ['a read returns a deleted value', (r) => r.set([0, 1], 1).delete([2, 3], true).get([4, 5], 1)],
  ['a read returns "1" after a write of 1', (r) => r.set([0, 1], 1).get([2, 3], '1')],
  ['a read of an absent key returns false', (r) => r.get([0, 1], false)],
  [
    'a read returns a different integer that rounds to the same double',
    (r) => r.set([0, 1], 9007199254740993n).get([2, 3], 9007199254740992n),
  ],
  [
    'a stale read among writes that nobody read',
    (r) => r.set([0, 1], 1).set([2, 3], 2).set([2, 3], 3).get([4, 5], 1),
  ],
];

const cases: readonly Case[] = [
  ...legal.map(([title, write]): Case => ({ title, verdict: 'linearizable', write })),
  ...illegal.map(([title, write]): Case => ({ title, verdict: 'illegal', write })),
];

for (const { title, verdict, write } of cases) {
  test(`${verdict}: ${title}`, async (t) => {
    const result = await write(new Recorder()).check();

    t.is(result.verdict, verdict);
    if (verdict === 'illegal') t.is(result.keys[0]?.stuck.length, 1);
  });
}

test('the result names the first operation that cannot be linearized, and the order of those before it', async (t) => {
  const recorder = new Recorder().set([0, 1], 1).set([2, 3], 2).get([4, 5], 1);
  for (let at = 0; at < 20; at++) recorder.get([10 + 2 * at, 11 + 2 * at], 2);

  const { keys } = await recorder.check();

  t.is(keys[0]?.stuck[0]?.line, 5);
  t.deepEqual(
    keys[0]?.linearization.map(({ line }) => line),
    [1, 3],
  );
});

test('each key gets its own verdict, and one illegal key makes the whole history illegal', async (t) => {
  const good = new Recorder('good').set([0, 1], 1);
  const bad = new Recorder('bad').get([0, 1], 1);
  good.events.push(...bad.events.map((event) => ({ ...event, process: 10 })));

  const { verdict, keys } = await good.check();

  t.is(verdict, 'illegal');
  t.deepEqual(
    keys.map((key) => [key.key, key.verdict]),
    [
      ['good', 'linearizable'],
      ['bad', 'illegal'],
    ],
  );
});

/** Enough concurrent operations that a search of all their subsets would run out of memory. */
const many = 50;
const repeat = (write: (at: number) => void): void => {
  for (let at = 0; at < many; at++) write(at);
};

const wide: readonly Case[] = [
  {
    title: 'writes, then a read of one of the values',
    verdict: 'linearizable',
    write: (r) => {
      repeat((at) => r.set([0, 100], at));
      return r.get([101, 102], 0);
    },
  },
  {
    title: 'writes, then reads of two different values',
    verdict: 'illegal',
    write: (r) => {
      repeat((at) => r.set([0, 100], at).get([0, 100], at));
      return r.get([101, 102], 0).get([103, 104], 1);
    },
  },
  {
    title: 'writes, then reads of two different values and a failed cas',
    verdict: 'illegal',
    write: (r) => {
      repeat((at) => r.set([0, 100], at).get([0, 100], at));
      return r.get([101, 102], 0).get([103, 104], 1).mismatch([200, 201], 0, 3);
    },
  },
  {
    title: 'writes with unknown outcomes take effect one after another',
    verdict: 'linearizable',
    write: (r) => {
      repeat((at) => r.set([0, undefined], at));
      repeat((at) => r.get([200 + 2 * at, 201 + 2 * at], at));
      return r;
    },
  },
  {
    title: 'a write with an unknown outcome takes effect twice',
    verdict: 'illegal',
    write: (r) => {
      repeat((at) => r.set([0, undefined], at));
      repeat((at) => r.get([200 + 2 * at, 201 + 2 * at], at));
      return r.get([500, 501], 3);
    },
  },
  {
    title: 'pending writes and failed cas calls, then a read of an unwritten value',
    verdict: 'illegal',
    write: (r) => {
      repeat((at) => r.set([0, undefined], at).mismatch([0, 50], -1, at));
      return r.get([200, 201], -2);
    },
  },
  {
    title: 'a chain of cas calls, then a read of an intermediate value',
    verdict: 'illegal',
    write: (r) => {
      repeat((at) => r.cas([0, 100], at === 0 ? null : at, at + 1));
      return r.get([101, 102], many - 1);
    },
  },
  {
    title: 'more successful deletes than writes',
    verdict: 'illegal',
    write: (r) => {
      repeat((at) => r.set([0, 100], at).delete([0, 100], true));
      return r.delete([0, 100], true);
    },
  },
];

for (const { title, verdict, write } of wide) {
  test(`${many} concurrent operations, ${verdict}: ${title}`, async (t) => {
    t.is((await write(new Recorder()).check()).verdict, verdict);
  });
}

for (const [title, isWalk] of [
  ['linearizable: cas calls among five values', true],
  ['illegal: cas calls that replace a value more often than it is written', false],
] as const) {
  test(`${many} concurrent operations, ${title}, mixed with sets`, async (t) => {
    for (let seed = 0; seed < 10; seed++) {
      const prng = new Prng(seed);
      const recorder = new Recorder().set([0, 1], 0);
      let value = 0;
      for (let at = 0; at < many; at++) {
        const next = prng.int(0, 4);
        if (prng.chance(0.3)) recorder.set([2, 100], next);
        else recorder.cas([2, 100], value, next);
        value = next;
      }
      if (!isWalk) repeat(() => recorder.cas([2, 100], 4, 0));
      const { verdict } = await recorder.check();

      t.is(verdict, isWalk ? 'linearizable' : 'illegal', `seed ${seed}`);
    }
  });
}

test('a search that exceeds its time limit stops with the verdict unknown', async (t) => {
  const prng = new Prng(1);
  const recorder = new Recorder().set([0, 1], 0);
  let value = 0;
  for (let at = 0; at < many; at++) {
    const next = (value + prng.int(1, 4)) % 5;
    recorder.cas([2, 100], value, next);
    value = next;
  }
  // As many cas calls enter each value as leave it, but the values 10 and 11 are unreachable.
  recorder.cas([2, 100], 10, 11).cas([2, 100], 11, 10);

  const { verdict, keys } = await recorder.check(50);

  t.is(verdict, 'unknown');
  t.is(keys[0]?.exhausted, 'time');
});
