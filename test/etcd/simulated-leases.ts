/** The keys and leases of an etcd under virtual time, and stores that write to it with TTLs. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { KeySpace, nameOf } from '../../src/etcd/key-space.js';
import { TtlLeases } from '../../src/etcd/leases/ttl-leases.js';
import { WriteLeases } from '../../src/etcd/writes/write-leases.js';
import { VirtualTime } from '../../src/lab/sim/virtual-time.js';
import { sleep } from '../../src/time/clock.js';

interface Lease {
  readonly ttl: number;
  readonly keys: Set<string>;
  endMs: number;
}

const call = { timeoutMs: 5_000, signal: undefined, node: undefined };
const space = new KeySpace({ prefix: '', separateLocks: false });

export class SimulatedEtcd {
  readonly clock = new VirtualTime();
  readonly leases = new Map<string, Lease>();
  /** The lease of each key, and when its TTL is over. */
  readonly keys = new Map<string, { readonly lease: string; readonly dueMs: number }>();
  /** The keys that were deleted before their time. */
  readonly lost: string[] = [];
  /** How often each method was called. */
  readonly calls: Record<string, number> = {};
  /** Whether `LeaseTimeToLive` lists keys. */
  listsKeys = true;
  /** Whether a read without values has leases, as up to etcd 3.6. */
  showsLeases = true;
  mayReadAll = true;
  renewalMs = 0;
  raftTerm = 2;
  /** Runs before each request, and may stand in for its answer. */
  before: (method: string, request) => unknown = () => undefined;
  #lastId = 0;
  /** The keys as the scan under way sees them. */
  #past: [string, string][] = [];

  /** The most ms that a key outlives its TTL. */
  get excessMs(): number {
    let most = 0;
    for (const { lease, dueMs } of this.keys.values()) {
      most = Math.max(most, (this.leases.get(lease)?.endMs ?? 0) - dueMs);
    }
    return most;
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    await nextTurn();
    while (this.clock.nextMs <= endMs && this.clock.runNext()) await nextTurn();
    this.clock.advanceTo(endMs);
  }

  put(key: string, lease: string, dueMs: number): void {
    this.delete(key);
    this.keys.set(key, { lease, dueMs });
    if (lease !== '0') this.leases.get(lease).keys.add(key);
  }

  delete(key: string): void {
    this.leases.get(this.keys.get(key)?.lease)?.keys.delete(key);
    this.keys.delete(key);
  }

  /** As `move` of any client does. */
  move(from: string, to: string): void {
    const entry = this.keys.get(from);
    this.delete(from);
    if (entry) this.put(to, entry.lease, entry.dueMs);
  }

  open(): SimulatedStore {
    return new SimulatedStore(this);
  }

  async call(method: string, request): Promise<object> {
    this.calls[method] = (this.calls[method] ?? 0) + 1;
    const answer = (await this.before(method, request)) ?? (await this[method](request));
    return { header: { revision: 1 }, ...answer };
  }

  leaseGrant({ ttl }) {
    this.#lastId += 1;
    const id = this.#lastId.toString(16);
    this.leases.set(id, { ttl: Math.max(2, ttl), keys: new Set(), endMs: 0 });
    return { id, ttl: this.#renew(id) };
  }

  async leaseKeepAlive({ leases: [{ id }] }) {
    if (this.renewalMs > 0) await sleep(this.clock, this.renewalMs);
    return { leases: [{ id, ttl: this.#renew(id) }] };
  }

  leaseTimeToLive({ id }) {
    const lease = this.leases.get(id);
    const [key = ''] = (this.listsKeys && lease?.keys) || [];
    const ttl = lease ? Math.floor((lease.endMs - this.clock.nowMs()) / 1_000) : -1;
    return { ttl, key: Buffer.from(key) };
  }

  leaseRevoke({ id }) {
    for (const key of this.leases.get(id)?.keys ?? []) {
      if (this.keys.get(key).dueMs > this.clock.nowMs()) this.lost.push(key);
      this.delete(key);
    }
    this.leases.delete(id);
    return {};
  }

  /** Only comparisons that a key has another lease. */
  txn({ compare }) {
    return {
      succeeded: compare.every(({ key, lease }) => this.keys.get(nameOf(key))?.lease !== lease),
    };
  }

  /** Only ranges up to the last key. */
  range({ key, revision, limit, keysOnly, countOnly }) {
    if (!this.mayReadAll) throw new Error('permission denied');
    if (countOnly) return { count: this.keys.size };
    if (!revision) {
      this.#past = Array.from(this.keys, ([name, { lease }]) => [name, lease]);
      this.#past.sort(([a], [b]) => (a < b ? -1 : 1));
    }
    const first = nameOf(key);
    const rest = this.#past.filter(([name]) => name >= first);
    const kvs = rest.slice(0, limit).map(([name, lease]) => {
      const shown = keysOnly && !this.showsLeases ? '0' : lease;
      return { key: Buffer.from(name), value: Buffer.alloc(0), lease: shown };
    });
    return { kvs, more: rest.length > limit };
  }

  #renew(id: string): number {
    const lease = this.leases.get(id);
    if (lease === undefined) return 0;
    const endMs = this.clock.nowMs() + lease.ttl * 1_000;
    lease.endMs = endMs;
    this.clock.setTimer(lease.ttl * 1_000, () => lease.endMs === endMs && this.leaseRevoke({ id }));
    return lease.ttl;
  }
}

export class SimulatedStore {
  readonly #etcd: SimulatedEtcd;
  readonly #parts;

  constructor(etcd: SimulatedEtcd) {
    this.#etcd = etcd;
    this.#parts = { connection: etcd, space, ttlLeases: new TtlLeases(etcd) };
  }

  /** Uses the leases as the writer does. */
  async set(key: string, ttlMs: number, { isRefused = false } = {}): Promise<void> {
    const etcd = this.#etcd;
    const operations = [{ kind: 'set', key: Buffer.from(key), ttlMs }];
    const leases = new WriteLeases(this.#parts, operations, () => call);
    const { id } = (await leases.take([])).get(ttlMs);
    if (!isRefused) {
      etcd.put(key, id, etcd.clock.nowMs() + ttlMs);
      await leases.done();
    }
    leases.giveBack();
  }

  close(): Promise<void> {
    return this.#parts.ttlLeases.close();
  }
}
