/** What a store does at its internal bounds, which these tests make tiny. */
import test from 'ava';
import { all } from '../store/suite/stage.js';
import { DrivenEtcd } from './simulated/driven.js';

test.serial('pages grow again after a range whose values have each filled one', async (t) => {
  const etcd = new DrivenEtcd();
  const store = etcd.client({}, { pageBytesMax: 100_000 }).store();
  const entriesOf = (prefix: string, count: number, value: string): [string, string][] =>
    Array.from({ length: count }, (_, at) => [`${prefix}${at}`, value]);
  await etcd.until(store.setMany(entriesOf('large/', 2, 'x'.repeat(100_000))));
  await etcd.until(store.setMany(entriesOf('small/', 100, 'x')));
  await etcd.until(all(store.entries({ prefix: 'large/' })));
  let requests = 0;
  etcd.before = () => {
    requests += 1;
  };

  const entries = await etcd.until(all(store.entries({ prefix: 'small/' })));

  t.deepEqual([entries.length, requests], [100, 2]);
});
