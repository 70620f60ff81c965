/**
 * Tests that size limits never shrink: the largest call of each kind that any release accepted, as
 * recorded in `largest/sizes.json`, is still accepted.
 */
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

test.serial('an embedded store accepts the largest calls that any release has accepted', (t) =>
  check(t),
);

withEtcd('a store on etcd accepts the largest calls that any release has accepted', async (t) =>
  check(t, urlOf(await etcd())),
);
