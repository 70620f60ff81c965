/** Random steps with one lock and one watched key, for any engine, and what must hold after them. */
import { pick as pickBySeed, type Rounds } from '../lab/test/rounds.js';

const ignore = () => {};

/** `run` calls its work with the store of a client. Outside of `simulate`, give a seeded `pick`. */
export function waitersOf(store, run, pick = pickBySeed): Omit<Rounds, 'count'> {
  /** The calls of `lock` that wait or hold, and the watches that are open. */
  const [callers, watchers] = [new Set(), new Set()];
  const on = (name, work) => void run(name, work).catch(ignore);
  const lock = (name) =>
    on(name, async (own) => {
      const caller = { name, controller: new AbortController() };
      const limit = pick([{}, {}, {}, { timeoutMs: pick([1, 5, 30]) }]);
      callers.add(caller);
      try {
        caller.lock = await own.lock('l', { ...limit, signal: caller.controller.signal });
        const { signal } = caller.lock;
        if (!signal.aborted) await new Promise((end) => signal.addEventListener('abort', end));
      } finally {
        callers.delete(caller);
      }
    });
  const holder = () => [...callers].find((caller) => caller.lock);
  const release = () => {
    const { name, lock } = holder() ?? {};
    if (lock) on(name, () => lock.release());
  };
  /** It is often the next in line, which leaves just as it gets the lock. */
  const abort = () => {
    const waiting = [...callers].filter((caller) => !caller.lock);
    const caller = pick([waiting[0], pick(waiting)]);
    if (caller) on(caller.name, () => caller.controller.abort());
  };
  const handOver = () => [release(), abort()];
  const breakLock = (name) => on(name, (own) => own.breakLock('l'));
  const write = (name) => on(name, (own) => (pick([0, 1, 1]) ? own.set('w', 1) : own.delete('w')));
  /** It replaces the watch of its client. After a compaction it reads the key again. */
  const watch = (name) =>
    on(name, async (own) => {
      for (const other of watchers) if (other.name === name) other.controller.abort();
      const watcher = { name, controller: new AbortController() };
      const { signal } = watcher.controller;
      watchers.add(watcher);
      while (!signal.aborted) {
        try {
          const { revision: since } = await own.atomic().commit();
          watcher.revision = (await own.entry('w'))?.revision;
          for await (const { changes } of own.watch('w', { since, signal }))
            watcher.revision = changes[0].type === 'set' ? changes[0].revision : undefined;
        } catch (error) {
          if (error.code === 'RAFT_STOPPED') break;
        }
      }
      watchers.delete(watcher);
    });

  async function stalled(): Promise<string | false> {
    const [[line], entry] = await Promise.all([store.locks(), store.entry('w')]);
    const inLine = line ? line.waiters + 1 : 0;
    if (inLine !== callers.size) return `${callers.size} callers have ${inLine} places in the line`;
    if (line?.token !== holder()?.lock.token) return `nobody knows of the token ${line?.token}`;
    const behind = [...watchers].find(({ revision }) => revision !== entry?.revision);
    return (
      behind !== undefined && `${behind.name} is at ${behind.revision}, not ${entry?.revision}`
    );
  }

  const onCrash = (name) => {
    for (const set of [callers, watchers])
      for (const one of set) if (one.name === name) set.delete(one);
  };
  const steps = [lock, lock, lock, lock, release, abort, handOver, breakLock, write, write, watch];
  return { names: ['a', 'b', 'c'], steps, onCrash, stalled };
}
