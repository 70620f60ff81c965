/**
 * Tests `SteadyLoad`, which writes continuously in the background of a benchmark, so that the
 * benchmark can measure interruptions and verify afterwards that no write was lost. A ghost is a
 * write that was rejected but stored anyway.
 */
import test from 'ava';
import type { Store, Value } from '../../../src/api/store.ts';
import { RaftError } from '../../../src/base/errors.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { SteadyLoad } from '../../../src/lab/load/steady-load.ts';
import { type Verification, verifyLoad } from '../../../src/lab/load/write-record.ts';

type Fault = 'none' | 'lost' | 'rejected' | 'ghost' | 'unknown' | 'unknown but done';

/** A fake store that applies `faults` to its first writes, and stores all later ones. */
function storeWith(faults: readonly Fault[]): Store {
  const values = new Map<string, Value>();
  let writes = 0;
  const set = (key: string, value: Value): Promise<{ index: number }> => {
    const fault = faults[writes] ?? 'none';
    writes += 1;
    if (fault === 'none' || fault === 'ghost' || fault === 'unknown but done') {
      values.set(key, Uint8Array.from(value as Uint8Array));
    }
    if (fault === 'none' || fault === 'lost') return Promise.resolve({ index: writes });
    const outcome = fault.startsWith('unknown') ? 'unknown' : 'rejected';
    return Promise.reject(new RaftError('RAFT_TIMEOUT', fault, { details: { outcome } }));
  };
  const getMany = (keys: Iterable<string>): Promise<(Value | undefined)[]> =>
    Promise.resolve(Array.from(keys, (key) => values.get(key)));
  return { set, getMany } as unknown as Store;
}

const { signal } = new AbortController();

/** Writes until a write after the last fault is acknowledged, and then verifies all writes. */
async function verified(faults: readonly Fault[]): Promise<Verification> {
  const store = storeWith(faults);
  using load = new SteadyLoad({ store, rate: 20_000, signal });
  while (load.acknowledged < faults.length + 1) await load.nextAcknowledged();
  const { writeRecord } = await load.end();
  return verifyLoad(store, [writeRecord]);
}

test('verification of a correct store reports no lost writes', async (t) => {
  const { acknowledged, ...rest } = await verified([]);

  t.true(acknowledged > 0);
  const none = { lost: 0, rejected: 0, ghosts: 0, unknown: 0, unknownDone: 0, samples: [] };
  t.deepEqual(rest, none);
});

test('verification counts a missing acknowledged write as lost, and a stored rejected write as a ghost', async (t) => {
  const faults: Fault[] = ['lost', 'rejected', 'ghost', 'ghost', 'unknown', 'unknown but done'];

  const { acknowledged, ...rest } = await verified(faults);

  t.true(acknowledged > faults.length);
  const samples = ['key0', 'key2', 'key3'];
  t.deepEqual(rest, { lost: 1, rejected: 3, ghosts: 2, unknown: 2, unknownDone: 1, samples });
});

/** A fake store whose writes stay pending until the test resolves them. */
function hesitant(): { store: Store; responses: ((result: { index: number }) => void)[] } {
  const responses: ((result: { index: number }) => void)[] = [];
  const set = (): Promise<{ index: number }> =>
    new Promise((resolve) => {
      responses.push(resolve);
    });
  return { store: { set } as unknown as Store, responses };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('nextAcknowledged() resolves only for a write that was sent after it was called', async (t) => {
  const { store, responses } = hesitant();
  using load = new SteadyLoad({ store, rate: 1_000, signal });
  while (responses.length === 0) await turn();
  let isResolved = false;

  const resumed = load.nextAcknowledged().then(() => {
    isResolved = true;
  });
  for (const respond of responses.splice(0)) respond({ index: 1 });
  await turn();
  t.false(isResolved);

  while (responses.length === 0) await turn();
  for (const respond of responses.splice(0)) respond({ index: 2 });
  await resumed;
  t.true(isResolved);
});

test('a pending wait for an acknowledgement rejects when the load is aborted', async (t) => {
  const leaving = new AbortController();
  using load = new SteadyLoad({ ...hesitant(), rate: 1_000, signal: leaving.signal });

  const resumed = load.nextAcknowledged();
  leaving.abort(new Error('enough'));

  await t.throwsAsync(resumed, { message: 'enough' });
});

test('takeLongestGapMs() returns the longest gap between acknowledged writes, and then resets it', async (t) => {
  const { store, responses } = hesitant();
  using load = new SteadyLoad({ store, rate: 1_000, signal });
  const beganMs = systemClock.nowMs();
  while (responses.length === 0 || systemClock.nowMs() < beganMs + 20) await turn();

  for (const respond of responses.splice(0)) respond({ index: 1 });
  await turn();

  t.true(load.takeLongestGapMs() >= 20);
  t.is(load.takeLongestGapMs(), 0);
});

test('a write is counted in the benchmark stage in which its response arrived', async (t) => {
  const { store, responses } = hesitant();
  using load = new SteadyLoad({ store, outstanding: 2, signal });

  load.begin('first');
  responses[0]?.({ index: 1 });
  await turn();
  load.begin('second');
  for (const respond of responses.slice(1)) respond({ index: 2 });
  await turn();
  load.begin();
  for (const respond of responses) respond({ index: 3 });
  await turn();

  t.is(load.figures('first').writes, 1);
  t.is(load.figures('second').writes, 2);
  t.deepEqual(load.figures('third').latencyMicros.max, 0);
});
