/**
 * Tests `SessionStore`, the adapter for express-session, by calling it as express-session and
 * applications do. Some tests also cover `FastifySessionStore`. Fastify saves a session with
 * `compareAndSet()`, passing the generation (a version tag) that it last read.
 */

import test from 'ava';
import { SessionStore } from '../../../src/features/adapters/express-session.ts';
import { FastifySessionStore } from '../../../src/features/adapters/fastify-session.ts';
import { openStore } from '../../../src/index.ts';
import { soak, times } from '../../support/soak.ts';
import { countAll } from '../../support/whole-store.ts';
import {
  checkExpiry,
  freezeWallClock,
  hourMs,
  nestedNamespaces,
  oddKeys,
  onEachStore,
} from './stores.ts';

function lasting(ms: number, fields: object = {}) {
  return { cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) }, ...fields };
}

onEachStore(
  'get() returns the JSON form that a session had when set() was called',
  async (t, store) => {
    const sessions = new SessionStore(Promise.resolve(store));
    const session = lasting(hourMs, { at: new Date(0), text: '\ud800', drop() {}, list: [1] });
    const expected = JSON.parse(JSON.stringify(session));

    const saved = sessions.set('id', session);
    session.list.push(2);
    await saved;

    t.deepEqual(await sessions.get('id'), expected);
    t.is(await sessions.get('other'), null);
  },
);

onEachStore(
  'a session expires with its cookie, or after ttlMs if the cookie has no expiry time',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const sessions = new SessionStore(store, { ttlMs: 2 * hourMs });
    const alive = async () => (await sessions.all()).map(({ id }) => id);
    await sessions.set('cookie', lasting(hourMs));
    await sessions.set('browser', { cookie: { originalMaxAge: null, expires: null } });
    await sessions.set('ages', lasting(8e15));
    await sessions.set('past', lasting(hourMs));
    await sessions.set('past', lasting(-1));
    const ended = Temporal.Instant.fromEpochMilliseconds(Date.now() - 1);
    await sessions.set('instant', { cookie: { expires: ended } });
    await sessions.set('zoned', { cookie: { expires: ended.toZonedDateTimeISO('Asia/Tokyo') } });

    pass(hourMs - 1);
    t.deepEqual(await alive(), ['ages', 'browser', 'cookie']);
    pass(1);
    await sessions.touch('cookie', lasting(hourMs));
    t.is(await sessions.get('cookie'), null);
    t.is(await sessions.length(), 2);
    pass(hourMs);
    t.deepEqual(await alive(), ['ages']);
  },
);

onEachStore(
  'touch() renews the cookie without changing the data, and never creates a session',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const sessions = new SessionStore(store);
    await sessions.set('id', lasting(hourMs, { user: 'new' }));
    pass(hourMs - 1);
    const stale = lasting(hourMs, { user: 'old' });

    await Promise.all(Array.from({ length: 50 }, () => sessions.touch('id', stale)));
    await sessions.touch('unknown', stale);
    pass(hourMs - 1);

    const cookie = JSON.parse(JSON.stringify(stale.cookie));
    t.deepEqual(await sessions.all(), [{ id: 'id', user: 'new', cookie }]);
  },
);

onEachStore(
  'touch() never overrides a concurrent set() or destroy() from another instance',
  async (t, store) => {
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
  },
);

onEachStore('calls for one session take effect in call order', async (t, store) => {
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

/** Loads a session the way express-session does for a request. */
function load(sessions: SessionStore, id: string) {
  return new Promise((resolve) => sessions.load(id, (_error, session) => resolve(session)));
}

onEachStore(
  'a slow request that saves its session after a logout does not log the user back in @slow',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const [one, other] = [new SessionStore(store), new SessionStore(store)];
    const beginnings = {
      read: () => load(one, 'id'),
      copied: async () => ({ ...(await one.get('id')) }),
      'given another cookie': async () => Object.assign(await load(one, 'id'), lasting(hourMs)),
      'new and saved': async () => {
        const session = one.createSession({ sessionID: 'id' }, lasting(hourMs, { user: 'ann' }));
        await one.set('id', session);
        return session;
      },
    };
    const logouts = {
      destroy: () => other.destroy('id'),
      clear: () => other.clear(),
      'an ended cookie': () => other.touch('id', lasting(0)),
      'no user': async () =>
        other.set('id', Object.assign(await load(other, 'id'), { user: null })),
      'a new session': () => other.destroy('id').then(() => other.set('id', lasting(hourMs))),
    };

    for (const [began, begin] of Object.entries(beginnings)) {
      for (const [how, logOut] of Object.entries(logouts)) {
        for (const delayMs of [1, hourMs]) {
          await other.set('id', lasting(hourMs, { user: 'ann' }));
          const slow = await begin();
          await logOut();
          pass(delayMs);
          slow.cookie.expires = new Date(Date.now() + hourMs);
          await one.touch('id', slow);
          for (const cart of ['tea', 'milk']) await one.set('id', Object.assign(slow, { cart }));

          t.falsy((await other.get('id'))?.user, `${began}, ${how}, ${delayMs} ms`);
        }
      }
    }
  },
);

onEachStore(
  'concurrent requests save only the session properties that they changed',
  async (t, store) => {
    const sessions = new SessionStore(store);
    await sessions.set('id', lasting(hourMs, { a: 0, b: 0, c: 0, d: 0 }));
    const [first, last] = [await load(sessions, 'id'), await load(sessions, 'id')];

    await sessions.set('id', Object.assign(first, { a: 1, b: 1 }));
    void sessions.set('id', Object.assign(last, { b: 2, c: undefined, d: 2 }));
    await sessions.set('id', Object.assign(last, { d: 0 }));

    t.like(await sessions.get('id'), { a: 1, b: 2, c: undefined, d: 0 });
  },
);

onEachStore(
  'changing a nested object does not restore properties that another request removed',
  async (t, store) => {
    const sessions = new SessionStore(store);
    await sessions.set('id', lasting(hourMs, { user: { id: 7 }, passport: { user: 7 } }));
    const slow = await load(sessions, 'id');
    await sessions.set('id', lasting(hourMs, { passport: {} }));

    for (const visits of [1, 2]) {
      for (const part of [slow.user, slow.passport]) part.visits = visits;
      await sessions.set('id', slow);
    }

    const { cookie: _, ...rest } = await sessions.get('id');
    t.deepEqual(rest, { passport: { visits: 2 } });
  },
);

onEachStore(
  'compareAndSet() fails with ENOENT unless the session exists and has the expected generation',
  async (t, store) => {
    const pass = freezeWallClock(t);
    const gone = { code: 'ENOENT' };
    const of = (generation: string) =>
      lasting(hourMs, { __fastifySessionMetadata: { generation } });

    for (const Sessions of [SessionStore, FastifySessionStore]) {
      const [one, other] = [new Sessions(store), new Sessions(store)];
      await t.throwsAsync(one.compareAndSet('id', 'id', of('a')), gone);
      await one.set('id', lasting(hourMs));

      const race = [
        one.compareAndSet('id', 'id', of('a')),
        other.compareAndSet('id', 'id', of('a')),
      ];
      const codes = (await Promise.allSettled(race)).map(({ reason }) => reason?.code);

      t.deepEqual(codes.sort(), ['ENOENT', undefined]);
      await one.compareAndSet('id', 'a', of('b'));
      t.like(await other.get('id'), { __fastifySessionMetadata: { generation: 'b' } });
      await t.throwsAsync(one.compareAndSet('id', undefined, of('c')), {
        code: 'RAFT_INVALID_OPTION',
      });
      pass(hourMs);
      await t.throwsAsync(one.compareAndSet('id', 'b', of('b')), gone);
    }
  },
);

onEachStore(
  'saving a session that Fastify has copied writes only the changed properties',
  async (t, store) => {
    const sessions = new FastifySessionStore(store);
    const request = async () => ({ ...(await sessions.get('id')), ...lasting(hourMs) });
    await sessions.set('id', lasting(hourMs, { user: 'ann' }));
    const [slow, logout] = [await request(), await request()];

    await sessions.compareAndSet('id', 'id', Object.assign(logout, { user: undefined }));
    await sessions.compareAndSet('id', 'id', Object.assign(slow, { cart: 'tea' }));

    const { cookie: _, ...rest } = await new SessionStore(store).get('id');
    t.deepEqual(rest, { cart: 'tea' });
  },
);

onEachStore('clear deletes a session whose save is in progress', async (t, store) => {
  const sessions = new SessionStore(store);

  await Promise.all([sessions.set('id', lasting(hourMs)), sessions.clear()]);

  t.is(await sessions.get('id'), null);
});

onEachStore('any string is a valid id and identifies a separate session', async (t, store) => {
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
    t.is(await countAll(store), all.length - at - 1);
  }
});

onEachStore(
  'all(), length() and clear() cover more sessions than fit in one page of a scan @slow',
  async (t, store, kind) => {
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
    t.is(await countAll(store), 0);
  },
);

onEachStore('the store deletes an expired session', async (t, store, kind) => {
  freezeWallClock(t);

  await checkExpiry(t, { store, kind }, async (ttlMs) => {
    const sessions = new SessionStore(store, { ttlMs });
    await sessions.set('saved', lasting(ttlMs));
    await sessions.set('touched', lasting(2 * hourMs));
    await sessions.touch('touched', { cookie: {} });
  });
});

test.serial(
  'invalid input and a closed store cause errors with the appropriate codes',
  async (t) => {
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
  },
);

soak('a full store rejects new sessions, but still reads and destroys existing ones', async (t) => {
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
