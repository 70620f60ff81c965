/** Applies the rule "inside a transaction, use `tx`" to the last release's tests. */

const importOutside = "import { outside } from 'balsa';\n";
const ava = "import test from 'ava';";

/** Wraps each of these calls in `outside`, and imports it before the text `anchor`. */
function inOutside(anchor: string, ...calls: string[]): Record<string, string> {
  const wrapped = calls.map((call) => [call, `outside(() => ${call})`]);
  return { [anchor]: importOutside + anchor, ...Object.fromEntries(wrapped) };
}

export const callContextEdits: Record<string, Record<string, string>> = {
  'support/elsewhere': inOutside('export function elsewhere', 'Promise.resolve().then(call)'),
  'api/suite/reuse': inOutside(
    'import { all }',
    'store.watch(range, { since: revision, signal: AbortSignal.timeout(60_000) })',
  ),
  'api/suite/transaction-ranges': inOutside(
    'import { elsewhere }',
    'all(store.entries({ prefix }))',
    "store.entry('k/d')",
  ),
  'cluster/machines/submit.test': inOutside(ava, '[cluster.submit(0, options), cluster.submit(0)]'),
  'features/adapters/callbacks.test': {
    ...inOutside(ava, "store.get('settings')"),
    'store.get(`setting/': 'tx.get(`setting/',
  },
  'features/cache/nesting.both.test': {
    "store.count({ prefix: 'other' })": "tx.count({ prefix: 'other' })",
    "cache.invalidate('product')": "cache.invalidate('product', { tx })",
  },
  'features/queue/attempts.both.test': inOutside(
    'import { setTimeout as sleep }',
    'Promise.all([worker.close(), worker.close()])',
  ),
  'releases/largest/calls': inOutside('async function finishing', 'worker.close()'),
};
