/**
 * Tests caching real Sequelize and Mongoose model instances, without a database. The packages are
 * installed from test/projects/orms.
 */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from 'ava';
import { addPackages, emptyProject } from '../../package/project.ts';
import { allEntries } from '../../support/whole-store.ts';
import { cacheOf, storeOf } from './helpers.ts';

async function load(t, name: string) {
  t.timeout(300_000);
  const cwd = emptyProject(t);
  await addPackages(cwd, 'orms');
  return createRequire(join(cwd, 'app.js'))(name);
}

/** Checks a miss, a hit and a value that is too large to cache, alone and inside other data. */
async function checkCaching(t, find: () => unknown): Promise<void> {
  const store = await storeOf(t);
  const cache = cacheOf(store, 40_000);
  const loads = {
    row: find,
    page: () => ({ rows: [find(), find()], at: new Date(0) }),
    large: () => [find(), 'x'.repeat(20_000)],
  };
  for (const [key, loadValue] of Object.entries(loads)) {
    const expected = JSON.stringify(loadValue());
    t.false(expected.includes('SECRET'));
    for (const _ of ['miss', 'hit']) {
      t.is(JSON.stringify(await cache.getOrLoad(key, loadValue)), expected, key);
    }
  }
  t.like(await cache.stats(), { hits: 2, loads: 4 });
  t.true((await cache.get('row')).createdAt instanceof Date);
  for await (const { value } of allEntries(store)) {
    t.false([value].flat().some((part) => Buffer.from(part.length ? part : '').includes('SECRET')));
  }
}

test.serial('a cached Sequelize row omits the fields that its toJSON() omits', async (t) => {
  const { DataTypes, Model, Sequelize } = await load(t, 'sequelize');
  // The driver is only needed to connect.
  const sequelize = new Sequelize({ dialect: 'mysql', dialectModule: {} });
  class User extends Model {
    toJSON() {
      const { passwordHash: _, ...visible } = this.get();
      return visible;
    }
  }
  const { BLOB, DATE, JSON: json, STRING } = DataTypes;
  const columns = { name: STRING, passwordHash: STRING, settings: json, avatar: BLOB };
  User.init({ ...columns, createdAt: DATE }, { sequelize });
  User.hasMany(User, { as: 'friends' });
  const fields = { passwordHash: 'SECRET', settings: { dark: true }, createdAt: new Date(0) };
  const row = { ...fields, id: 1, name: 'Ann', friends: [{ ...fields, id: 2, name: 'Bob' }] };
  const avatar = Buffer.from('hi');

  await checkCaching(t, () => User.build({ ...row, avatar }, { include: 'friends', raw: true }));
});

test.serial(
  'a cached Mongoose document omits the fields that its toJSON transform omits',
  async (t) => {
    const { Schema, Types, model } = await load(t, 'mongoose');
    const toJSON = {
      virtuals: true,
      transform: (_, { passwordHash: __, ...visible }) => visible,
    };
    const login = new Schema({ site: String, passwordHash: String }, { toJSON, _id: false });
    const fields = { passwordHash: String, createdAt: Date, balance: Types.Decimal128 };
    const schema = new Schema({ ...fields, logins: [login], prefs: Map }, { toJSON });
    const User = model('User', schema, 'users');
    const find = () =>
      User.hydrate({
        _id: new Types.ObjectId('0123456789abcdef01234567'),
        passwordHash: 'SECRET',
        createdAt: new Date(0),
        balance: Types.Decimal128.fromString('1.50'),
        logins: [{ site: 'shop', passwordHash: 'SECRET' }],
        prefs: { theme: 'dark' },
      });

    await checkCaching(t, find);
    await checkCaching(t, () => {
      const { _id, createdAt, logins, prefs } = find();
      return { _id, createdAt, logins, prefs };
    });
  },
);
