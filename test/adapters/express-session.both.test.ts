/** The store for express-session, called as express-session and its users call it. */
import test from 'ava';
import { SessionStore } from '../../src/adapters/express-session.js';
import { openStore } from '../../src/index.js';
import { soak, times } from '../soak.js';
import {
  checkExpiry,
  holdCalendar,
  hourMs,
  nestedNamespaces,
  oddKeys,
  onEachStore,
} from './stores.js';

function lasting(ms: number, fields: object = {}) {
  return { cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) }, ...fields };
}

onEachStore('a session comes back as JSON, as it was at the call', async (t, store) => {
  const sessions = new SessionStore(Promise.resolve(store));
  const session = lasting(hourMs, { at: new Date(0), text: '\ud800', drop() {}, list: [1] });
  const expected = JSON.parse(JSON.stringify(session));

  const saved = sessions.set('id', session);
  session.list.push(2);
  await saved;

  t.deepEqual(await sessions.get('id'), expected);
  t.is(await sessions.get('other'), null);
});

onEachStore('a session ends with its cookie, or after ttlMs without one', async (t, store) => {
  const pass = holdCalendar(t);
  const sessions = new SessionStore(store, { ttlMs: 2 * hourMs });
  const alive = async () => (await sessions.all()).map(({ id }) => id);
  await sessions.set('cookie', lasting(hourMs));
  await sessions.set('browser', { cookie: { originalMaxAge: null, expires: null } });
  await sessions.set('ages', lasting(8e15));
  await sessions.set('past', lasting(hourMs));
  await sessions.set('past', lasting(-1));

  pass(hourMs - 1);
  t.deepEqual(await alive(), ['ages', 'browser', 'cookie']);
  pass(1);
  await sessions.touch('cookie', lasting(hourMs));
  t.is(await sessions.get('cookie'), null);
  t.is(await sessions.length(), 2);
  pass(hourMs);
  t.deepEqual(await alive(), ['ages']);
});

onEachStore('touch renews the cookie, keeps the data, and creates nothing', async (t, store) => {
  const pass = holdCalendar(t);
  const sessions = new SessionStore(store);
  await sessions.set('id', lasting(hourMs, { user: 'new' }));
  pass(hourMs - 1);
  const stale = lasting(hourMs, { user: 'old' });

  await Promise.all(Array.from({ length: 50 }, () => sessions.touch('id', stale)));
  await sessions.touch('unknown', stale);
  pass(hourMs - 1);

  const cookie = JSON.parse(JSON.stringify(stale.cookie));
  t.deepEqual(await sessions.all(), [{ id: 'id', user: 'new', cookie }]);
});

onEachStore('touch loses each race with a set or a destroy elsewhere', async (t, store) => {
  const [one, other] = [new SessionStore(store), new SessionStore(store)];
  const ids = Array.from({ length: 40 }, (_, at) => String(at));
  await Promise.all(ids.map((id) => one.set(id, lasting(hourMs, { user: 'old' }))));

  await Promise.all(
    ids.flatMap((id, at) => [
      one.touch(id, lasting(2 * hourMs, { user: 'old' })),
      at % 2 ? other.destroy(id) : other.set(id, lasting(hourMs, { user: 'new' })),
    ]),
  );

  const users = (await one.all()).map(({ user }) => user);
  t.deepEqual(users, new Array(20).fill('new'));
});

onEachStore('calls for one session take effect in their order', async (t, store) => {
  const sessions = new SessionStore(store);

  const [, saved, , destroyed] = await Promise.all([
    sessions.set('id', lasting(hourMs, { user: 'ann' })),
    sessions.get('id'),
    sessions.set('gone', lasting(hourMs)),
    sessions.destroy('gone').then(() => sessions.get('gone')),
  ]);

  t.is(saved?.user, 'ann');
  t.is(destroyed, null);
  t.is(await sessions.length(), 1);
});

onEachStore('any text is the id of a session of its own', async (t, store) => {
  const sessions = new SessionStore(store);

  await Promise.all(oddKeys.map((id, at) => sessions.set(id, lasting(hourMs, { at }))));

  for (const [at, id] of oddKeys.entries()) t.is((await sessions.get(id))?.at, at);
  t.deepEqual((await sessions.all()).map(({ id }) => id).sort(), oddKeys.toSorted());
});

onEachStore('clear deletes the sessions of one namespace', async (t, store) => {
  const all = nestedNamespaces.map((namespace) => new SessionStore(store, { namespace }));
  await Promise.all(all.map((sessions) => sessions.set('b/id', lasting(hourMs))));

  for (const [at, sessions] of all.entries()) {
    await sessions.clear();
    t.is(await store.count(), all.length - at - 1);
  }
});

onEachStore('all, length and clear reach very many sessions', async (t, store, kind) => {
  const sessions = new SessionStore(store);
  // A page of a scan has 1,000 entries.
  const hundreds = kind === 'cluster' ? times(11, 100) : 11;
  for (let round = 0; round < hundreds; round += 1) {
    const ids = Array.from({ length: 100 }, (_, at) => `${round} ${at}`);
    await Promise.all(ids.map((id) => sessions.set(id, lasting(hourMs))));
  }

  t.is(await sessions.length(), hundreds * 100);
  t.is(new Set((await sessions.all()).map(({ id }) => id)).size, hundreds * 100);
  await sessions.clear();
  t.is(await store.count(), 0);
});

onEachStore('the store deletes a session that has ended', async (t, store, kind) => {
  holdCalendar(t);

  await checkExpiry(t, { store, kind }, async (ttlMs) => {
    const sessions = new SessionStore(store, { ttlMs });
    await sessions.set('saved', lasting(ttlMs));
    await sessions.set('touched', lasting(2 * hourMs));
    await sessions.touch('touched', { cookie: {} });
  });
});

test.serial('bad input and a closed store give errors with codes', async (t) => {
  const store = await openStore({ threads: 0 });
  const sessions = new SessionStore(store);
  const invalid = { code: 'RAFT_INVALID_OPTION' };

  for (const options of [
    { prefix: 's' },
    { ttlMs: 0 },
    { namespace: '' },
    { namespace: '\ud800' },
  ]) {
    t.throws(() => new SessionStore(store, options), invalid);
  }
  t.throws(() => new SessionStore({ store }), invalid);
  await t.throwsAsync(new SessionStore(Promise.resolve(7)).get('id'), invalid);
  await t.throwsAsync(sessions.get(7), invalid);
  await t.throwsAsync(sessions.set('id', null), invalid);
  const noJson = lasting(hourMs, { big: 1n });
  await t.throwsAsync(sessions.set('id', noJson), { code: 'RAFT_VALUE_NOT_CLONEABLE' });
  const large = lasting(hourMs, { text: 'x'.repeat(2 ** 20) });
  await t.throwsAsync(sessions.set('id', large), { code: 'RAFT_VALUE_TOO_LARGE' });
  await store.close();
  t.like(await new Promise((resolve) => sessions.get('id', resolve)), { code: 'RAFT_STOPPED' });
});

soak('a full store refuses new sessions, and still reads and destroys the others', async (t) => {
  await using store = await openStore({ threads: 0, storeBytesMax: 2 ** 20 });
  const sessions = new SessionStore(store);
  const session = lasting(hourMs, { text: 'x'.repeat(100_000) });

  await t.throwsAsync(
    async () => {
      for (let id = 0; id < 100; id += 1) await sessions.set(String(id), session);
    },
    { code: 'RAFT_OVERLOADED' },
  );

  t.is((await sessions.get('0'))?.text, session.text);
  await sessions.destroy('0');
  t.is(await sessions.get('0'), null);
});
