/**
 * Lists the changes and exceptions that the last release's tests need to pass against the current
 * package. Only changes that docs/compatibility.md allows justify an entry. Empty the three lists
 * after each release.
 */
import { elsewhere } from '../../support/elsewhere.js';

/** The replacements in each compiled file. A file is named below test/, without its extension. */
type Edits = Record<string, Record<string, string>>;

/** Turns each call into that of a concurrent caller, which the test only pretends to be. */
const concurrent = (...calls: string[]): Record<string, string> =>
  Object.fromEntries(calls.map((call) => [`await ${call}`, `await (${elsewhere})(() => ${call})`]));

/** The changelog's upgrade steps, applied to the old tests so that these still run. */
export const upgradeSteps: Record<string, Edits> = {
  "adapters that share the default namespace on purpose pass namespace: 'default'": {
    'features/adapters/bounded.both.test': {
      'balsaDriver({ store, bytesMax': "balsaDriver({ store, namespace: 'default', bytesMax",
    },
    'features/adapters/calls': {
      'RateLimitStore(store, {': "RateLimitStore(store, { namespace: 'default',",
      'balsaDriver({': "balsaDriver({ namespace: 'default',",
      'BalsaLevel(store, {': "BalsaLevel(store, { namespace: 'default',",
    },
    'features/adapters/express-rate-limit.both.test': {
      'hourMs, namespace) {': "hourMs, namespace = 'default') {",
    },
    'features/adapters/level.both.test': {
      'BalsaLevel(store)': "BalsaLevel(store, { namespace: 'default' })",
      'BalsaLevel(store, binary)': "BalsaLevel(store, { namespace: 'default', ...binary })",
      '{ splitBatches: true }': "{ namespace: 'default', splitBatches: true }",
    },
  },
  'an option that protects data is omitted instead of being undefined': {
    'api/suite/once': {
      '{ once }': '{ ...(once !== undefined && { once }) }',
      '{ once, ': '{ ...(once !== undefined && { once }), ',
    },
    'cluster/machines/submit.test': {
      "'a'].map((once) => cluster.submit(0, { once }))":
        "'a'].map((once) => cluster.submit(0, once && { once }))",
    },
    'cluster/machines/synchronous.test': { 'submit(1, { once })': 'submit(1, once && { once })' },
  },
  'the retry of a submit has the same command as the first call': {
    'cluster/machines/submit.test': {
      "submit(9, { once: 'a' })": "submit(0, { once: 'a' })",
      'restored.submit(0, { once })': 'restored.submit(chars, { once })',
      'submit(0, options)': "submit('no', options)",
      'of [4_096, 0]': 'of [4_096, 4_096]',
      "submit(0, { once: '3' })": "submit(500_000, { once: '3' })",
      "submit(0, { once: '7' })": "submit(4_000, { once: '7' })",
    },
  },
  "delete({}) becomes delete({ prefix: '' })": {
    'api/suite/ranges': {
      '{ deleted } = await store.delete(range)':
        "{ deleted } = await store.delete(JSON.stringify(range) === '{}' ? { prefix: '' } : range)",
    },
  },
  'a callback no longer awaits a write outside its transaction, or the lock that it holds': {
    'api/suite/fences': concurrent("other.lock('l')"),
    'api/suite/transaction-ranges': concurrent(
      'interference(other)',
      "other.atomic().set('j', 2).set('k/a', 2).delete('k/f').set('l', 2).commit()",
    ),
    'api/suite/transaction-writes': concurrent(
      'other.increment(key, 10)',
      "other.atomic().set('kind', 'text').set('a', 'a').commit()",
    ),
    'api/suite/transactions': {
      ...concurrent("other.set('a', 2)", "other.set('x', 2)"),
      ...concurrent("other.delete('b')", "other.delete('c')"),
      'await other.setMany([': `await ((pairs) => (${elsewhere})(() => other.setMany(pairs)))([`,
    },
  },
  "a store in memory is opened with ':memory:' instead of undefined": {
    'cluster/machines/versions.both.test': { 'open(undefined,': "open(':memory:'," },
  },
  'data directories have format 9, and receipts for their state machines': {
    'releases/newer-files.test': {
      'format: 8,': 'format: 10,',
      'withVersion(bytes, 8)': 'withVersion(bytes, 10)',
      'fill(10, 8, 9)': 'fill(30, 8, 9)',
      'fill(8, 8, 9)': 'fill(10, 8, 9)',
    },
    'releases/stored-files.both.test': {
      ', 7, file)': ', 9, file)',
      '/\\.snapshot$|': '/\\.(snapshot|receipts)$|',
    },
  },
  'a history has no field that the checker would skip, and only the holder releases a lock': {
    'lab/check/calls': { "key = 'x' }": "key = request.range || request.steps ? '' : 'x' }" },
    'lab/check/safe-calls.test': {
      'entries: [write]': "entries: [{ key: 'x', value: 5 }]",
      'lock(2), [unlock, {}]]': 'lock(2), [{ ...unlock, process: 0 }, { process: 0 }]]',
    },
  },
  "a new store's first write no longer has revision 2": {
    'cli/store/closed.both.test': {
      "stdout: '2\\n', stderr": 'stdout: set.stdout.match(/^\\d{15,}\\n$/)?.[0], stderr',
    },
  },
  'work that a simulated test abandons on purpose has a catch handler': {
    'features/cache/races.test': {
      "sleep(2_000, 'first'));": "sleep(2_000, 'first')).catch(() => {});",
      "'first'), { tags: ['a'] });": "'first'), { tags: ['a'] }).catch(() => {});",
    },
    'lab/test/simulate.both.test': { 'rounds++, 10)));': 'rounds++, 10))).catch(() => {});' },
  },
  "simulated clients share a directory, and a test without calls has faults: 'none'": {
    'lab/test/checked.both.test': {
      'openStore({ retry: true })': "openStore('./data', { shared: true, retry: true })",
      'simulate({ seed: 2 }': "simulate({ seed: 2, faults: 'none' }",
    },
  },
  'a simulated test with faults runs once more, as seed 1': {
    'lab/test/members.test': { '[expected, expected]': '[expected, expected, expected]' },
    'lab/test/simulate.both.test': {
      '[...alone].reverse()': '[...alone].sort(([one], [other]) => one - other)',
    },
  },
  'snapshotBytesMax becomes storeBytesMax': Object.fromEntries(
    ['cluster/calls/bad-input.both.test', 'cluster/directories/backup.both.test'].map((file) => [
      file,
      { snapshotBytesMax: 'storeBytesMax' },
    ]),
  ),
  'config.seed replaces seed in the JSON output of balsa bench': {
    'releases/json-output.both.test': {
      '!found.has(field)': "!found.has(field) && !(field === 'seed' && found.has('config.seed'))",
    },
  },
  'restoreFrom replaces importSnapshot': {
    'cluster/machines/submit.test': { 'await restored.importSnapshot(file);': '' },
    'cluster/machines/versions.both.test': {
      "await open(':memory:', 'version=2'), true);\n        await imported.importSnapshot(file);":
        "await open(':memory:', 'version=2', { restoreFrom: file }), true);",
    },
  },
  "a fixed delay is a number, and 'read-reply' becomes 'part-of-reply'": {
    'cluster/faults/fault-scope.test': { "'read-reply'": "'part-of-reply'" },
    'releases/calls.test': { "{ kind: 'fixed', ms: 10 }": '10' },
  },
  'the route /film becomes /events': {
    'lab/live/server.test': { "'/film'": "'/events'" },
  },
  'a sweep is rejected only if all of its combinations are invalid': {
    'cli/bench/virtual-time.both.test': { '--loss-rate 0.5,0.9': '--loss-rate 0.85,0.9' },
  },
};

/** The titles of the tests that check the very behavior that has changed, by the reason. */
export const exceptions: Record<string, string[]> = {
  'the name was deprecated or undocumented, and is removed': [
    'an import needs space for its keys*',
    'openGuest needs no await*',
    'waitUntil resolves to the first value*',
  ],
  'lost data: delete({}) deleted every key, and is now rejected': [
    '*delete({}) deletes all keys, and warns once*',
  ],
  'lost data: openStore(undefined) ran in memory, and is now rejected': [
    'the program that opens a store runs without an etcd @slow',
    'without a variable the program keeps its data in the process @slow',
  ],
  'a wrong result: a wiped store reused its revisions, and these records contain small ones': [
    'each write leaves the record that release 0.3.0 leaves',
  ],
  "a leak: the store rejects an object with toJSON, such as the probe of the old 'traitsOf'": [
    'without info, the default sizes and the operations of etcd are assumed',
  ],
  'rewritten history: a replay by changed code was only warned of, and is now checked': [
    'a first version replays the commands before it, with a warning @slow',
  ],
  "undocumented: the test intercepts the cache's call of keys(), which looked for 0.5.0's pages": [
    'a writer that is overtaken by another still finds space',
  ],
  'undocumented: the tests override internal methods that have moved': [
    'a transaction whose commit * fails, and does not run again',
    'a guest has its incarnation before its peers are notified of it',
  ],
  "a removed name: the old release's manual and source contain RAFT_OLD_WORKER": [
    'every code is a heading of docs/errors.md, and every heading there is a code',
    'every code that is named in src exists',
  ],
  'a limit without exceptions: every write of a burst counts toward outstandingMax': [
    'a burst on one key counts as one call*',
  ],
  'a wrong result: simulate merged separate stores': [
    'every way to open a store gives the simulated one',
  ],
  'a wrong result: simulate skipped the check of a module, or ran it only with a clock near today':
    [
      'a module that no thread can load is tried once @slow',
      'a metric that steps through time need not cover decades @slow',
      'a query that tosses a coin is not suspected of shared state @slow',
    ],
  'a wrong result: a failed write could land late, so the store now settles it while it can': [
    'after idempotency keys end, writes go on and settle does not guess*',
  ],
};

/**
 * Today's wording for the texts that `wording.ts` cannot recognize as messages, usually because an
 * old test searches for them itself. The keys are test files, without `.test`.
 */
export const searchedTexts: Edits = {
  'lab/live/dashboard.both': { '&#60;/title&#62;&#60;script&#62;': '&lt;/title&gt;&lt;script&gt;' },
};
