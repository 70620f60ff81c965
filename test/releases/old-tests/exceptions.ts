/**
 * Lists the changes and exceptions that the last release's tests need to pass against the current
 * package. Only changes that docs/compatibility.md allows justify an entry. Empty the three lists
 * after each release.
 */
import { wholeStoreEdits } from './whole-store-edits.js';

/** The replacements in each compiled file. A file is named below test/, without its extension. */
type Edits = Record<string, Record<string, string>>;

const name = "namespace: 'default'";

/** Passes the namespace `'default'` in each of these calls of an adapter, written without its `)`. */
function named(...calls: string[]): Record<string, string> {
  const withName = (call: string): string => {
    if (call.endsWith('}')) return call.replace('{', `{ ${name},`);
    return call.replace(/(?:, (\w+))?$/, (_, rest) => `, { ${name}${rest ? `, ...${rest}` : ''} }`);
  };
  return Object.fromEntries(calls.map((call) => [`${call})`, `${withName(call)})`]));
}

/** The changelog's upgrade steps, applied to the old tests so that these still run. */
export const upgradeSteps: Record<string, Edits> = {
  'a range includes records only if it starts inside their prefix': wholeStoreEdits,
  'data directories have format 9': {
    'releases/stored-files.both.test': { ', 8, file)': ', 9, file)' },
  },
  'a store on etcd that needs plain writes passes exactlyOnce: false': {
    'etcd/outcomes.test': {
      'await stage(t);\n    for (const [at, forgery]':
        'await stage(t, { exactlyOnce: false });\n    for (const [at, forgery]',
    },
    'features/adapters/late-writes.test': {
      "openStore('etcd://etcd')": "openStore('etcd://etcd', { exactlyOnce: false })",
    },
    'lab/test/etcd-limits.both.test': {
      "simulatedOutcomesOn('etcd://db', {})":
        "simulatedOutcomesOn('etcd://db', { exactlyOnce: false })",
      "[{ faults: ['etcd'] }, 128]": "[{ faults: ['etcd'], exactlyOnce: false }, 128]",
    },
  },
  "an adapter without a namespace passes 'default'": {
    'api/missing-values.test': named("balsaDriver({ dataDir: ':memory:', storeOptions: small }"),
    'cluster/limits/fixtures/huge-values': named(
      'KeyvStore(store',
      "BalsaLevel(store, { valueEncoding: 'buffer' }",
    ),
    'features/adapters/bounded.both.test': named(
      'KeyvStore(store, { bytesMax }',
      'KeyvStore(store, { bytesMax: 32_768 }',
    ),
    'features/adapters/callbacks.test': named(
      'KeyvStore(store',
      'KeyvStore(store, options',
      'KeyvStore(store, { bytesMax }',
      'balsaDriver({ store }',
      'RateLimitStore(store',
      'BalsaLevel(store',
    ),
    'features/adapters/calls': named(
      'KeyvStore(store, { timeoutMs }',
      'KeyvStore(store, { timeoutMs, bytesMax }',
    ),
    'features/adapters/express-rate-limit.both.test': named('RateLimitStore(store'),
    'features/adapters/fixtures/counter': named('RateLimitStore(store'),
    'features/adapters/keyv-versions': named('KeyvStore(store, adapterOptions'),
    'features/adapters/keyv.both.test': named('KeyvStore(store', 'KeyvStore(store, options'),
    'features/adapters/late-writes.test': named(
      'KeyvStore(store',
      "KeyvStore(await openStore('etcd://etcd', { exactlyOnce: false })",
      'balsaDriver({ store }',
      'BalsaLevel(store',
    ),
    'features/adapters/level.both.test': named('BalsaLevel(openStore({ size: 99 })'),
    'features/adapters/unstorage.test': named(
      "balsaDriver({ driver: 'balsa/unstorage', dataDir, storeOptions: options }",
    ),
    'package/application': named(
      'RateLimitStore(store',
      'KeyvStore(store',
      'BalsaLevel(store',
      'balsaDriver({ store }',
    ),
    'releases/format-7-values.test': named("BalsaLevel(store, { valueEncoding: 'buffer' }"),
    'releases/largest/calls': named('KeyvStore(store'),
  },
};

/** The titles of the tests that check the very behavior that has changed, by the reason. */
export const exceptions: Record<string, string[]> = {
  'a wrong result: a failed plain write on etcd could undo a later one': [
    'on etcd, a plain store.set() still takes a single Put request*',
  ],
  'a raised limit: a write of 128 keys fits beside the hidden key of exactlyOnce': [
    'with retry, the error for too many operations explains why the limit is 127*',
  ],
  'rewritten history: changed code replayed commands that had no receipt': [
    'a state machine that gains its first version warns when it replays*',
  ],
  'a guess from call sites: one adapter could omit its namespace, also after a reload': [
    'a second * without a namespace is rejected, and the first keeps working',
    'a second * is rejected when both are created in a loop that awaits',
    'a new * can be created for each request, and sees the earlier data',
    'if a startup loop creates and uses one *',
    'a * with an explicit namespace shares keys only with others in that namespace',
    'a reloaded * can create its *',
    'a module that Next.js reloads in a different chunk can create its driver again',
    'rate limiters with different windows need no namespace*',
    'disposing of a driver or closing a database frees the default namespace',
    'a second driver for the same dataDir is rejected*',
  ],
  "a new name: the old release's manual and source lack RAFT_CLOCK_SKEW": [
    'every error code has a heading in docs/errors.md*',
    'every declared error code is used somewhere in src/',
  ],
};

/**
 * Today's wording for the texts that `wording.ts` cannot recognize as messages, usually because an
 * old test searches for them itself. The keys are test files, without `.test`.
 */
export const searchedTexts: Edits = {};
