/**
 * Tests that size limits never shrink: the largest call of each kind that any release accepted, as
 * recorded in `largest/sizes.json`, is still accepted.
 */
import test, { type ExecutionContext } from 'ava';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../etcd/members.ts';
import { calls } from './largest/calls.ts';
import { ownCheckout as checkout, columns, fits, readSizes } from './largest/sizes.ts';

const etcd = etcdOfFile(quickEtcd);

async function check(t: ExecutionContext, column: number): Promise<void> {
  t.timeout(300_000);
  const { isEtcd, options } = columns[column];
  const url = isEtcd ? urlOf(await etcd()) : undefined;
  const sizes = readSizes();
  t.deepEqual(Object.keys(sizes).sort(), Object.keys(calls).sort(), 'run `npm run largest`');

  const refused = [];
  for (const [name, { [column]: size }] of Object.entries(sizes)) {
    if (size > 0 && !(await fits({ checkout, url, options }, name, size)))
      refused.push(`${name}: ${size}`);
  }

  t.deepEqual(refused, []);
}

for (const [column, { name, isEtcd }] of columns.entries()) {
  const register = isEtcd ? withEtcd : test.serial;
  register(`${name} accepts the largest calls that any release has accepted`, (t) =>
    check(t, column),
  );
}
