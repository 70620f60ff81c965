/**
 * Tests the reference models against which the randomized tests in this folder check their results.
 * Each test records a correct run, falsifies the result of one call, and expects the model to
 * reject it. A model that accepted too much would find no bugs.
 */
import test from 'ava';
import { runEmbedded } from './embedded.ts';
import { programs } from './programs.ts';

const succeeds = ({ result, isRepeat }, { options }) =>
  result?.succeeded && !isRepeat && !options?.once;
const changed = (field: string, change) => (outcome) =>
  outcome.result?.[field] !== undefined && {
    result: { ...outcome.result, [field]: change(outcome.result[field]) },
  };
const rejected = { kind: 'rejected', code: 'RAFT_TIMEOUT', result: undefined };

/** Each falsifies an outcome of one method, or returns a falsy value if it doesn't apply. */
const lies = {
  store: {
    'an acknowledged write is rejected': [
      'set',
      (outcome, call) => succeeds(outcome, call) && rejected,
    ],
    'a write has a later revision': [
      'set',
      (outcome, call) => succeeds(outcome, call) && changed('revision', (n) => n + 1)(outcome),
    ],
    'a condition has the other result': ['cas', changed('succeeded', (is) => !is)],
    'a failed condition shows another version': [
      'set',
      changed('entry', (one) => ({ ...one, version: 99 })),
    ],
    'a delete counts wrongly': ['delete', changed('deleted', (count) => count + 10)],
    'a move leaves out a key': [
      'atomic',
      (one) => one.result.moved?.length && changed('moved', (all) => all.slice(1))(one),
    ],
    'an increment has another sum': ['increment', ({ result }) => ({ result: result + 0.25 })],
    'a transaction reads another value': [
      'transaction',
      ({ result }) => ({ result: result.with(-1, -7) }),
    ],
    'a range lacks a key': [
      'entries',
      ({ result }, { options }) => !options && result.length > 2 && { result: result.slice(0, 1) },
    ],
    'a token falls': ['lock', ({ result }, _, earlier) => earlier > 6 && { result: -result }],
  },
  queue: {
    'an acknowledged job is rejected': [
      'queue.add',
      ({ result }, { options }) => result.added && options.tx && rejected,
    ],
    'a new job counts as a duplicate': [
      'queue.add',
      (one, { options }) => !options.id && changed('added', () => false)(one),
    ],
    'a job has more attempts': ['queue.job', changed('attempts', () => 9)],
    'a job has another priority': ['queue.job', changed('priority', () => 7)],
    'a job is due too early': ['queue.job', changed('dueAt', () => 0)],
    'a job has other progress': ['queue.job', changed('progress', () => 'of nobody')],
    'a job has another result': ['queue.result', changed('value', () => 'of nobody')],
    'a queue has other limits': ['queue.limits', () => ({ result: { activeMax: 99 } })],
    'a schedule has another zone': [
      'queue.schedules',
      ({ result }) => result.length > 0 && { result: [{ ...result[0], timeZone: 'Asia/Tokyo' }] },
    ],
  },
  cache: {
    'a key has the value of nobody': ['cache.get', changed('value', () => 'of nobody')],
    'getOrLoad fails because of the store': ['cache.getOrLoad', () => rejected],
    'getOrLoad takes an hour': ['cache.getOrLoad', changed('ticks', () => 36_000)],
    'a handle keeps to a higher bound': ['cache.stats', changed('bytesMax', () => 2 ** 40)],
  },
};

for (const [feature, own] of Object.entries(lies)) {
  test.serial(`the model of a ${feature} rejects each kind of wrong result`, async (t) => {
    const left = new Map(Object.entries(own));
    for (let seed = 1; left.size > 0 && seed < 200; seed += 2) {
      let program: ReturnType<(typeof programs)[string]>;
      const keep = (run) => {
        program = programs[feature](run);
        return program;
      };
      const { calls } = await runEmbedded({ seed, rounds: 20, program: keep });
      for (const [lie, [method, falsify]] of left) {
        const good = calls.filter(
          ({ call, outcome }) => call.method === method && outcome?.kind === 'ok',
        );
        const made = good.find(({ call, outcome }, at) => falsify(outcome, call, at));
        if (!made) continue;
        const { outcome } = made;

        made.outcome = { ...outcome, ...falsify(outcome, made.call, Infinity) };

        await t.throwsAsync(program.verify(), { message: /cannot explain|was rejected/ }, lie);
        made.outcome = outcome;
        left.delete(lie);
      }
    }
    t.deepEqual([...left.keys()], []);
  });
}
