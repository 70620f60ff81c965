/**
 * Defines each kind of call whose size is limited. The calls use only the public API, so they run
 * on any release.
 */
import { promisify } from 'node:util';
import { outside } from '../../../src/api/call-context.ts';
import { until } from '../../support/until.ts';

const ttlMs = 3_600_000;
const text = (length: number): string => 'x'.repeat(length);
const keys = (length: number, prefix = 'k'): string[] =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);
const entries = (length: number) => keys(length).map((key) => [key, 1]);

/** Returns entries whose values add up to `bytes`. */
function spread(bytes: number): [string, string][] {
  return keys(16).map((key, at) => [key, text(Math.floor((bytes + at) / 16))]);
}

function setAll(target, list) {
  for (const [key, value] of list) target.set(key, value);
  return target;
}

/** The prefix `m` covers no reserved prefix, which would take a check of its own on etcd. */
const fill = (store, size: number) => Promise.all(keys(size, 'm').map((key) => store.set(key, 1)));

/** What the code of a transaction may do. */
const codes = {
  reads: (tx, size) => tx.getMany(keys(size)).then(() => tx.set('done', 1)),
  writes: (tx, size) => void setAll(tx, entries(size)),
  increments: (tx, size) => void keys(size).map((key) => tx.increment(key)),
  ranges: async (tx, size) => {
    await Promise.all(keys(size).map((key) => tx.count({ prefix: `${key}/` })));
    tx.set('done', 1);
  },
  bytes: (tx, size) => void setAll(tx, spread(size)),
};

/** Each call gets an empty store, and resolves to false or rejects if the size is too large. */
export const calls: Record<string, (stage, size: number) => Promise<unknown>> = {
  getMany: ({ store }, size) => store.getMany(keys(size)),
  'lock: name': async ({ store }, size) => (await store.lock(text(size), { ttlMs })).release(),
  'once: key': ({ store }, size) => store.set('k', 1, { once: text(size) }),
  'once: bytes of the result': ({ store }, size) =>
    store.transaction(() => text(size), { once: { key: 'o', fingerprint: null } }),
};

const writes = {
  'set: key': (store, size, options) => store.set(text(size), 1, options),
  'set: bytes': (store, size, options) => store.set('k', text(size), options),
  'setMany: keys': (store, size, options) => store.setMany(entries(size), options),
  'setMany: bytes': (store, size, options) => store.setMany(spread(size), options),
  deleteMany: (store, size, options) => store.deleteMany(keys(size), options),
  'atomic: writes': (store, size, options) => setAll(store.atomic(), entries(size)).commit(options),
  'atomic: checks': (store, size, options) =>
    keys(size)
      .reduce((write, key) => write.check({ key }), store.atomic().set('done', 1))
      .commit(options),
  move: async (store, limit, options) => {
    const write = store.atomic().move({ prefix: 'm', limit }, 'to/');
    await fill(store, limit);
    return (await write.commit(options)).moved.length === limit;
  },
  'transaction: keys of a range': async (store, size, options) => {
    await fill(store, size);
    await store.transaction(async (tx) => tx.set('n', await tx.count({ prefix: 'm' })), options);
  },
};
for (const [what, code] of Object.entries(codes)) {
  writes[`transaction: ${what}`] = (store, size, options) =>
    store.transaction((tx) => code(tx, size), options);
}
for (const [what, write] of Object.entries(writes)) {
  calls[what] = ({ store }, size) => write(store, size, {});
  const once = what.startsWith('transaction') ? { key: 'o', fingerprint: null } : 'o';
  calls[`${what}, with once`] = ({ store }, size) => write(store, size, { once });
  calls[`${what}, with a lock`] = async ({ store }, size) => {
    await using lock = await store.lock('lock', { ttlMs });
    return await write(store, size, { lock });
  };
}
calls['submit: bytes'] = async ({ store }, size) =>
  'machine' in store && (await store.machine('list').submit(text(size)));

// ── the queue ──

/** Runs the code in `finish` of a job with these options. */
async function finishing(queue, options, code): Promise<void> {
  await queue.add(0, options);
  await new Promise((resolve, reject) => {
    const worker = queue.work((job) => {
      const closed = outside(() => worker.close());
      const finished = job.finish((tx) => code(tx, job));
      closed.then(() => finished).then(resolve, reject);
      return finished;
    });
  });
}

async function addAll(queue, ids: readonly (string | undefined)[], options = {}) {
  const results = await Promise.allSettled(
    ids.map((id) => queue.add(1, { ...(id && { id }), ...options })),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

function addAgain({ store, queue }, ids: readonly string[]): Promise<void> {
  return store.transaction((tx) => addAll(queue, ids, { tx }).then(() => tx.set('done', 1)));
}

Object.assign(calls, {
  'queue: name': async ({ store, load }, size) =>
    (await load('queue')).openQueue(store, text(size)).add(1),
  'add: bytes': ({ queue }, size) => queue.add(text(size)),
  'add: id': ({ queue }, size) => queue.add(1, { id: text(size) }),
  'add: group': ({ queue }, size) => queue.add(1, { group: text(size) }),
  addMany: ({ queue }, size) => queue.addMany(keys(size)),
  'schedule: name': ({ queue }, size) => queue.schedule(text(size), '@yearly'),
  'schedule: bytes': ({ queue }, size) => queue.schedule('s', '@yearly', { data: text(size) }),
  'jobs: limit': ({ queue }, limit) => queue.jobs('waiting', { limit }),
  'add in a transaction: generated ids': async (stage, size) =>
    addAgain(stage, await stage.queue.addMany(keys(size))),
});

const additions = {
  'no ids': (queue, tx, size) => addAll(queue, Array(size).fill(undefined), { tx }),
  'new ids': (queue, tx, size) => addAll(queue, keys(size), { tx }),
  'a list': (queue, tx, size) => queue.addMany(keys(size), { tx }),
  'a delayed list': (queue, tx, size) => queue.addMany(keys(size), { tx, delayMs: ttlMs }),
  'a kept group': (queue, tx, size) => queue.addMany(keys(size), { tx, keepMs: ttlMs, group: 'g' }),
  replacements: (queue, tx, size) => addAll(queue, keys(size), { tx, replace: true }),
};
for (const [what, code] of Object.entries(codes)) {
  additions[`${what} beside a new id`] = (queue, tx, size) =>
    queue.add(1, { id: 'new', tx }).then(() => code(tx, size));
  for (const [job, options] of Object.entries({
    plain: {},
    named: { id: 'a' },
    kept: { keepMs: ttlMs },
  })) {
    calls[`finish of a ${job} job: ${what}`] = ({ queue }, size) =>
      finishing(queue, options, (tx) => code(tx, size));
  }
  calls[`finish that adds its own id: ${what}`] = ({ queue }, size) =>
    finishing(queue, {}, (tx, { id }) => queue.add(1, { id, tx }).then(() => code(tx, size)));
  calls[`finish in the last attempt: ${what}`] = async ({ queue }, size) => {
    await queue.add(0, { backoffMs: 0 });
    await new Promise((resolve) => {
      const worker = queue.work(({ attempt }) => {
        if (attempt === 2) resolve(outside(() => worker.close()));
        throw new Error('not yet');
      });
    });
    await finishing(queue, { delayMs: ttlMs }, (tx) => code(tx, size));
  };
}
for (const [what, add] of Object.entries(additions)) {
  calls[`add in a transaction: ${what}`] = ({ store, queue }, size) =>
    store.transaction((tx) => add(queue, tx, size));
  calls[`add in finish: ${what}`] = ({ queue }, size) =>
    finishing(queue, {}, (tx) => add(queue, tx, size));
}

/** The options and the handler that bring a job into each state. */
const states = {
  waiting: [{}],
  delayed: [{ delayMs: ttlMs }],
  active: [{}, (done: Promise<void>) => done],
  failed: [{ attemptsMax: 1 }, () => Promise.reject('no')],
  completed: [{ keepMs: ttlMs }, () => {}],
} as const;
for (const [state, [options, handler]] of Object.entries(states)) {
  calls[`add in a transaction: ids of ${state} jobs`] = async (stage, size) => {
    const { queue } = stage;
    await addAll(queue, keys(size), options);
    const count = state === 'completed' ? 'completedTotal' : state;
    const reached = until(async () => (await queue.metrics())[count] === size);
    const done = reached.then(() => addAgain(stage, keys(size)));
    await using _ = handler && queue.work(() => handler(done), { concurrency: size });
    await done;
  };
}
for (const method of ['retry', 'remove', 'cancel']) {
  calls[`${method} in a transaction`] = async ({ store, queue }, size) => {
    // Without `cancel`, a release has no option `tx`, and may ignore it.
    if (!queue.cancel) return false;
    await addAll(queue, keys(size), { delayMs: ttlMs });
    return await store.transaction((tx) =>
      Promise.all(keys(size).map((id) => queue[method](id, { tx }))),
    );
  };
}

// ── the cache and the adapters ──

const ofCache = {
  key: (cache, size) => cache.set(text(size), 1),
  bytes: (cache, size) => cache.set('k', text(size)),
  tags: (cache, size) => cache.set('k', 1, { tags: keys(size) }),
  'invalidate in a transaction': (cache, size, store) =>
    store.transaction((tx) => cache.invalidate(keys(size), { tx })),
  'delete in a transaction': (cache, size, store) =>
    store.transaction((tx) => Promise.all(keys(size).map((key) => cache.delete(key, { tx })))),
};
for (const [what, call] of Object.entries(ofCache)) {
  calls[`cache: ${what}`] = async ({ store, load }, size) =>
    call((await load('cache')).openCache(store, 'c', { bytesMax: 2 ** 23 }), size, store);
}

const saveIn = (sessions, id: string, value: string) =>
  promisify(sessions.set).call(sessions, id, { cookie: {}, value });

const adapters = {
  keyv: ({ KeyvStore }, store, key, value) =>
    new KeyvStore(store, { namespace: 'default' }).set(key, value),
  level: ({ BalsaLevel }, store, key, value) =>
    new BalsaLevel(store, { namespace: 'default' }).put(key, value),
  unstorage: ({ balsaDriver }, store, key, value) =>
    balsaDriver({ store, namespace: 'default' }).setItem(key, value, {}),
  'express-session': ({ SessionStore }, store, key, value) =>
    saveIn(new SessionStore(store), key, value),
  'fastify-session': ({ FastifySessionStore }, store, key, value) =>
    saveIn(new FastifySessionStore(store), key, value),
};
for (const [name, set] of Object.entries(adapters)) {
  calls[`${name}: key`] = async ({ store, load }, size) =>
    set(await load(name), store, text(size), 'v');
  calls[`${name}: bytes`] = async ({ store, load }, size) =>
    set(await load(name), store, 'k', text(size));
}
const items = (size: number) => keys(size).map((key) => ({ type: 'put', key, value: 'v' }));
Object.assign(calls, {
  'level: batch': async ({ store, load }, size) =>
    new (await load('level')).BalsaLevel(store, { namespace: 'default' }).batch(items(size)),
  'keyv: setMany': async ({ store, load }, size) =>
    new (await load('keyv')).KeyvStore(store, { namespace: 'default' }).setMany(items(size)),
});
