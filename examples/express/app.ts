/**
 * A web server whose processes share their sessions and their rate limit. It needs the packages
 * express, express-session and express-rate-limit.
 *
 *     node app.js         # one process
 *     node cluster.js     # several, under node:cluster
 *     pm2 start app.js --instances 4 --listen-timeout 30000 --kill-timeout 30000
 *
 * `PORT`, `DATA_DIR` and `RATE_LIMIT` in the environment replace the defaults.
 */
import { openStore } from 'balsa';
import { RateLimitStore } from 'balsa/express-rate-limit';
import { SessionStore } from 'balsa/express-session';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';

const { PORT = '3000', DATA_DIR = './data', RATE_LIMIT = '100' } = process.env;

// Calls wait while another process takes over, so their limit has to cover a start of the store.
const store = await openStore({ dataDir: DATA_DIR, shared: true, requestTimeoutMs: 30_000 });

// All processes must sign cookies with one secret. The first one that comes here chooses it.
await store.set('secret', crypto.randomUUID(), { ifRevision: 0 });
const secret = String(await store.get('secret'));

const app = express();
let isStopping = false;

// A client that keeps its connection busy would otherwise keep a stopping process alive.
app.use((_request, response, next) => {
  if (isStopping) response.set('Connection', 'close');
  next();
});
app.use(
  rateLimit({ windowMs: 15 * 60_000, limit: Number(RATE_LIMIT), store: new RateLimitStore(store) }),
);
app.use(
  session({ secret, resave: false, saveUninitialized: false, store: new SessionStore(store) }),
);

app.get('/', (request, response) => {
  const visitor = request.session as { visits?: number };
  visitor.visits = (visitor.visits ?? 0) + 1;
  response.json({ visits: visitor.visits, pid: process.pid });
});

// It listens only when the store is open, so a reload does not stop the old process too early.
const server = app.listen(Number(PORT), '127.0.0.1', (error) => {
  if (error) throw error;
  const { port } = server.address() as { port: number };
  console.log(`process ${process.pid} serves http://127.0.0.1:${port}`);
});

/** Requests that are under way still need the store, so it closes last. */
function stop(): void {
  if (isStopping) return;
  isStopping = true;
  server.close(async () => {
    await store.close();
    // The channel to PM2 or to the primary would keep the process alive.
    process.exit();
  });
}

process.on('SIGINT', stop).on('SIGTERM', stop);
