/**
 * Measures the latency of the store's different calls (`get`, `set`, transactions, locks and so on)
 * for the `ratios` and `growth` benchmarks.
 *
 * Calls are made sequentially. The kinds of calls alternate in short time slices, so that changes
 * in machine speed affect them equally. The "keyed" kinds pass an idempotency key in the `once`
 * option.
 */
import type { Store } from '../../src/api/store.ts';
import { spreadOf } from '../../src/base/format/spread.ts';
import { Prng } from '../../src/base/prng.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import type { Client } from '../../src/client/client.ts';
import { value } from './keys.ts';

/** The unit that is timed: one call, or several that belong together. */
type Call = (store: Store, nextKey: () => string) => Promise<unknown>;

/**
 * The batch size: the number of keys in `setMany`, and of calls in `sets`, `keyedSets` and
 * `keyedSubmits`.
 */
const batchSize = 1_000;
const { signal } = new AbortController();

export type CallName =
  | ('get' | 'getWithTimeout' | 'getWithSignal' | 'getMany' | 'entries')
  | ('set' | 'transaction' | 'lock' | 'sets' | 'setMany')
  | ('keyedSet' | 'keyedSubmit' | 'keyedSets' | 'keyedSubmits');

/**
 * The custom state machine for the `submit` calls. Like a `set`, each command stores a value under
 * a key.
 */
export const mapMachine: URL = new URL(
  `data:text/javascript,${encodeURIComponent(`import { deserialize, serialize } from 'node:v8';
  export function createStateMachine() {
    let map = new Map();
    return {
      apply: ([key, value]) => map.set(key, value).size,
      query: (key) => map.get(key),
      snapshot: () => serialize(map),
      restore: (bytes) => void (map = deserialize(Buffer.from(bytes))),
    };
  }`)}`,
);

let lastOnce = 0;
/**
 * Returns options with a new idempotency key. The TTL is short enough that the records of the
 * longest run fit into the store.
 */
const nextOnce = () => ({ once: { key: `call/${++lastOnce}`, ttlMs: 20_000 } });
const keyedSet: Call = (store, key) => store.set(key(), value, nextOnce());
const keyedSubmit: Call = (store, key) => (store as Client).submit([key(), value], nextOnce());
const concurrently =
  (call: Call): Call =>
  (store, key) =>
    Promise.all(Array.from({ length: batchSize }, () => call(store, key)));

const calls: Readonly<Record<CallName, Call>> = {
  get: (store, key) => store.get(key()),
  getWithTimeout: (store, key) => store.get(key(), { timeoutMs: 60_000 }),
  getWithSignal: (store, key) => store.get(key(), { signal }),
  getMany: (store, key) => store.getMany([key(), key()]),
  set: (store, key) => store.set(key(), value),
  entries: async (store, key) => {
    for await (const _ of store.entries({ gte: key(), limit: 10 }));
  },
  transaction: (store, key) => {
    const name = key();
    return store.transaction(async (tx) => tx.set(name, (await tx.get(name)) ?? value));
  },
  lock: async (store) => await (await store.lock('lock')).release(),
  sets: (store, key) =>
    Promise.all(Array.from({ length: batchSize }, () => store.set(key(), value))),
  setMany: (store, key) => store.setMany(Array.from({ length: batchSize }, () => [key(), value])),
  keyedSet,
  keyedSubmit,
  keyedSets: concurrently(keyedSet),
  keyedSubmits: concurrently(keyedSubmit),
};

export interface CallsInput {
  readonly names: readonly CallName[];
  readonly keys: number;
  /** The total measured time for all kinds of calls. A warm-up of half that time comes first. */
  readonly seconds: number;
  readonly seed: number;
}

/** Short enough that a temporary slowdown of the machine affects all kinds of calls. */
const sliceMs = 20;
/** The maximum number of distinct keys used, which is enough to exceed the CPU caches. */
const drawnKeysMax = 2 ** 18;

/**
 * Returns the time in µs of each kind of call in `names`: the median, over its slices, of the mean
 * time per call.
 */
export async function timeCalls(
  store: Store,
  { names, keys, seconds, seed }: CallsInput,
): Promise<Record<CallName, number>> {
  const nextKey = keyCycler(keys, new Prng(seed));
  const timed = names.map((name) => ({ name, count: 1, micros: [] as number[] }));
  for (const phaseSeconds of [seconds / 2, seconds]) {
    for (const one of timed) one.micros = [];
    const endMs = systemClock.nowMs() + 1_000 * phaseSeconds;
    do {
      for (const one of timed) {
        const call = calls[one.name];
        // A slice runs a precomputed number of calls, because reading the clock after each would
        // cost a significant fraction of a read.
        const beganMs = systemClock.nowMs();
        for (let left = one.count; left > 0; left -= 1) await call(store, nextKey);
        const eachMs = (systemClock.nowMs() - beganMs) / one.count;
        one.micros.push(1_000 * eachMs);
        one.count = Math.min(8 * one.count, Math.ceil(sliceMs / eachMs));
      }
    } while (systemClock.nowMs() < endMs);
  }
  const medians = timed.map(({ name, micros }) => [name, spreadOf(micros).median]);
  return Object.fromEntries(medians);
}

/**
 * Returns a function that cycles through a shuffled sample of keys from the whole store. The key
 * strings are built in advance.
 */
function keyCycler(keys: number, prng: Prng): () => string {
  const count = Math.min(keys, drawnKeysMax);
  const spread = Array.from({ length: count }, (_, at) => Math.floor((at * keys) / count));
  const names = prng.shuffle(spread).map((key) => `key${key}`);
  let at = 0;
  return () => {
    at = (at + 1) % count;
    return names[at] as string;
  };
}
