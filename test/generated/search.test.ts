/**
 * Tests the search in `search.ts`, which looks for a linearization: an order of concurrent
 * operations that explains their results. The cases are small histories of a register, which is a
 * single value that can be read and written, and that may expire after 100 ms.
 */
import test from 'ava';
import { deadEndOf, type Model } from './search.ts';

/** A register that may forget its value from 100 ms on. */
const register: Model<number> = {
  initial: 0,
  step: (state, { sets, gets }) => (sets !== undefined ? [sets] : gets === state ? [state] : []),
  meanwhile: (_state, { untilMs }) => (untilMs >= 100 ? [0] : []),
};
const set = (sets, beginMs, endMs, ...after) => ({ sets, beginMs, endMs, after });
const get = (gets, beginMs, endMs) => ({ gets, beginMs, endMs, isRead: true });
const first = set(1, 0, 9);

const cases = {
  'overlapping writes can take effect in either order': [
    true,
    set(1, 0, 9),
    set(2, 1, 8),
    get(1, 10, 11),
  ],
  'a completed write precedes a later write': [false, set(1, 0, 1), set(2, 2, 8), get(1, 10, 11)],
  'an explicit order applies even to overlapping writes': [
    false,
    first,
    set(2, 1, 8, first),
    get(1, 10, 11),
  ],
  'a read cannot see an older value than an earlier read': [
    false,
    set(1, 0, 9),
    get(1, 1, 2),
    get(0, 3, 4),
  ],
  'an unfinished write may never take effect': [true, set(1, 0, Infinity), get(0, 10, 11)],
  'an unfinished write may take effect late': [
    true,
    set(1, 0, Infinity),
    get(0, 10, 11),
    get(1, 20, 21),
  ],
  'an unfinished write takes effect at most once': [
    false,
    set(1, 0, Infinity),
    get(1, 1, 2),
    set(2, 3, 4),
    get(1, 5, 6),
  ],
  'a value can expire once its time is reached': [true, set(1, 0, 1), get(0, 99, 100)],
  'a value cannot expire early': [false, set(1, 0, 1), get(0, 98, 99), get(0, 100, 101)],
};

for (const [title, [hasOrder, ...operations]] of Object.entries(cases)) {
  test(`linearizability search: ${title}`, (t) => {
    t.is(deadEndOf(register, operations) === undefined, hasOrder);
  });
}
