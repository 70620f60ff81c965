/**
 * Tests that `FastifySessionStore` keeps a session alive when requests read it but never save it.
 */
import { FastifySessionStore } from '../../../src/features/adapters/fastify-session.ts';
import { freezeWallClock, hourMs, onEachStore } from './stores.ts';

onEachStore('reads renew a Fastify session whose cookie has no expiry time', async (t, store) => {
  const advance = freezeWallClock(t);
  const sessions = new FastifySessionStore(store, { ttlMs: hourMs });
  await sessions.set('active', { cookie: { expires: null }, user: 'ann' });
  await sessions.set('fixed', { cookie: { expires: new Date(Date.now() + hourMs) } });

  for (let requests = 0; requests < 3; requests += 1) {
    advance(0.6 * hourMs);
    t.is((await sessions.get('active'))?.user, 'ann');
    t.is((await sessions.get('fixed')) === null, requests > 0);
  }
  const { revision } = await store.entry('express-session/default/active');
  advance(1_000);
  await sessions.get('active');
  t.like(await store.entry('express-session/default/active'), { revision });
  advance(hourMs);
  t.is(await sessions.get('active'), null);
});

onEachStore('a request that renews a Fastify session can still shorten it', async (t, store) => {
  const advance = freezeWallClock(t);
  const sessions = new FastifySessionStore(store, { ttlMs: 10 * hourMs });
  await sessions.set('ann', { cookie: {} });
  advance(hourMs);

  const session = await sessions.get('ann');
  await sessions.set('ann', { ...session, cookie: { expires: new Date(Date.now() + hourMs) } });

  advance(hourMs);
  t.is(await sessions.get('ann'), null);
});
