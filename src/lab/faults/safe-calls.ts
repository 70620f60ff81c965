/**
 * Generates random test requests for the store features that applications rely on to be safe under
 * faults: idempotency keys, writes fenced by a lock, conditional writes, TTL changes, and
 * transactions that read ranges.
 *
 * The `outcomes` workload (`workload.ts`) and the simulator's random scenarios both use this
 * generator. All requests share a few keys so that they conflict, and some deliberately reuse the
 * idempotency key of an earlier write.
 */
import type { Prng } from '../../base/prng.ts';
import type { SeenRange, SeenStep } from '../check/fields.ts';
import type { Request } from './request.ts';

/** The name and fencing token of a lock that some process has acquired. */
export type Fence = NonNullable<Request['fencedBy']>;

/**
 * The keys that requests use. The first and last lie outside the prefix `o` that the ranges cover.
 */
const safeKeys: readonly string[] = ['n', 'o0', 'o1', 'o2', 'o3', 'p'];

const ranges: readonly SeenRange[] = [
  { prefix: 'o' },
  { gte: 'o1', lt: 'o3' },
  { prefix: 'o', gt: 'o0' },
  { prefix: 'o', lte: 'o2' },
  { prefix: 'o', gte: 'a', lt: 'q' },
];

/**
 * The number of recent writes with an idempotency key, from any process, that may be sent again.
 */
const repeatableMax = 12;
const hourMs = 3_600_000;

/** The request generator. All processes in a run share one instance. */
export class SafeCalls {
  readonly #unique: () => number;
  readonly #keyed: Request[] = [];
  /**
   * The most recently generated value for each key, which a compare-and-swap uses as its expected
   * value.
   */
  readonly #values = new Map<string, number>();

  /** `unique` must return a number that no other request uses. */
  constructor(unique: () => number) {
    this.#unique = unique;
  }

  /**
   * Generates one request. If it sets a key with `keepTtl`, a second request follows that reads the
   * key's TTL.
   */
  draw(prng: Prng): Request[] {
    const request = this.#call(prng);
    const kept = [request, ...(request.steps ?? [])].find((one) => 'keepTtl' in one);
    return kept?.op === 'set' || kept?.op === 'cas'
      ? [request, { op: 'ttl', key: kept.key }]
      : [request];
  }

  #call(prng: Prng): Request {
    const drawn = prng.next();
    if (drawn < 0.2) return this.#read(prng);
    // Favour the latest write, because it may still be in flight.
    const firsts = prng.chance(0.5) ? this.#keyed.slice(-1) : this.#keyed;
    if (drawn < 0.4 && firsts.length > 0) return this.#reuseIdempotencyKey(prng, prng.pick(firsts));
    const write = prng.chance(0.35) ? this.#transaction(prng) : this.#write(prng);
    if (prng.chance(0.6)) return write;
    const onceKey = `order ${this.#unique()}`;
    const keyed = { ...write, onceKey, ...(prng.chance(0.5) && { onceFingerprint: 'first' }) };
    if (this.#keyed.push(keyed) > repeatableMax) this.#keyed.shift();
    return keyed;
  }

  #read(prng: Prng): Request {
    const op = prng.pick(['ttl', 'get', 'entries', 'count'] as const);
    if (op === 'ttl' || op === 'get') return { op, key: prng.pick(safeKeys) };
    return { op, key: '', range: prng.pick(ranges) };
  }

  /** Returns the same write again, or sometimes a different write with the same idempotency key. */
  #reuseIdempotencyKey(prng: Prng, first: Request): Request {
    if (prng.chance(0.75)) return first;
    const { onceKey = '', onceFingerprint } = first;
    if (onceFingerprint) return { ...first, onceFingerprint: 'second' };
    return { op: 'set', key: first.key || 'n', value: this.#unique(), onceKey };
  }

  #write(prng: Prng): Request {
    const [key = '', other = ''] = prng.shuffle(safeKeys);
    const expected = this.#values.get(key) ?? null;
    const of = (...steps: SeenStep[]): Request => ({ op: 'transaction', key: '', steps });
    return prng.pick<() => Request>([
      () => this.#set(prng, key),
      () => ({ ...this.#set(prng, key), ifPresent: true }),
      () => {
        // A `cas` that expects no key cannot keep a TTL.
        const { keepTtl, ...set } = this.#set(prng, key);
        return { ...set, ...(keepTtl && expected !== null && { keepTtl }), op: 'cas', expected };
      },
      () => ({ op: 'increment', key, value: 1 }),
      () => ({ op: 'expire', key, ttlMs: drawTtl(prng) }),
      () => ({ op: 'persist', key }),
      () => ({ op: 'delete', key }),
      () => of({ op: 'delete', key }, { op: 'delete', key: other }),
      () => of({ op: 'delete', range: prng.pick(ranges) }),
      () => of({ op: 'check', key, revision: 0 }, this.#set(prng, other)),
    ])();
  }

  /**
   * Generates an interactive transaction. Most steps use the same key, so that later steps must see
   * the effects of earlier ones.
   */
  #transaction(prng: Prng): Request {
    const usual = prng.pick(safeKeys);
    const key = (): string => (prng.chance(0.6) ? usual : prng.pick(safeKeys));
    const part = (): object => (prng.chance(0.3) ? { limit: 2, reverse: prng.chance(0.5) } : {});
    const writes: readonly (() => SeenStep)[] = [
      () => this.#set(prng, key()),
      () => this.#set(prng, key()),
      () => ({ op: 'increment', key: key(), value: 1 }),
      () => ({ op: 'delete', key: key() }),
    ];
    const reads: readonly (() => SeenStep)[] = [
      () => ({ op: 'get', key: key() }),
      () => ({ op: 'count', range: prng.pick(ranges) }),
      () => ({ op: prng.pick(['entries', 'keys'] as const), range: prng.pick(ranges), ...part() }),
    ];
    const steps = Array.from({ length: prng.int(1, 3) }, () => {
      return prng.pick(prng.chance(0.5) ? reads : writes)();
    });
    const kept = { op: 'set', key: usual, value: this.#unique(), keepTtl: true } as const;
    return {
      op: 'transaction',
      key: '',
      steps: [...steps, prng.chance(0.3) ? kept : prng.pick(writes)()],
      isInteractive: true,
    };
  }

  #set(prng: Prng, key: string): Request & SeenStep & { readonly op: 'set' } {
    const value = this.#unique();
    this.#values.set(key, value);
    const expiry = prng.pick([{}, { keepTtl: true }, { ttlMs: drawTtl(prng) }]);
    return { op: 'set', key, value, ...expiry };
  }
}

/**
 * Picks a TTL. Short ones expire during the run. Long ones are an hour or more apart, so the result
 * of `ttl` reveals which one a key has.
 */
function drawTtl(prng: Prng): number {
  return prng.chance(0.4) ? prng.int(1, 400) : prng.int(1, 9) * hourMs;
}

/** Makes a write conditional on holding the lock, if one is given. Reads are returned unchanged. */
export function fenced(request: Request, fence: Fence | undefined): Request {
  const isWrite = !['get', 'ttl', 'entries', 'count'].includes(request.op);
  return fence && isWrite ? { ...request, fencedBy: fence } : request;
}

/** Returns a request that forcibly releases this lock. */
export function breakLockRequest({ name, token }: Fence): Request {
  return { op: 'unlock', key: name, value: token, isForced: true };
}
