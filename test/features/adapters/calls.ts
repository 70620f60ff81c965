/** Lists every asynchronous method of the adapters and the queue, with a sample call of each. */
import { RateLimitStore } from '../../../src/features/adapters/express-rate-limit.ts';
import { SessionStore } from '../../../src/features/adapters/express-session.ts';
import { FastifySessionStore } from '../../../src/features/adapters/fastify-session.ts';
import { KeyvStore } from '../../../src/features/adapters/keyv.ts';
import { BalsaLevel } from '../../../src/features/adapters/level/index.ts';
import { balsaDriver } from '../../../src/features/adapters/unstorage/index.ts';
import { listQueues, openQueue, queuePrometheus } from '../../../src/features/queue/index.ts';

export interface Subject {
  open(store, timeoutMs?: unknown): unknown;
  /** A sample call for each method name. `bounds` holds the timeout or signal of a queue call. */
  readonly calls: Record<string, (subject, bounds?) => Promise<unknown>>;
  /** The methods that never wait for a response from the store. */
  readonly others: readonly string[];
}

const session = { cookie: {}, user: 'ann' };

const sessionCalls: Subject['calls'] = {
  get: (sessions) => sessions.get('a'),
  set: (sessions) => sessions.set('a', session),
  compareAndSet: (sessions) => sessions.compareAndSet('b', 'b', session),
  destroy: (sessions) => sessions.destroy('a'),
  all: (sessions) => sessions.all(),
  length: (sessions) => sessions.length(),
  clear: (sessions) => sessions.clear(),
};

export const adapters: Record<string, Subject> = {
  'express-session': {
    open: (store, timeoutMs) => new SessionStore(store, { timeoutMs }),
    calls: { ...sessionCalls, touch: (sessions) => sessions.touch('a', session) },
    others: ['createSession'],
  },
  'fastify-session': {
    open: (store, timeoutMs) => new FastifySessionStore(store, { timeoutMs, namespace: 'f' }),
    calls: sessionCalls,
    others: [],
  },
  'express-rate-limit': {
    open(store, timeoutMs) {
      const limiter = new RateLimitStore(store, { namespace: 'default', timeoutMs });
      limiter.init({ windowMs: 3_600_000 });
      return limiter;
    },
    calls: {
      get: (limiter) => limiter.get('a'),
      increment: (limiter) => limiter.increment('a'),
      decrement: (limiter) => limiter.decrement('a'),
      resetKey: (limiter) => limiter.resetKey('a'),
      resetAll: (limiter) => limiter.resetAll(),
    },
    others: ['init'],
  },
  keyv: {
    open: (store, timeoutMs) => new KeyvStore(store, { namespace: 'default', timeoutMs }),
    calls: {
      get: (keyv) => keyv.get('a'),
      getMany: (keyv) => keyv.getMany(['a', 'b']),
      has: (keyv) => keyv.has('a'),
      hasMany: (keyv) => keyv.hasMany(['a']),
      set: (keyv) => keyv.set('a', '1', 3_600_000),
      setMany: (keyv) => keyv.setMany(['b', 'c'].map((key) => ({ key, value: '2' }))),
      delete: (keyv) => keyv.delete('a'),
      deleteMany: (keyv) => keyv.deleteMany(['a', 'b']),
      clear: (keyv) => keyv.clear(),
      iterator: (keyv) => keyv.iterator().next(),
    },
    others: ['on'],
  },
  unstorage: {
    open: (store, timeoutMs) => balsaDriver({ store, namespace: 'default', timeoutMs }),
    calls: {
      hasItem: (driver) => driver.hasItem('a'),
      getItem: (driver) => driver.getItem('a'),
      getItemRaw: (driver) => driver.getItemRaw('a'),
      getItems: (driver) => driver.getItems([{ key: 'a' }]),
      getMeta: (driver) => driver.getMeta('a'),
      getKeys: (driver) => driver.getKeys(),
      setItem: (driver) => driver.setItem('a', '1'),
      setItemRaw: (driver) => driver.setItemRaw('b', Buffer.from('2')),
      setItems: (driver) => driver.setItems([{ key: 'c', value: '3' }]),
      removeItem: (driver) => driver.removeItem('a'),
      clear: (driver) => driver.clear('base'),
      watch: async (driver) => (await driver.watch(() => {}))(),
    },
    others: ['getInstance', 'dispose'],
  },
  level: {
    open: (store, timeoutMs) => new BalsaLevel(store, { namespace: 'default', timeoutMs }),
    calls: {
      _get: (db) => db.get('a'),
      _getMany: (db) => db.getMany(Array.from({ length: 501 }, String)),
      _has: (db) => db.has('a'),
      _hasMany: (db) => db.hasMany(['a']),
      _put: (db) => db.sublevel('sub').put('a', '1'),
      _del: (db) => db.del('a'),
      _batch: (db) => db.batch([{ type: 'del', key: 'c' }]),
      _clear: (db) => db.clear({ limit: 1 }),
      _iterator: (db) => db.iterator().all(),
      _snapshot: async (db) => {
        await db.open();
        await using snapshot = db.snapshot();
        return await db.get('a', { snapshot });
      },
    },
    others: ['_open', '_close', 'clear', 'sublevel'],
  },
};

const bytesMax = 2 ** 20;

adapters['keyv with bytesMax'] = {
  ...adapters['keyv'],
  open: (store, timeoutMs) => new KeyvStore(store, { namespace: 'default', timeoutMs, bytesMax }),
};

adapters['unstorage with bytesMax'] = {
  ...adapters['unstorage'],
  open: (store, timeoutMs) => balsaDriver({ store, namespace: 'default', timeoutMs, bytesMax }),
};

function ofAdd({ timeoutMs, ...bounds } = {}) {
  return { ...bounds, callTimeoutMs: timeoutMs };
}

export const queue: Subject = {
  open: (store, callTimeoutMs) => openQueue(store, 'q', { callTimeoutMs }),
  calls: {
    add: (jobs, bounds) => jobs.add(1, ofAdd(bounds)),
    addMany: (jobs, bounds) => jobs.addMany([1, 2], ofAdd(bounds)),
    schedule: (jobs, bounds) => jobs.schedule('daily', '@daily', ofAdd(bounds)),
    unschedule: (jobs, bounds) => jobs.unschedule('daily', bounds),
    schedules: (jobs, bounds) => jobs.schedules(bounds),
    counts: (jobs, bounds) => jobs.counts(bounds),
    metrics: (jobs, bounds) => jobs.metrics(bounds),
    job: (jobs, bounds) => jobs.job('a', bounds),
    jobs: (jobs, bounds) => jobs.jobs('waiting', bounds),
    retry: (jobs, bounds) => jobs.retry('a', bounds),
    remove: (jobs, bounds) => jobs.remove('a', bounds),
    clear: (jobs, bounds) => jobs.clear(bounds),
    result: (jobs, bounds) =>
      jobs
        .result('a', bounds)
        .catch((error) => error.code === 'RAFT_NO_JOB' || Promise.reject(error)),
    cancel: (jobs, bounds) => jobs.cancel('a', bounds),
    pause: (jobs, bounds) => jobs.pause(bounds),
    resume: (jobs, bounds) => jobs.resume(bounds),
    isPaused: (jobs, bounds) => jobs.isPaused(bounds),
    setLimits: (jobs, bounds) => jobs.setLimits({ activeMax: 1 }, bounds),
    limits: (jobs, bounds) => jobs.limits(bounds),
  },
  others: ['work'],
};

export const queueFunctions = { listQueues, queuePrometheus };

export interface Ending {
  readonly name: string;
  readonly error: { code?: string; details?: { outcome?: string; timeoutMs?: number } } | undefined;
  readonly tookMs: number;
}

export async function endingOf(name: string, call: () => Promise<unknown>): Promise<Ending> {
  const beganMs = performance.now();
  const error = await call().then(
    () => undefined,
    (reason) => reason,
  );
  return { name, error, tookMs: performance.now() - beganMs };
}

/** Calls every method of every adapter concurrently. */
export function callAdapters(store, timeoutMs: number | undefined): Promise<Ending[]> {
  const endings = Object.entries(adapters).flatMap(([adapter, { open, calls }]) => {
    const subject = open(store, timeoutMs);
    return Object.entries(calls).map(([name, call]) => {
      return endingOf(`${adapter} ${name}`, () => call(subject));
    });
  });
  return Promise.all(endings);
}

/** Calls every method of a queue concurrently. */
export function callQueue(store, bounds: object): Promise<Ending[]> {
  const jobs = queue.open(store);
  return Promise.all([
    ...Object.entries(queue.calls).map(([name, call]) => endingOf(name, () => call(jobs, bounds))),
    ...Object.entries(queueFunctions).map(([name, call]) => {
      return endingOf(name, () => call(store, bounds));
    }),
  ]);
}

/** Returns the names of the calls that did not fail with a timeout error that has an outcome. */
export function notTimedOut(endings: readonly Ending[]): string[] {
  return endings
    .filter(({ error }) => error?.code !== 'RAFT_TIMEOUT' || !error.details?.outcome)
    .map(({ name, error }) => `${name}: ${error}`);
}
