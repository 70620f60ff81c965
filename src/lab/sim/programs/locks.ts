/**
 * A simulator workload that checks the store's locks. Workers compete for two locks, while other
 * calls write, list and delete keys with the same names, and sometimes break the locks.
 *
 * All threads are simulated, so the workload knows who holds each lock at every moment. It checks
 * that a lock has one holder at a time, that fencing tokens increase, that a wait respects its
 * timeout, and that locks never appear as keys.
 */

import type { Lock } from '../../../api/store.ts';
import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { listOf, longTimeout, type Program } from './program.ts';
import { Watcher } from './watcher.ts';

interface Holder {
  readonly lock: Lock;
  /** The holder's store client. If it is closed, the holder's thread has exited. */
  readonly store: Client;
}

const names = ['user', 'user/ann'];
const keys = ['user', 'user/ann', 'user/ann/mail', 'user/bob'];
/** How long a lock may outlive its process. */
const ttlMs = 500;
/** How long a call may run beyond its timeout. */
const lateMs = 50;
const separateFromKeys = 'locks never meet data';

export async function locks(program: Program): Promise<void> {
  const { prng, plan } = program;
  const checker = new LockChecker(program);
  const isData = (key: string): void => {
    if (!keys.includes(key))
      program.report(separateFromKeys, `The store returned the key ${key}, which no client wrote.`);
  };
  const watcher = new Watcher(program, {
    prefix: 'user',
    onChanges: ({ changes }) => {
      for (const { key } of changes) isData(key);
    },
  });
  const useData = async (store: Client): Promise<void> => {
    const key = prng.pick(keys);
    if (prng.chance(0.7)) await program.attempt(`set ${key}`, store.set(key, 0));
    else await program.attempt('delete', store.delete({ prefix: 'user' }));
    const found = await program.attempt('keys', listOf(store.keys({ prefix: 'user' })));
    if (!isRaftError(found)) found.forEach(isData);
  };
  const crowd = (_store: Client, thread: SimClient): Promise<unknown> =>
    Promise.all(Array.from({ length: prng.int(1, plan.count) }, () => checker.work(thread)));

  await Promise.all([
    program.repeat(plan.pauseMs, crowd),
    program.repeat(plan.pauseMs, crowd),
    program.repeat(plan.pauseMs / 4, (_store, thread) => checker.work(thread)),
    program.repeat(plan.pauseMs, useData),
    prng.chance(0.5) && program.repeat(plan.pauseMs, (store) => checker.breakOne(store)),
  ]);

  await program.healed;
  const { store } = program.anyThread();
  const data = keys.map((key) => [key, 0] as const);
  await program.mustSucceed(separateFromKeys, 'setMany', () => store.setMany(data, longTimeout));
  for (const name of names) {
    const free = 'a lock that nobody holds is free';
    const lock = await program.mustSucceed(free, name, () =>
      store.lock(name, { ...longTimeout, ttlMs }),
    );
    await program.attempt(`release ${name}`, lock.release());
  }
  await watcher.finish();
}

class LockChecker {
  readonly #program: Program;
  readonly #holders = new Map<string, Holder>();
  /** The last fencing token of each lock. */
  readonly #tokens = new Map<string, number>();
  /**
   * The tokens of locks that somebody has tried to break. The holder of such a lock may learn late
   * that it was broken, or even that it was granted.
   */
  readonly #broken = new Set<number>();

  constructor(program: Program) {
    this.#program = program;
  }

  /** Acquires a lock, holds it briefly, and releases it. */
  async work(thread: SimClient): Promise<void> {
    const program = this.#program;
    const { prng } = program;
    const { store } = thread;
    const name = prng.pick(names);
    const timeoutMs = prng.pick([20, 300, 2_000]);
    const alarm = this.#alarm(thread, timeoutMs);
    const lock = await program.attempt(`lock ${name}`, store.lock(name, { timeoutMs, ttlMs }));
    alarm[Symbol.dispose]();
    if (isRaftError(lock)) return;
    const holder = { lock, store };
    if (this.#holds(holder)) this.#taken(holder);
    await program.sleep(thread, prng.next() * prng.pick([1, 1, 50]));
    if (lock.signal.aborted && this.#holds(holder)) {
      program.report(
        'a lock stays with its holder',
        `The holder of the lock ${name} lost it unexpectedly: ${lock.signal.reason}`,
      );
    }
    if (this.#holders.get(name) === holder) this.#holders.delete(name);
    await program.attempt(`release ${name} ${lock.token}`, lock.release());
  }

  async breakOne(store: Client): Promise<void> {
    const program = this.#program;
    const listed = await program.attempt('locks', store.locks());
    if (isRaftError(listed)) return;
    for (const { name, token } of listed.filter((info) => names.includes(info.name))) {
      this.#broken.add(token);
      const isBroken = await program.attempt(`break ${token}`, store.breakLock(name, { token }));
      if (isBroken === true) program.world.countCoverage('lock broken');
    }
  }

  /**
   * Reports a violation if a wait outlasts its timeout. The grace period is a second timer, so that
   * it does not start until a stalled thread has resumed.
   */
  #alarm({ clock }: SimClient, timeoutMs: number): Disposable {
    let timer = clock.setTimer(timeoutMs, () => {
      timer = clock.setTimer(lateMs, () => {
        this.#program.report(
          'a wait for a lock ends in time',
          `A lock() call was still waiting after its timeout of ${timeoutMs} ms.`,
        );
      });
    });
    return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
  }

  #holds({ lock, store }: Holder): boolean {
    return !store.isClosed && !this.#broken.has(lock.token);
  }

  #taken(holder: Holder): void {
    const { name, token } = holder.lock;
    const other = this.#holders.get(name);
    if (other !== undefined && this.#holds(other)) {
      const text =
        `The lock ${name} has two holders, with the ` +
        `fencing tokens ${other.lock.token} and ${token}.`;
      this.#program.report('a lock has one holder', text);
    }
    const before = this.#tokens.get(name) ?? 0;
    if (token <= before)
      this.#program.report(
        'tokens rise',
        `The lock ${name} was granted with fencing token ` +
          `${token} after token ${before}, but tokens must increase.`,
      );
    this.#holders.set(name, holder);
    this.#tokens.set(name, token);
  }
}
