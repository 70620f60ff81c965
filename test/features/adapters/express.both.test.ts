/**
 * Tests sessions and rate limits in real Express applications, usually two that share one store.
 */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import express, { type Express } from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { RateLimitStore } from '../../../src/features/adapters/express-rate-limit.ts';
import { SessionStore } from '../../../src/features/adapters/express-session.ts';
import { openStore, type Store } from '../../../src/index.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

const hourMs = 3_600_000;
let opening: Promise<Store> | undefined;
test.after.always(async () => await (await opening)?.close());

/** Opens the shared store on first use, because AVA runs no hooks if `--match` skips this file. */
function storeOfFile(): Promise<Store> {
  opening ??= openStore({ threads: 0, requestTimeoutMs: 60_000 });
  return opening;
}

async function serve(t: ExecutionContext, app: Express): Promise<string> {
  const server = app.listen(0, '127.0.0.1');
  t.teardown(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts an application with sessions. Its `/slow` route responds only when the test allows it. */
async function shop(t: ExecutionContext, store: Store | Promise<Store> = storeOfFile()) {
  const sessions = new SessionStore(store, { namespace: t.title });
  const app = express().set('env', 'test');
  const cookie = { maxAge: hourMs };
  app.use(
    session({ store: sessions, secret: 's', resave: false, saveUninitialized: false, cookie }),
  );
  app.get('/', ({ session, query }, response) => {
    if (query.user) session.user = query.user;
    if (query.maxAge) session.cookie.maxAge = Number(query.maxAge);
    response.send(session.user ?? 'nobody');
  });
  app.get('/logout', ({ session }, response) => session.destroy(() => response.send('gone')));
  app.get('/slow', ({ session, query }, response) => {
    Object.assign(session, query);
    app.emit('slow', () => response.send('at last'));
  });
  // As Passport does with `keepSessionInfo`: the new session gets the old cookie object.
  app.get('/renew', (request, response) => {
    const old = { ...request.session };
    request.session.regenerate(() => response.send(Object.assign(request.session, old).user));
  });
  const url = await serve(t, app);
  const ask = async (path: string, cookie = '') => {
    return await (await fetch(url + path, { headers: { cookie } })).text();
  };
  return {
    sessions,
    ask,
    async login(): Promise<string> {
      const response = await fetch(`${url}/?user=ann`);
      await response.text();
      return response.headers.get('set-cookie')?.split(';')[0] ?? '';
    },
    /**
     * Starts a request and waits until it has read its session. The returned function finishes it.
     */
    async beginSlow(cookie: string, query = ''): Promise<() => Promise<string>> {
      const responded = ask(`/slow${query}`, cookie);
      const [end] = await once(app, 'slow');
      return () => {
        end();
        return responded;
      };
    },
  };
}

test('a session saved by one application can be read by the other', async (t) => {
  const [one, other] = [await shop(t), await shop(t)];

  const cookie = await one.login();

  t.is(await other.ask('/', cookie), 'ann');
  t.is(await other.ask('/'), 'nobody');
  t.is(await other.sessions.length(), 1);
});

soak('requests that touch or save a session after logout do not restore it', async (t) => {
  const [one, other] = [await shop(t), await shop(t)];
  const cookie = await one.login();
  const ends = [await one.beginSlow(cookie), await one.beginSlow(cookie, '?cart=tea')];

  await other.ask('/logout', cookie);
  for (const end of ends) await end();

  t.is(await one.ask('/', cookie), 'nobody');
});

soak(
  "a regenerated session is saved even if it reuses the old session's cookie object",
  async (t) => {
    const { ask, login, sessions } = await shop(t);
    const cookie = await login();

    await ask('/renew', cookie);

    t.like(await sessions.all(), [{ user: 'ann' }]);
    t.is(await ask('/', cookie), 'nobody');
  },
);

soak('a slow request does not overwrite newer data or a later cookie expiry', async (t) => {
  const [one, other] = [await shop(t), await shop(t)];
  const cookie = await one.login();
  const end = await one.beginSlow(cookie);

  await other.ask(`/?user=bob&maxAge=${100 * hourMs}`, cookie);
  await end();

  const [stored] = await one.sessions.all();
  t.is(stored.user, 'bob');
  t.true(Date.parse(stored.cookie.expires) > Date.now() + 99 * hourMs);
});

soak('a request that changes only its cookie shortens or expires the session', async (t) => {
  const { ask, login, sessions } = await shop(t);
  const cookie = await login();

  await ask(`/?maxAge=${hourMs / 4}`, cookie);
  const [stored] = await sessions.all();
  await ask('/?maxAge=0', cookie);

  t.true(Date.parse(stored.cookie.expires) < Date.now() + hourMs / 2);
  t.is(await ask('/', cookie), 'nobody');
});

test('if the store fails to open, requests fail but the process keeps running', async (t) => {
  const cookie = await (await shop(t)).login();

  const { ask } = await shop(t, openStore({ size: 99 }));

  t.regex(await ask('/', cookie), /RaftError: size is 99/);
});

function limited(namespace: string, options: object): Express {
  const store = new RateLimitStore(storeOfFile(), { namespace });
  const limiter = rateLimit({ windowMs: hourMs, limit: 10, store, ...options });
  return express().use(limiter, ({ path }, response) => {
    response.sendStatus(path === '/' ? 200 : 404);
  });
}

test('two applications enforce a single combined rate limit @slow', async (t) => {
  const urls = [await serve(t, limited('api', {})), await serve(t, limited('api', {}))];

  const responses = await Promise.all(Array.from({ length: 30 }, (_, at) => fetch(urls[at % 2])));

  const passed = responses.filter(({ status }) => status === 200);
  const left = passed.map(({ headers }) => Number(headers.get('x-ratelimit-remaining')));
  t.deepEqual(left.sort(), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  t.is(responses.filter(({ status }) => status === 429).length, 20);
  t.is(new Set(responses.map(({ headers }) => headers.get('x-ratelimit-reset'))).size, 1);
});

soak('skipSuccessfulRequests leaves only the failed requests in the count', async (t) => {
  const options = { skipSuccessfulRequests: true, keyGenerator: () => 7 };
  const url = await serve(t, limited('login', options));
  const counts = new RateLimitStore(storeOfFile(), { namespace: 'login' });
  counts.init({ windowMs: hourMs });

  for (const path of ['/', '/wrong', '/', '/wrong', '/']) await fetch(url + path);

  await t.notThrowsAsync(until(async () => (await counts.get('7'))?.totalHits === 2));
});
