/**
 * Tests the documentation's recipe for a unique index on email addresses, with paginated listing,
 * under simulated faults and client crashes.
 */
import assert from 'node:assert/strict';
import type { Sim } from '../../../../src/lab/test/index.ts';
import { soak } from '../../../support/soak.ts';
import { byHand } from '../programs.ts';
import { holds, isFound, restarting } from './crashes.ts';
import { functionOf, type Mistake } from './recipe-code.ts';

function recipeOf(mistake?: Mistake) {
  const names = ['saveUser', 'findUser', 'listUsers'];
  return Object.fromEntries(names.map((name) => [name, functionOf(name, mistake)]));
}

const recipe = recipeOf();

/** Users 2 and 4 compete for two addresses, while others look up and list. 1, 3 and 5 stay. */
function users({ saveUser, findUser, listUsers }: typeof recipe) {
  const change = (id: number, emails: (string | undefined)[]) => async (store) => {
    for (const email of emails) {
      if (!(await saveUser(store, id, email && { id, email }))) continue;
      if (email) assert.deepEqual(await findUser(store, email), { id, email }, 'a shared address');
    }
  };
  const lookUp = async (store) => {
    for (const email of ['x', 'y', 'x', 'y', 'x', 'y', 'x', 'y']) {
      assert.equal((await findUser(store, email))?.email ?? email, email, 'a wrong user is found');
    }
  };
  const list = async (store) => {
    const ids: number[] = [];
    let cursor: string | undefined;
    do {
      const page = await listUsers(store, 2, cursor);
      ids.push(...page.users.map(({ id }) => id));
      cursor = page.cursor;
    } while (cursor);
    assert.match(ids.join(''), /^54?32?1$/, 'the pages are wrong');
  };
  return async (sim: Sim) => {
    for (const id of [1, 3, 5]) await saveUser(sim.cluster, id, { id, email: `${id}` });
    const two = change(2, ['x', 'y', undefined, 'x', 'x']);
    const four = change(4, ['x', 'y', 'x', undefined, 'y']);
    const works = Object.entries({ two, four, lookUp, list });
    await Promise.all(works.map(([name, work]) => restarting(sim, name, work)));

    const [index, expected] = [new Set(), new Set()];
    for await (const { key, value } of sim.cluster.entries({ prefix: '' })) {
      if (key.startsWith('email/')) index.add(`${key} ${value}`);
      else expected.add(`email/${value.email} ${key}`);
    }
    assert.deepEqual(index, expected, 'the index is stale');
  };
}

holds('each address belongs to one user, and pagination lists each user once @slow', users(recipe));

async function findWithTwoGets(store, email: string) {
  const key = await store.get(`email/${email}`);
  return key && (await store.get(key));
}

isFound(
  'a lookup outside a transaction',
  /a wrong user is found/,
  users({ ...recipe, findUser: findWithTwoGets }),
);
isFound(
  'a transaction that reads with store.get()',
  /Use tx\.get\(\)/,
  users(recipeOf(['tx.get(emailKey(user.email))', 'store.get(emailKey(user.email))'])),
);
isFound(
  "an index that keeps a user's old address",
  /a wrong user is found|the index is stale/,
  users(recipeOf(['if (old)', 'if (false)'])),
);
isFound(
  'pagination with an inclusive cursor',
  /the pages are wrong/,
  users(recipeOf(['lt:', 'lte:'])),
);

soak(
  'a full last page returns no cursor, and a forged cursor cannot list keys other than users',
  async (t) => {
    await byHand(async ({ cluster }) => {
      for (const id of [1, 2, 3]) await recipe.saveUser(cluster, id, { email: `${id}` });
      await cluster.set('vault', { email: 'secret' });
      const first = await recipe.listUsers(cluster, 1);
      await recipe.saveUser(cluster, 3, undefined);

      const users = [{ email: '2' }, { email: '1' }];
      for (const cursor of [first.cursor, '', null, 'zzz']) {
        t.deepEqual(await recipe.listUsers(cluster, 2, cursor), { users, cursor: undefined });
      }
      t.deepEqual((await recipe.listUsers(cluster, 2, 'email/3')).users, []);
    });
  },
);

soak(
  'addresses are compared case-insensitively, and become available after a change or removal',
  async (t) => {
    await byHand(async ({ cluster }) => {
      const save = (id, email?) => recipe.saveUser(cluster, id, email && { email });

      t.deepEqual(
        [await save(0, 'a'), await save(0, 'A'), await save(1, 'a')],
        [true, true, false],
      );
      t.deepEqual(
        [await save(0, 'b'), await save(1, 'a'), await save(1, 'B')],
        [true, true, false],
      );
      t.deepEqual([await save(0), await save(0), await save(1, 'B')], [true, true, true]);
      t.deepEqual(await recipe.findUser(cluster, 'b'), { email: 'B' });
      t.is(await cluster.count({ prefix: '' }), 2);
    });
  },
);
