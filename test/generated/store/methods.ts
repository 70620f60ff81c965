/** Executes the store calls that `calls.ts` generates. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type Client, isRefused, type Methods, ownError } from '../agent.ts';
import type { Call } from '../dice.ts';

/**
 * Makes a call on the store. A write that has the handle of a `withLock` call uses that call's
 * fenced store, or else the store itself from within the callback, which must fence it too.
 */
function onStore(make: (store, call: Call, client: Client) => unknown): Methods[string] {
  return (client, call) => {
    const { locked = client.store, inCallback } = client.handles.get(call.handle) ?? {};
    // The context does not fence a write that has its own locks.
    return call.isInCallback && inCallback && client.isCurrent && !call.options?.lock
      ? inCallback(make, client.store, call, client)
      : make(locked, call, client);
  };
}

async function plain(target, { method, args, options }: Call) {
  const result = target[method](...args, ...(options ? [options] : []));
  if (!result?.[Symbol.asyncIterator]) return result;
  const all = [];
  for await (const one of result) all.push(one);
  return all;
}

/** A call without a new value deletes the key. An earlier release rejects `deletion` as a value. */
function cas(store, { args: [key, expected, value], options }: Call, client: Client) {
  const swap = (next) => store.cas(key, expected, next, options);
  return swap(value ?? Symbol.for('balsa.deletion')).catch((error) =>
    !client.isCurrent && error.code === 'RAFT_VALUE_NOT_CLONEABLE'
      ? swap(value)
      : Promise.reject(error),
  );
}

function atomic(store, call: Call) {
  const write = store.atomic();
  for (const { method, args, options } of call.steps) write[method](...args, options);
  return write.commit(call.options);
}

/** Runs a transaction, and resolves to the values that its steps have read. */
function transaction(store, call: Call, client: Client) {
  return store.transaction(async (tx) => {
    const reads = [];
    for (const step of call.steps) {
      if (step.method === 'throw') throw ownError('thrown');
      if (step.method === 'missingAwait') return void tx.get(...step.args).catch(() => {});
      reads.push(await performStep(tx, step, client));
    }
    return reads;
  }, call.options);
}

async function performStep(tx, step: Call, client: Client) {
  const [first] = step.args;
  const onStoreItself = () => storeMethods[first.method](client, first);
  if (step.method === 'withoutTx') return await isRefused(onStoreItself);
  if (step.method === 'outside') return await isRefused(() => client.outside(onStoreItself));
  if (step.method === 'deleteRange') return tx.delete(first);
  const read = await plain(tx, step);
  return step.method === 'entries' ? read.map(({ key, value }) => [key, value]) : read;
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
      new Promise((finish) => {
        const held = { locked, inCallback: AsyncLocalStorage.snapshot() };
        const end = () => {
          held.inCallback = undefined;
          finish();
        };
        // Aborting the call only signals the callback, which holds the lock until it returns.
        signal.addEventListener('abort', end);
        held.release = () => Promise.all([end(), ended]);
        hold(client, handle, signal, held);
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
  ...Object.fromEntries(plainMethods.map((method) => [method, onStore(plain)])),
  ...{ cas: onStore(cas), atomic: onStore(atomic), transaction: onStore(transaction) },
  ...{ lock, withLock, lease, watch },
  ref: ({ store }) => void store.ref(),
  unref: ({ store }) => void store.unref(),
  close: ({ store }) => store.close(),
  ...{ release, closeLease: release, closeWatch: release },
};
