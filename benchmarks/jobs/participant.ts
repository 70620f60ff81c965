/**
 * A participant: a job that stays, and does what its parent orders. So several processes can take
 * turns in short slices, and all of them run the same loops.
 */
import type { BalsaStore } from '../../src/api/balsa-store.js';
import { systemClock } from '../../src/base/time/clock.js';
import { stopwatch } from '../../src/lab/measure/stopwatch.js';
import type { SharedStore } from '../../src/open-store.js';
import { type CacheDriver, cacheDriverOf } from './caches.js';
import { Counters, countersIn, countersInBalsa, type OtherStore } from './counters.js';
import { assertCount, fill, outstanding, type PublicEntry, patience, value } from './keys.js';
import { timeOpening } from './opening.js';
import { driverOf, type QueueDriver, type QueueName } from './queues.js';
import { rateOf } from './rate.js';
import { type SafeCalls, safeCallsOf } from './safe-calls.js';
import {
  type CallTarget,
  connectEcho,
  connectRedis,
  type RedisInput,
  type ServerCalls,
  serveEcho,
  serverCallsOf,
} from './targets.js';

export interface ParticipantReply {
  readonly result?: unknown;
  readonly failure?: string;
}

export interface OpenInput {
  /** Default: in memory. */
  readonly dataDir?: string;
  readonly shared: boolean;
  readonly size: number;
  /** Default: that of the store. */
  readonly threads?: number;
}

/** So many calls of one kind are in flight. */
export interface ServerLoad {
  readonly kind: keyof ServerCalls;
  readonly outstanding: number;
}

/** So many calls of one kind are in flight, on so many keys. */
export interface SafeLoad {
  readonly kind: keyof SafeCalls;
  readonly outstanding: number;
  readonly keys: number;
}

/** The keys of `serve`. */
export const serverKeys = 500;

/** The keys of `sets` and `gets`. */
export const loadKeys = 10_000;
/** The clock costs a good part of a read from memory, so it is not read after each. */
const getsTogether = 32;

export class Participant {
  readonly #balsa: PublicEntry;
  /** No other participant writes them. Their length is the same in all. */
  readonly #keys = Array.from({ length: loadKeys }, (_, at) => `${ownName()}/${at}`);
  #opened: BalsaStore | undefined;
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

  get #store(): BalsaStore {
    if (this.#opened === undefined) throw new Error('no store is open');
    return this.#opened;
  }

  get #counters(): Counters {
    if (this.#created === undefined) throw new Error('there are no counters');
    return this.#created;
  }

  get #target(): CallTarget {
    return this.#connected ?? this.#store;
  }

  /** The CPU time of this process until now. */
  cpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  }

  /** Gives the ms until the store is open and has acknowledged a write of a new key. */
  async open(input: OpenInput & { readonly key: string }): Promise<number> {
    const { key, ...options } = input;
    const { store, elapsed } = await timeOpening(
      () => this.#balsa.openStore({ ...patience, ...options }),
      (opened) => opened.set(key, value),
    );
    this.#opened = store;
    return elapsed.ms;
  }

  /** Kills the host. Gives the ms until this process, as the host, has a write acknowledged. */
  async takeOver({ pid, key }: { readonly pid: number; readonly key: string }): Promise<number> {
    const store = this.#store as SharedStore;
    if (store.isHost) throw new Error('a process that should have joined is the host');
    const elapsed = stopwatch();
    process.kill(pid, 'SIGKILL');
    // The old host may answer once more before the signal reaches it.
    do await store.set(key, value);
    while (!store.isHost);
    return elapsed().ms;
  }

  /** Gives whether this process is the host afterwards. */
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

  async revision(): Promise<number> {
    return (await this.#store.atomic().commit()).revision;
  }

  async useQueue(name: QueueName): Promise<void> {
    this.#queue = await driverOf(this.#store, name);
  }

  /** Passes an order on to the queue of `useQueue`. */
  queue(order: keyof QueueDriver, input: readonly unknown[]): Promise<unknown> {
    if (this.#queue === undefined) throw new Error('no queue is open');
    return Reflect.apply(this.#queue[order], this.#queue, input);
  }

  /** `redis`: its socket, if it takes part. */
  async useCaches({ redis }: { readonly redis: string | undefined }): Promise<void> {
    this.#caches = await cacheDriverOf(this.#store, redis);
  }

  /** Passes an order on to the driver of `useCaches`. */
  caches(order: keyof CacheDriver, input: readonly unknown[]): Promise<unknown> {
    if (this.#caches === undefined) throw new Error('no cache is open');
    return Reflect.apply(this.#caches[order], this.#caches, input);
  }

  /** Sets a second. It writes the keys in turn, and the first slice writes all of them. */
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

  /** Gets a second, one at a time, of the keys that `sets` has written. */
  async gets(sliceMs: number): Promise<number> {
    const [target, before, beganMs] = [this.#target, this.#gets, systemClock.nowMs()];
    do {
      for (const end = this.#gets + getsTogether; this.#gets < end; this.#gets += 1) {
        const key = this.#keys[this.#gets % loadKeys] as string;
        if (!(await target.get(key))) throw new Error(`the key ${key} is missing`);
      }
    } while (systemClock.nowMs() - beganMs < sliceMs);
    return (1_000 * (this.#gets - before)) / (systemClock.nowMs() - beganMs);
  }

  /** Calls a second. Only a key that was set can be read. */
  async serve({ kind, outstanding: loops }: ServerLoad, sliceMs: number): Promise<number> {
    const call = (this.#connected?.server ?? serverCallsOf(this.#store))[kind];
    return await rateOf(call, { loops, keys: serverKeys, sliceMs });
  }

  /** Calls a second. `prepare` must have come to each key before. */
  async safe({ kind, outstanding: loops, keys }: SafeLoad, sliceMs: number): Promise<number> {
    const call = (this.#connected?.safe ?? safeCallsOf(this.#store))[kind];
    if (call === undefined) throw new Error(`redis has no ${kind}`);
    const name = ownName();
    return await rateOf((key) => call(key, `${name}/${this.#ids++}`), { loops, keys, sliceMs });
  }

  /** Creates counters in the open store, or in another one. Gives whether that is installed. */
  async useCounters(input: { keys: number; other?: OtherStore | undefined }): Promise<boolean> {
    const store = input.other ? countersIn(input.other) : countersInBalsa(this.#store);
    if (store === undefined) return false;
    this.#created = new Counters(store, input.keys);
    await this.#created.create();
    return true;
  }

  /** Transactions a second, on the counters. */
  async transactions(load: { readonly outstanding: number }, sliceMs: number): Promise<number> {
    const counters = this.#counters;
    return await rateOf(() => counters.commitOne(), { loops: load.outstanding, keys: 1, sliceMs });
  }

  async verifyCounters(): Promise<void> {
    await this.#counters.verify();
  }

  /** Throws unless each key has what `sets` wrote last. */
  async verify(): Promise<void> {
    const check = async (_: unknown, back: number): Promise<void> => {
      const set = this.#sets - 1 - back;
      const key = this.#keys[set % loadKeys] as string;
      const found = await this.#target.get(key);
      if (found instanceof Uint8Array && valueOfSet(set).equals(found)) return;
      throw new Error(`the key ${key} lacks its last write`);
    };
    await Promise.all(this.#keys.map(check));
  }
}

function ownName(): string {
  return process.pid.toString(36).padStart(5, '0');
}

/** The value of the set with this number. It changes with each pass over the keys. */
function valueOfSet(set: number): Buffer {
  const stamped = Buffer.from(value);
  stamped.writeUInt32LE(Math.floor(set / loadKeys));
  return stamped;
}

interface Message {
  readonly order: keyof Participant;
  readonly input: readonly unknown[];
}

/** Follows orders until the parent ends this process. */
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
