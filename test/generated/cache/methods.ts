/** Executes the cache calls that `calls.ts` generates. */
import { allEntries } from '../../support/whole-store.ts';
import { type Client, isRefused, type Methods, ownError } from '../agent.ts';
import type { Call } from '../dice.ts';
import type { LoadSpec } from './calls.ts';
import { fingerprintOf, valueFrom } from './values.ts';

export const cacheName = 'pages';
/** The prefix of the keys that the program writes directly. */
export const ownPrefix = 'own/';
/** `getOrLoad` is timed in timer ticks, so that the time a client spends paused doesn't count. */
export const tickMs = 100;

const fillPrefix = `${ownPrefix}fill/`;
/** The names of other caches whose keys sort next to this cache's. */
const neighbours = ['page', 'pages/e', 'pages0'];

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** A value that the codec of the store accepts. */
const filler = (store, length: number) =>
  store.info().codec === 'bytes' ? Buffer.alloc(length) : 'x'.repeat(length);

function open({ store, caches, handles, emit }: Client, { handle, args, options }: Call): void {
  const [bytesMax, limits] = args;
  const onError = ({ code, message }) => emit('error', handle, { code, message });
  const all = { ...options, bytesMax, ...(options?.onError && { onError }) };
  const told = withLeaseEvents(store, (type, id) => emit(type, handle, { id }));
  handles.set(handle, caches.openCache(told, cacheName, all, limits));
}

/** Wraps a store to report when leases open and end, because a store can't list its leases. */
function withLeaseEvents(store, tell: (type: string, id: string) => void) {
  async function lease(options) {
    const opened = await store.lease(options);
    const end = () => tell('lease ended', opened.id);
    tell('lease', opened.id);
    if (opened.signal.aborted) end();
    else opened.signal.addEventListener('abort', end);
    return opened;
  }
  return new Proxy({}, { get: (_, name) => (name === 'lease' ? lease : store[name]?.bind(store)) });
}

function plain({ handles }: Client, { method, handle, args, options }: Call) {
  return handles.get(handle)[method.slice('cache.'.length)](...args, ...(options ? [options] : []));
}

function set(client: Client, call: Call) {
  const value = valueFrom(call.args[1]);
  const result = plain(client, { ...call, args: [call.args[0], value] });
  // Overwrite the bytes, to check that the cache has already copied them.
  if (value instanceof Uint8Array) value.fill(0);
  return result;
}

function loadOf({ handles, emit }: Client, { handle, args }: Call): (key: string) => unknown {
  const [wanted, spec] = args as [string, LoadSpec];
  const { serial, ms, throws } = spec;
  const end = (key: string) => {
    emit('loaded', handle, { serial });
    if (throws) throw Object.assign(ownError('thrown'), { serial });
    return key === wanted ? valueFrom(spec) : 'the value of another key';
  };
  const hang = (resolve) => {
    if (handles.has('no load hangs')) resolve();
    else handles.set('hanging', [...(handles.get('hanging') ?? []), resolve]);
  };
  return (key) => {
    emit('load', handle, { serial });
    if (ms === undefined) return end(key);
    if (ms === 'hangs') return new Promise(hang).then(() => end(key));
    return (ms === 0 ? Promise.resolve() : sleep(ms)).then(() => end(key));
  };
}

/** Calls `getOrLoad`. An error from the load function is reported as a result. */
async function getOrLoad(client: Client, call: Call) {
  let ticks = 0;
  const timer = setInterval(() => ticks++, tickMs);
  try {
    const value = await plain(client, { ...call, args: [call.args[0], loadOf(client, call)] });
    return { value: fingerprintOf(value), ticks };
  } catch (error) {
    if (error.code !== 'thrown') throw error;
    return { value: `error ${error.serial}`, ticks };
  } finally {
    clearInterval(timer);
  }
}

function endLoads({ handles }: Client, { args: [isForGood] }: Call): void {
  if (isForGood) handles.set('no load hangs', true);
  for (const resolve of handles.get('hanging')?.splice(0) ?? []) resolve();
}

/** Makes a call that accepts `tx`, and emits an event before the transaction commits. */
function change(client: Client, call: Call) {
  const { store, emit, outside } = client;
  const { tx: ending, ...options } = call.options ?? {};
  if (!ending) return plain(client, call);
  const key = `${ownPrefix}${call.serial}`;
  let attempts = 0;
  return store.transaction(async (tx) => {
    await tx.get(key);
    if (client.isCurrent && !(await isRefused(() => plain(client, { ...call, options }))))
      throw new Error('A call without tx was not refused.');
    const result = await plain(client, { ...call, options: { ...options, tx } });
    tx.delete(key);
    if (ending === 'repeats' && attempts++ === 0)
      await outside(() => store.set(key, filler(store, 1)));
    if (ending === 'waits') await sleep(40);
    if (ending === 'throws') throw ownError('thrown');
    emit('committing', call.handle, { serial: call.serial });
    return result;
  });
}

/** Fills the store, leaving about `freeBytes` free. */
async function fillStore({ store }: Client, { args: [freeBytes], serial }: Call): Promise<void> {
  const spare = Array.from({ length: freeBytes / 500 }, (_, at) => `${fillPrefix}spare ${at}`);
  const isStored = (key: string, length: number) =>
    store.set(key, filler(store, length)).then(
      () => true,
      (error) => (error.code === 'RAFT_OVERLOADED' ? false : Promise.reject(error)),
    );
  await Promise.all(spare.map((key) => isStored(key, 450)));
  const longest = Math.min(store.info().valueBytesMax - 20, 16_000);
  for (let [length, count, inRow] = [longest, 0, 0]; length > 1; count += 1) {
    inRow = (await isStored(`${fillPrefix}${serial}/${count}`, length)) ? inRow + 1 : 0;
    if (inRow === 0) length >>= 2;
    // Another client has freed space in the meantime.
    if (inRow > 4) length = longest;
  }
  if (spare.length > 0) await store.deleteMany(spare);
}

/** Prepares the store, and resolves to the settings that the model needs. */
async function begin({ store, caches }: Client) {
  const absent = new Set();
  const get = (_, name) => (absent.has(name) ? undefined : store[name]?.bind(store));
  const view = new Proxy({}, { get });
  for (const name of neighbours) {
    await caches.openCache(view, name, { bytesMax: 8_192 }).set('k0', 1, { tags: ['t0'] });
  }
  // A delayed hit report from these handles would look like a write by the cache under test.
  absent.add('atomic');
  for (const key of ['k0', `balsa-cache/v1/${cacheName}`]) await store.set(key, filler(store, 1));
  const { codec, valueBytesMax } = store.info();
  return { codec, valueBytesMax };
}

async function snapshot({ store }: Client) {
  const { revision } = await store.atomic().commit();
  const entries = [];
  for await (const entry of allEntries(store, { revision })) entries.push(entry);
  return { revision, entries };
}

export const cacheMethods: Methods = {
  openCache: open,
  'cache.get': async (client, call) => ({ value: fingerprintOf(await plain(client, call)) }),
  'cache.set': set,
  'cache.getOrLoad': getOrLoad,
  'cache.delete': change,
  'cache.invalidate': change,
  'cache.clear': plain,
  'cache.stats': plain,
  'cache.endLoads': endLoads,
  'cache.fillStore': fillStore,
  'cache.emptyStore': ({ store }) => store.delete({ prefix: fillPrefix }),
  'cache.begin': begin,
  'cache.snapshot': snapshot,
};
