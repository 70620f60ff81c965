/** The largest call of each kind that has fitted in a release still fits. */
import test, { type ExecutionContext } from 'ava';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../etcd/members.js';
import { calls } from './largest/calls.js';
import { ownCheckout as checkout, fits, readSizes } from './largest/sizes.js';

const etcd = etcdOfFile(quickEtcd);

async function check(t: ExecutionContext, url?: string): Promise<void> {
  t.timeout(300_000);
  const sizes = readSizes();
  t.deepEqual(Object.keys(sizes).sort(), Object.keys(calls).sort(), 'run `npm run largest`');

  const refused = [];
  for (const [name, [embedded, onEtcd]] of Object.entries(sizes)) {
    const size = url ? onEtcd : embedded;
    if (size > 0 && !(await fits({ checkout, url }, name, size))) refused.push(`${name}: ${size}`);
  }

  t.deepEqual(refused, []);
}

test.serial('the largest calls of all releases fit in an embedded store', (t) => check(t));

withEtcd('the largest calls of all releases fit on etcd', async (t) =>
  check(t, urlOf(await etcd())),
);
