/**
 * A participant is a long-lived child process that runs workloads on request, for the multi-process
 * benchmarks (`processes`, `queue`, `cache` and `transactions`).
 *
 * The parent (`harness/participant-process.ts`) sends an IPC message with the name of a
 * `Participant` method, called an `order`, and its arguments. The participant responds with the
 * result or the error. Most workloads run for one short time slice and return a rate. The parent
 * can therefore alternate between processes that use different stores, all of which run the same
 * measuring loops.
 *
 * With `shared: true`, several participants use one store. One of them is the host, which runs the
 * nodes, and the others are its clients.
 */
import type { Store } from '../../src/api/store.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';
import type { SharedStore } from '../../src/open-store.ts';
import { type CacheDriver, cacheDriverOf } from './caches.ts';
import { Counters, countersIn, countersInBalsa, type OtherStore } from './counters.ts';
import { assertCount, fill, longTimeouts, outstanding, type PublicEntry, value } from './keys.ts';
import { timeOpening } from './opening.ts';
import { driverOf, type QueueDriver, type QueueName } from './queues.ts';
import { rateOf } from './rate.ts';
import { type SafeCalls, safeCallsOf } from './safe-calls.ts';
import {
  type CallTarget,
  connectEcho,
  connectRedis,
  type RedisInput,
  type ServerCalls,
  serveEcho,
  serverCallsOf,
} from './targets.ts';

export interface ParticipantResponse {
  readonly result?: unknown;
  readonly failure?: string;
}

export interface OpenInput {
  /** The data directory. Default: in memory. */
  readonly dataDir?: string;
  readonly shared: boolean;
  readonly size: number;
  /** The number of worker threads for the nodes. Default: the store's default. */
  readonly threads?: number;
}

/** A web server workload: the kind of call, and how many calls are in flight. */
export interface ServerLoad {
  readonly kind: keyof ServerCalls;
  readonly outstanding: number;
}

/**
 * A workload from `safe-calls.ts`: the kind of call, how many calls are in flight, and how many
 * keys they use.
 */
export interface SafeLoad {
  readonly kind: keyof SafeCalls;
  readonly outstanding: number;
  readonly keys: number;
}

/** The number of keys that `serve` uses. */
export const serverKeys = 500;

/** The number of keys that `sets` and `gets` use. */
export const loadKeys = 10_000;
/**
 * The number of gets per clock check. Reading the clock costs a significant fraction of an
 * in-memory read.
 */
const getsPerClockCheck = 32;

/**
 * The state of a participant process, and the methods that the parent can call. `sets`, `gets`,
 * `serve` and `safe` use the store from `open`, unless the process has connected to Redis or to an
 * echo server.
 */
export class Participant {
  readonly #balsa: PublicEntry;
  /**
   * The keys of `sets` and `gets`. They are unique to this process, but have the same length in all
   * processes.
   */
  readonly #keys = Array.from({ length: loadKeys }, (_, at) => `${ownName()}/${at}`);
  #opened: Store | undefined;
  #connected:
    | (CallTarget & { readonly server?: ServerCalls; readonly safe?: SafeCalls })
    | undefined;
  #queue: QueueDriver | undefined;
  #caches: CacheDriver | undefined;
  #created: Counters | undefined;
  #sets = 0;
  #gets = 0;
  #ids = 0;

  constructor(balsa: PublicEntry) {
    this.#balsa = balsa;
  }

  get #store(): Store {
    if (this.#opened === undefined)
      throw new Error('The benchmark process has not opened a store yet.');
    return this.#opened;
  }

  get #counters(): Counters {
    if (this.#created === undefined)
      throw new Error('The benchmark process has not created its counters yet.');
    return this.#created;
  }

  get #target(): CallTarget {
    return this.#connected ?? this.#store;
  }

  /** Returns the CPU time that this process has used so far. */
  cpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  }

  /** Opens the store, and returns the ms until it has acknowledged a write of `key`. */
  async open(input: OpenInput & { readonly key: string }): Promise<number> {
    const { key, ...options } = input;
    const { store, elapsed } = await timeOpening(
      () => this.#balsa.openStore({ ...longTimeouts, ...options }),
      (opened) => opened.set(key, value),
    );
    this.#opened = store;
    return elapsed.ms;
  }

  /**
   * Kills the host process `pid`. Returns the ms until this process has become the host and a write
   * has been acknowledged.
   */
  async takeOver({ pid, key }: { readonly pid: number; readonly key: string }): Promise<number> {
    const store = this.#store as SharedStore;
    if (store.isHost)
      throw new Error('Cannot measure a host failover, because this process is already the host.');
    const elapsed = stopwatch();
    process.kill(pid, 'SIGKILL');
    // The old host may still acknowledge a write before the signal reaches it.
    do await store.set(key, value);
    while (!store.isHost);
    return elapsed().ms;
  }

  /** Writes `key`, and returns whether this process is the host afterwards. */
  async write(key: string): Promise<boolean> {
    await this.#store.set(key, value);
    return (this.#store as SharedStore).isHost;
  }

  async fill(keys: number): Promise<void> {
    await fill(this.#store, { keys });
  }

  async assertCount(keys: number): Promise<void> {
    await assertCount(this.#store, keys);
  }

  async connectRedis(input: RedisInput): Promise<void> {
    this.#connected = await connectRedis(input);
  }

  async serveEcho(path: string): Promise<void> {
    await serveEcho(path);
  }

  async connectEcho(path: string): Promise<void> {
    this.#connected = await connectEcho(path);
  }

  /** Returns the store's current revision, by committing an empty atomic operation. */
  async revision(): Promise<number> {
    return (await this.#store.atomic().commit()).revision;
  }

  async useQueue(name: QueueName): Promise<void> {
    this.#queue = await driverOf(this.#store, name);
  }

  /** Calls a method of the `QueueDriver` that `useQueue` created. */
  queue(order: keyof QueueDriver, input: readonly unknown[]): Promise<unknown> {
    if (this.#queue === undefined)
      throw new Error('The benchmark process has not opened a queue yet.');
    return Reflect.apply(this.#queue[order], this.#queue, input);
  }

  /**
   * Creates the `CacheDriver`. `redis` is the path of the Redis socket, if Redis is being measured.
   */
  async useCaches({ redis }: { readonly redis: string | undefined }): Promise<void> {
    this.#caches = await cacheDriverOf(this.#store, redis);
  }

  /** Calls a method of the `CacheDriver` that `useCaches` created. */
  caches(order: keyof CacheDriver, input: readonly unknown[]): Promise<unknown> {
    if (this.#caches === undefined)
      throw new Error('The benchmark process has not opened a cache yet.');
    return Reflect.apply(this.#caches[order], this.#caches, input);
  }

  /**
   * Writes the keys in round-robin order for `sliceMs`, and returns the sets per second. The first
   * slice continues until every key has been written.
   */
  async sets(sliceMs: number): Promise<number> {
    const [target, before, beganMs] = [this.#target, this.#sets, systemClock.nowMs()];
    let stamped = valueOfSet(before);
    const write = async (): Promise<void> => {
      do {
        const at = this.#sets % loadKeys;
        if (at === 0) stamped = valueOfSet(this.#sets);
        this.#sets += 1;
        await target.set(this.#keys[at] as string, stamped);
      } while (this.#sets < loadKeys || systemClock.nowMs() - beganMs < sliceMs);
    };
    await Promise.all(Array.from({ length: outstanding }, write));
    return (1_000 * (this.#sets - before)) / (systemClock.nowMs() - beganMs);
  }

  /**
   * Reads the keys that `sets` wrote, one at a time for `sliceMs`, and returns the gets per second.
   */
  async gets(sliceMs: number): Promise<number> {
    const [target, before, beganMs] = [this.#target, this.#gets, systemClock.nowMs()];
    do {
      for (const end = this.#gets + getsPerClockCheck; this.#gets < end; this.#gets += 1) {
        const key = this.#keys[this.#gets % loadKeys] as string;
        if (!(await target.get(key)))
          throw new Error(`The key '${key}' is missing, although the benchmark wrote it earlier.`);
      }
    } while (systemClock.nowMs() - beganMs < sliceMs);
    return (1_000 * (this.#gets - before)) / (systemClock.nowMs() - beganMs);
  }

  /**
   * Runs a web server workload for `sliceMs`, and returns the calls per second. Keys must be set
   * before they are read.
   */
  async serve({ kind, outstanding: loops }: ServerLoad, sliceMs: number): Promise<number> {
    const call = (this.#connected?.server ?? serverCallsOf(this.#store))[kind];
    return await rateOf(call, { loops, keys: serverKeys, sliceMs });
  }

  /**
   * Runs a workload from `safe-calls.ts` for `sliceMs`, and returns the calls per second. The
   * `prepare` workload must have run on every key first.
   */
  async safe({ kind, outstanding: loops, keys }: SafeLoad, sliceMs: number): Promise<number> {
    const call = (this.#connected?.safe ?? safeCallsOf(this.#store))[kind];
    if (call === undefined) throw new Error(`The '${kind}' workload is not implemented for Redis.`);
    const name = ownName();
    return await rateOf((key) => call(key, `${name}/${this.#ids++}`), { loops, keys, sliceMs });
  }

  /**
   * Creates the counters for `transactions`, in the open store or in `input.other`. Returns false
   * if that other store is not installed.
   */
  async useCounters(input: { keys: number; other?: OtherStore | undefined }): Promise<boolean> {
    const store = input.other ? countersIn(input.other) : countersInBalsa(this.#store);
    if (store === undefined) return false;
    this.#created = new Counters(store, input.keys);
    await this.#created.create();
    return true;
  }

  /**
   * Increments the counters in transactions for `sliceMs`, and returns the transactions per second.
   */
  async transactions(load: { readonly outstanding: number }, sliceMs: number): Promise<number> {
    const counters = this.#counters;
    return await rateOf(() => counters.commitOne(), { loops: load.outstanding, keys: 1, sliceMs });
  }

  async verifyCounters(): Promise<void> {
    await this.#counters.verify();
  }

  /** Throws unless every key has the value that `sets` last wrote to it. */
  async verify(): Promise<void> {
    const check = async (_: unknown, back: number): Promise<void> => {
      const set = this.#sets - 1 - back;
      const key = this.#keys[set % loadKeys] as string;
      const found = await this.#target.get(key);
      if (found instanceof Uint8Array && valueOfSet(set).equals(found)) return;
      throw new Error(`The key '${key}' does not have the value that was last written to it.`);
    };
    await Promise.all(this.#keys.map(check));
  }
}

/** Returns a fixed-width name that is unique to this process. */
function ownName(): string {
  return process.pid.toString(36).padStart(5, '0');
}

/**
 * Returns the value that write number `set` stores. The value changes with each pass over the keys.
 */
function valueOfSet(set: number): Buffer {
  const stamped = Buffer.from(value);
  stamped.writeUInt32LE(Math.floor(set / loadKeys));
  return stamped;
}

interface Message {
  readonly order: keyof Participant;
  readonly input: readonly unknown[];
}

/**
 * Executes the parent's requests until the parent kills this process. The promise never settles.
 */
export function participate(balsa: PublicEntry, _: object): Promise<never> {
  const participant = new Participant(balsa);
  process.on('message', async ({ order, input }: Message) => {
    try {
      process.send?.({ result: await Reflect.apply(participant[order], participant, input) });
    } catch (error) {
      process.send?.({ failure: String(error) });
    }
  });
  return new Promise(() => {});
}
