/**
 * A web server whose processes share their sessions, their rate limit and a job queue. It needs the
 * packages express, express-session and express-rate-limit.
 *
 *     node app.js         # one process
 *     node cluster.js     # several, under node:cluster
 *     pm2 start app.js --instances 4 --listen-timeout 30000 --kill-timeout 30000
 *
 *     curl localhost:3000/orders --json '{"email":"ann@example.com"}'
 *     curl localhost:3000/orders/1
 *
 * `PORT`, `DATA_DIR` and `RATE_LIMIT` in the environment replace the defaults.
 */
import { Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { openStore } from 'balsa';
import { RateLimitStore } from 'balsa/express-rate-limit';
import { SessionStore } from 'balsa/express-session';
import { openQueue } from 'balsa/queue';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';

const { PORT = '3000', DATA_DIR = './data', RATE_LIMIT = '100' } = process.env;

// Calls wait while another process takes over, so their limit has to cover a start of the store.
const timeoutMs = 30_000;
const store = await openStore({ dataDir: DATA_DIR, shared: true, requestTimeoutMs: timeoutMs });

// All processes must sign cookies with one secret. The first one that comes here chooses it.
await store.set('secret', crypto.randomUUID(), { ifRevision: 0 });
const secret = String(await store.get('secret'));

interface Order {
  readonly email: string;
  readonly isConfirmed: boolean;
}

const mails = openQueue<{ orderId: number; to: string }>(store, 'mails', {
  callTimeoutMs: timeoutMs,
});

// Each process is a worker, too. If one dies, another one takes its jobs.
const worker = mails.work(
  async (job) => {
    const { orderId, to } = job.data;
    // This stands for a mail server. After a crash it may run again.
    await sleep(100, undefined, { signal: job.signal });
    // These writes commit with the end of the job, so they happen once.
    await job.finish((tx) => {
      tx.set(`order/${orderId}`, { email: to, isConfirmed: true } satisfies Order);
      tx.increment('confirmations');
    });
  },
  { concurrency: 8 },
);
worker.on('failed', (job, error) =>
  console.error(`Attempt ${job.attempt} of job ${job.id} failed:`, error),
);

const app = express();
let isStopping = false;

// A client that keeps its connection busy would otherwise keep a stopping process alive.
app.use((_request, response, next) => {
  if (isStopping) response.set('Connection', 'close');
  next();
});
app.use(
  rateLimit({
    windowMs: 15 * 60_000,
    limit: Number(RATE_LIMIT),
    store: new RateLimitStore(store, { namespace: 'visitors', timeoutMs }),
  }),
);
app.use(
  session({
    secret,
    resave: false,
    saveUninitialized: false,
    store: new SessionStore(store, { timeoutMs }),
  }),
);

app.get('/', (request, response) => {
  const visitor = request.session as { visits?: number };
  visitor.visits = (visitor.visits ?? 0) + 1;
  response.json({ visits: visitor.visits, pid: process.pid });
});

app.post('/orders', express.json(), async (request, response) => {
  const email: unknown = request.body?.email;
  if (typeof email !== 'string')
    return void response.status(400).json({ error: "The request body needs an 'email' string." });
  const id = await store.increment('last-order');
  // Both commit together: no order lacks its mail, and no mail its order.
  await store.transaction(async (tx) => {
    tx.set(`order/${id}`, { email, isConfirmed: false } satisfies Order);
    await mails.add({ orderId: id, to: email }, { tx });
  });
  response.status(201).json({ id });
});

app.get('/orders/:id', async (request, response) => {
  const order = await store.get<Order>(`order/${Number(request.params.id)}`);
  response.status(order ? 200 : 404).json(order ?? { error: 'Order not found.' });
});

// It listens only when the store is open, so a reload does not stop the old process too early.
const server = app.listen(Number(PORT), '127.0.0.1', (error) => {
  if (error) throw error;
  const { port } = server.address() as { port: number };
  console.log(`Process ${process.pid} is listening on http://127.0.0.1:${port}`);
});

/** Requests and jobs that are under way still need the store, so it closes last. */
function stop(): void {
  if (isStopping) return;
  isStopping = true;
  // The worker starts no more jobs. After 20 s it aborts the running ones, and others take them.
  const jobsEnded = worker.close({ signal: AbortSignal.timeout(20_000) });
  // Requests get 25 s, which leaves time to close the store before the process is killed at 30 s.
  setTimeout(() => server.closeAllConnections(), 25_000);
  // The `close` of `net.Server` only stops listening. That of `http.Server` also drops idle
  // connections, on which a request may be just arriving.
  Server.prototype.close.call(server, async () => {
    await jobsEnded;
    await store.close();
    // The channel to PM2 or to the primary would keep the process alive.
    process.exit();
  });
}

process.on('SIGINT', stop).on('SIGTERM', stop);
