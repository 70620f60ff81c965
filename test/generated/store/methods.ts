/** Executes the store calls that `calls.ts` generates. */
import { type Client, type Methods, ownError } from '../agent.js';
import type { Call } from '../dice.js';

/** A write that has the handle of a `withLock` call uses that call's fenced store. */
const storeOf = ({ store, handles }: Client, { handle }: Call) =>
  handle ? handles.get(handle).locked : store;

async function plain(target, { method, args, options }: Call) {
  const result = target[method](...args, ...(options ? [options] : []));
  if (!result?.[Symbol.asyncIterator]) return result;
  const all = [];
  for await (const one of result) all.push(one);
  return all;
}

/** A call without a new value deletes the key. An earlier release rejects `deletion` as a value. */
function cas(client: Client, { args: [key, expected, value], ...call }: Call) {
  const swap = (next) => storeOf(client, call).cas(key, expected, next, call.options);
  return swap(value ?? Symbol.for('balsa.deletion')).catch((error) =>
    error.code === 'RAFT_VALUE_NOT_CLONEABLE' ? swap(value) : Promise.reject(error),
  );
}

function atomic(client: Client, call: Call) {
  const write = storeOf(client, call).atomic();
  for (const { method, args, options } of call.steps) write[method](...args, options);
  return write.commit(call.options);
}

/** Runs a transaction, and resolves to the values that its steps have read. */
function transaction(client: Client, call: Call) {
  return storeOf(client, call).transaction(async (tx) => {
    const reads = [];
    for (const step of call.steps) {
      if (step.method === 'throw') throw ownError('thrown');
      const read = await plain(tx, step);
      reads.push(step.method === 'entries' ? read.map(({ key, value }) => [key, value]) : read);
    }
    return reads;
  }, call.options);
}

/** Stores a lock or lease under its handle, and emits an event when it ends. */
function hold({ handles, emit }: Client, handle: string, signal: AbortSignal, held: object): void {
  handles.set(handle, held);
  if (signal.aborted) emit('ended', handle);
  else signal.addEventListener('abort', () => emit('ended', handle));
}

async function lock(client: Client, { args, options, handle }: Call) {
  const lock = await client.store.lock(...args, options);
  hold(client, handle, lock.signal, { lock, release: () => lock.release() });
  return lock.token;
}

/** Resolves when the `withLock` callback has started. The callback then waits for `release`. */
function withLock(client: Client, { args, options, handle }: Call) {
  return new Promise((resolve, reject) => {
    const code = (locked, signal) =>
      new Promise((end) => {
        // Aborting the call only signals the callback, which holds the lock until it returns.
        signal.addEventListener('abort', end);
        hold(client, handle, signal, { locked, release: () => Promise.all([end(), ended]) });
        if (signal.aborted) end();
        resolve(locked.token);
      });
    const ended = client.store.withLock(...args, code, options);
    ended.catch(reject);
  });
}

async function lease(client: Client, { options, handle }: Call) {
  const lease = await client.store.lease(options);
  hold(client, handle, lease.signal, { release: () => lease.close() });
  return lease.id;
}

function watch({ store, handles, emit }: Client, { args, options, handle }: Call): void {
  const watch = store.watch(...args, options);
  handles.set(handle, { release: () => watch.return() });
  const read = async () => {
    for await (const { revision, changes } of watch) emit('changes', handle, { revision, changes });
  };
  read().then(
    () => emit('ended', handle),
    ({ code, message }) => emit('ended', handle, { code, message }),
  );
}

const release = async ({ handles }: Client, { handle }: Call) =>
  void (await handles.get(handle).release());

const plainMethods = [
  ...['get', 'peek', 'has', 'ttl', 'entry', 'getMany', 'entries', 'keys', 'count', 'locks'],
  ...['set', 'setMany', 'delete', 'deleteMany', 'increment', 'expire', 'persist'],
  ...['breakLock', 'compact'],
];

export const storeMethods: Methods = {
  ...Object.fromEntries(
    plainMethods.map((method) => [method, (client, call) => plain(storeOf(client, call), call)]),
  ),
  ...{ cas, atomic, transaction, lock, withLock, lease, watch },
  ref: ({ store }) => void store.ref(),
  unref: ({ store }) => void store.unref(),
  close: ({ store }) => store.close(),
  ...{ release, closeLease: release, closeWatch: release },
};
