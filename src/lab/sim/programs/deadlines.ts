/**
 * A simulator workload that checks key expiry. It writes many keys with TTLs, observes them through
 * reads and a watch, and compares what it sees with true (virtual) time. A key must never expire
 * early, and must be gone soon after its expiry time:
 *
 *     call ── response ───────── call + ttlMs ── response + ttlMs ── 1 ms ───>
 *             the key must exist                                             it must be gone
 *
 * There is one exception. A jump of the wall clock around a restart of the process may shift an
 * expiry time, but by no more than the size of the jump.
 */

import type { RevisionChanges, StoreEntry } from '../../../api/store.ts';
import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { listOf, longTimeout, markOf, type Program } from './program.ts';
import { Watcher } from './watcher.ts';

interface Write {
  readonly calledMs: number;
  /** The key's TTL, or Infinity if it does not expire. */
  readonly ttlMs: number;
  /** When the write was first known to have been applied. */
  doneMs: number;
}

const never = Number.POSITIVE_INFINITY;
const shortMsMax = 2_000;
const hourMs = 3_600_000;
/** The tolerance for expiry times, which are rounded up to integer ms. */
const slackMs = 1.001;
/**
 * The tolerance on an idle cluster. With no other writes, the leader has to commit an extra entry
 * to delete a key.
 */
const idleSlackMs = 300;
/** The interval at which the main thread checks the wall clock for jumps. */
const wallClockCheckMs = 1_000;
const prefix = 'token/';
const notEarly = 'a key never ends early';
const notLate = 'a key is gone soon after its time';

export async function deadlines(program: Program): Promise<void> {
  const { plan } = program;
  const checker = new DeadlineChecker(program);
  const watcher = new Watcher(program, { prefix, onChanges: (told) => checker.changed(told) });

  await Promise.all([
    program.repeat(plan.pauseMs, (store) => {
      const length = program.prng.int(1, plan.count);
      return Promise.all(Array.from({ length }, () => checker.write(store)));
    }),
    // A read must wait for an expired key to be deleted, even if nobody else writes.
    program.repeat(plan.pauseMs / 4, (store, thread) => checker.read(store, thread)),
    program.repeat(plan.pauseMs, async (store) => {
      const calledMs = program.nowMs;
      if (isRaftError(await program.attempt('probe', store.set('probe', 0)))) return;
      if (store === program.world.clients[0]?.store) {
        checker.probes.push({ calledMs, doneMs: program.nowMs });
      }
      const entries = await program.attempt('entries', listOf(store.entries({ prefix })));
      if (!isRaftError(entries)) checker.found(entries, calledMs);
    }),
    // Keys that expired while the store was closed must be gone for the first read, without any
    // write.
    program.repeat(plan.pauseMs / 4, async (store) => {
      const { atMs = 0, untilMs = 0 } = program.world.host.downtimes.at(-1) ?? {};
      if (atMs === 0 || program.nowMs > untilMs + plan.pauseMs / 2) return;
      const entries = await program.attempt('entries', listOf(store.entries({ prefix })));
      if (!isRaftError(entries)) checker.found(entries, untilMs);
    }),
  ]);

  await program.healed;
  const thread = program.anyThread();
  await program.sleep(thread, shortMsMax + 2 * idleSlackMs);
  const entries = await program.mustSucceed('a cluster at rest serves reads', 'entries', () => {
    return listOf(thread.store.entries({ prefix }, longTimeout));
  });
  checker.found(entries, program.nowMs - idleSlackMs);
  await watcher.finish(entries.map((entry) => ({ ...entry, mark: markOf(entry.value) })));
}

class DeadlineChecker {
  /**
   * The acknowledged writes of the main thread. Each shows that the thread could reach the nodes,
   * and so could also have reported a wall-clock jump to them.
   */
  readonly probes: { readonly calledMs: number; readonly doneMs: number }[] = [];
  readonly #program: Program;
  /**
   * All writes, by the unique number in their value. Number 0 represents a counter that was
   * recreated after it expired.
   */
  readonly #writes = new Map<number, Write>([[0, { calledMs: 0, ttlMs: hourMs, doneMs: never }]]);
  /** The latest write to each key, according to the watch. */
  readonly #watched = new Map<string, Write | undefined>();

  constructor(program: Program) {
    this.#program = program;
  }

  /** Writes a random key. Keys are reused, so expiry times get shortened, extended and removed. */
  async write(store: Client): Promise<void> {
    const program = this.#program;
    const { prng, plan } = program;
    const ttlMs = prng.chance(0.8) ? prng.int(1, shortMsMax) : prng.pick([hourMs, never]);
    const value = program.value();
    const write = { calledMs: program.nowMs, ttlMs, doneMs: never };
    this.#writes.set(markOf(value), write);
    const key = `${prefix}${prng.int(1, 3 * plan.count)}`;
    const expiry = ttlMs === never ? {} : { ttlMs };
    if (prng.chance(0.1)) return await this.#count(store, markOf(value), expiry);
    const call = store.set(key, value, expiry);
    if (!isRaftError(await program.attempt(`set ${key} for ${ttlMs} ms`, call))) this.#done(value);
  }

  /** Increments a new counter twice. Only the increment that creates the key may set its TTL. */
  async #count(store: Client, mark: number, expiry: { readonly ttlMs?: number }): Promise<void> {
    const program = this.#program;
    const key = `${prefix}sum ${mark}`;
    const what = `increment ${key}`;
    if (isRaftError(await program.attempt(what, store.increment(key, mark, expiry)))) return;
    this.#done(mark);
    await program.attempt(what, store.increment(key, 0, { ttlMs: hourMs }));
  }

  /** Reads the key that expires next, just after its expiry time. */
  async read(store: Client, thread: SimClient): Promise<void> {
    const program = this.#program;
    const endOf = (write?: Write): number => (write ? write.doneMs + write.ttlMs : never);
    const [next] = [...this.#watched].sort(([, one], [, other]) => endOf(one) - endOf(other));
    if (next === undefined) return;
    // A leader whose disk stays full cannot delete the key, and still returns it.
    if (program.world.setup.options.disk !== undefined) return;
    const [key, write] = next;
    const waitMs = endOf(write) + 2 * slackMs - program.nowMs;
    if (waitMs > program.plan.pauseMs) return;
    await program.sleep(thread, Math.max(0, waitMs));
    const calledMs = program.nowMs;
    const read = program.prng.chance(0.5)
      ? listOf(store.entries({ prefix }))
      : store.entry(key).then((entry) => (entry ? [entry] : []));
    const entries = await program.attempt(`read ${key}`, read);
    if (!isRaftError(entries)) this.found(entries, calledMs);
  }

  /** Handles changes from the watch, and checks that no key expired early. */
  changed({ changes }: RevisionChanges): void {
    const { nowMs } = this.#program;
    for (const { type, key, value } of changes) {
      const write = this.#watched.get(key);
      this.#watched.set(key, type === 'set' ? this.#done(value) : undefined);
      if (type === 'set' || write === undefined) continue;
      this.#program.world.countCoverage('key expired');
      const livedMs = nowMs - write.calledMs;
      if (livedMs + this.#movedMs(write, 'ahead') >= write.ttlMs) continue;
      const text =
        `The key ${key} had a TTL of ${write.ttlMs} ms, ` +
        `but expired after only ${livedMs.toFixed(3)} ms.`;
      this.#program.report(notEarly, text);
    }
  }

  /** Checks that none of these entries, which were read at `atMs` or later, should have expired. */
  found(entries: readonly StoreEntry[], atMs: number): void {
    for (const { key, value } of entries) {
      const write = this.#done(value);
      const livedMs = atMs - write.doneMs;
      if (livedMs <= write.ttlMs + slackMs + this.#movedMs(write, 'back')) continue;
      const text =
        `The key ${key} had a TTL of ${write.ttlMs} ms, ` +
        `but still existed after ${livedMs.toFixed(3)} ms.`;
      this.#program.report(notLate, text);
    }
  }

  #done(value: unknown): Write {
    const write = this.#writes.get(markOf(value));
    if (write === undefined)
      throw new RangeError(`The store returned value ${markOf(value)}, which no client wrote.`);
    write.doneMs = Math.min(write.doneMs, this.#program.nowMs);
    return write;
  }

  /**
   * Returns how far a write's expiry time may have shifted in one direction: the sum of the
   * wall-clock jumps that a restarted process cannot distinguish from time during which the store
   * was closed.
   */
  #movedMs({ calledMs }: Write, way: 'ahead' | 'back'): number {
    const { jumps, downtimes } = this.#program.world.host;
    const sign = way === 'ahead' ? 1 : -1;
    const unseen = jumps.filter(({ atMs }) => {
      const next = downtimes.find(({ untilMs }) => untilMs >= atMs);
      if (next === undefined || (downtimes.at(-1)?.untilMs ?? 0) < calledMs) return false;
      const told = this.probes.find((probe) => probe.calledMs > atMs + wallClockCheckMs);
      return told === undefined || told.doneMs + wallClockCheckMs > next.atMs;
    });
    return unseen.reduce((sum, { byMs }) => sum + Math.max(0, sign * byMs), 0);
  }
}
