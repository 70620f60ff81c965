/**
 * The upgrade step for the old tests that look at the records of queues, caches and adapters through
 * a range over all keys: they name the reserved prefixes instead.
 */
import { allRanges } from '../../support/whole-store.ts';

const ranges = JSON.stringify(allRanges);
const each = (call: string): string => `Promise.all(${ranges}.map((range) => ${call}))`;
const chained = (call: string): string =>
  `(async function* () { for (const range of ${ranges}) yield* ${call}; })()`;

const countOf = (store: string) => ({
  [`${store}.count()`]: `${each(`${store}.count(range)`)}.then((n) => n.reduce((a, b) => a + b))`,
});
const count = countOf('store');
const keys = { 'store.keys()': chained('store.keys(range)') };
const entries = { 'store.entries()': chained('store.entries(range)') };
const deletion = { "store.delete({ prefix: '' })": each('store.delete(range)') };
const cacheCopy = { 'earlier.entries()': "earlier.entries({ prefix: 'balsa-cache/' })" };
/** No single watch sees all records, so the old helper polls. */
const polling = {
  'store.watch({}, { since: revision })':
    '(async function* () { for (;;) yield await new Promise((go) => setTimeout(go, 5)); })()',
};

export const wholeStoreEdits: Record<string, Record<string, string>> = {
  'features/adapters/timeouts.test': { "prefix: 'keyv' }": "prefix: 'keyv/' }" },
  'cli/store/guards.test': {
    "'--gt', 'a']": "'--gt', 'balsa-queue/']",
    "'--lt', 'balsa-d']": "'--prefix', 'balsa-cache/']",
  },
  // The narrower range skips no reserved prefix, each of which would take a check.
  'etcd/guards.both.test': { "{ prefix: 'k'": "{ gte: 'k', lt: 'ka'" },
  'lab/test/etcd-limits.both.test': {
    "prefix = 'k')": "prefix = 'k:')",
    "tx.get('k0')": "tx.get('k:0')",
    "count({ prefix: 'k' })": "count({ prefix: 'k:' })",
    "prefix: 'k', limit: 100": "prefix: 'k:', limit: 100",
  },
  'features/adapters/bounded.both.test': { ...count, ...keys, ...deletion },
  'features/adapters/express-rate-limit.both.test': count,
  'features/adapters/express-session.both.test': count,
  'features/adapters/keyv.both.test': count,
  'features/adapters/level.both.test': count,
  'features/adapters/socket-io/handshakes.test': { "{ prefix: '' }": "{ prefix: 'socket.io/' }" },
  'features/adapters/stores': { ...count, ...entries, ...deletion, ...polling },
  'features/adapters/unstorage.test': count,
  'features/cache/costs.both.test': cacheCopy,
  'features/cache/stored.both.test': cacheCopy,
  'features/cache/engines.both.test': count,
  'features/cache/eviction.both.test': count,
  'features/queue/engines.both.test': keys,
  'features/queue/fixtures/stored': entries,
  'features/queue/helpers': keys,
  'generated/cache/methods': {
    "store.entries({ prefix: '' },": "store.entries({ gte: 'balsa-cache/' },",
  },
  'generated/cache/program': { "[{ prefix: '' }]": "[{ gte: 'balsa-cache/' }]" },
  'lab/live/store-view.both.test': countOf('cluster'),
  'releases/fixtures/stored': { 'cluster.entries()': chained('cluster.entries(range)') },
};
