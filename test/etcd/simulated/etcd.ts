/**
 * Simulates a three-member etcd in virtual time. It does not run Raft: there is one authoritative
 * state, and a disconnected member sees an old version of it. See docs/internals/simulated-etcd.md.
 */

import type { Prng } from '../../../src/base/prng.ts';
import type { Clock } from '../../../src/base/time/clock.ts';
import { nameOf } from '../../../src/etcd/key-space.ts';
import type { MethodName, Outgoing, Received } from '../../../src/etcd/protobuf/messages.ts';
import { decode, encode } from '../../../src/etcd/protobuf/wire.ts';
import { type Applied, Keys, leaseNotFound, rangesOnly, refusal, validate } from './keys.ts';
import { electionMs, Leases } from './leases.ts';
import { ServedWatch } from './watch.ts';

/** Misbehaviors that occur only in some etcd versions, or only with unlucky timing. */
export interface Weaknesses {
  /** The chance that the list of a lease leaves out a key, as 3.4 and 3.5 do during each put. */
  unlistedShare: number;
  /** A read without values has no leases, as in 3.7. */
  hidesLeases: boolean;
  /**
   * A leader that resumes after a hang revokes the leases that have expired in its outdated state.
   */
  revokesOnWake: boolean;
  /** A leader that wakes serves reads from its old state. */
  readsStaleOnWake: boolean;
}

export type Outage = 'down' | 'hung' | 'isolated';

/** The server's end of a call or a stream. */
export interface Exchange {
  readonly method: MethodName;
  readonly watches: ServedWatch[];
  respond(message: object): void;
  fail(failure: unknown): void;
}

/** One member's view of the cluster. */
interface View extends Applied {
  readonly leader: Member | undefined;
  readonly term: number;
}

export class Member {
  readonly id: string;
  readonly address: string;
  outage: Outage | undefined;
  /** The member's outdated view, or `undefined` while it is connected to the cluster. */
  view: View | undefined;
  /** The work that runs when the member resumes after a hang. */
  readonly overdue: (() => void)[] = [];
  readonly exchanges = new Set<Exchange>();
  /** Callbacks that run when the member's process exits. */
  readonly connections = new Set<() => void>();

  constructor(id: string) {
    this.id = id;
    this.address = `${id}:2379`;
  }
}

const requestTimeoutMs = 7_000;
const requestBytesMax = 1.5 * 2 ** 20;
const writes: readonly MethodName[] = ['compact', 'leaseGrant', 'leaseRevoke'];
const noLeader = (): object => refusal(14, 'no leader');

export class SimulatedEtcd {
  static #networks = 0;
  /** Unique in this process, so that a lock that one run leaves held can't affect the next. */
  readonly network = SimulatedEtcd.#networks++;
  readonly clock: Clock;
  readonly keys: Keys;
  readonly leases: Leases;
  readonly members = ['a1', 'a2', 'a3'].map((id) => new Member(id));
  /** A member that is immune to faults. It always responds, and claims to be the leader. */
  readonly spared = new Member('ff');
  readonly weak: Weaknesses;
  leader: Member | undefined = this.members[0];
  term = 2;
  /** How far the wall clock of the members is ahead. */
  skewMs = 0;
  /** Whether clients can read that clock. They can't behind a proxy that forwards only gRPC. */
  servesHttp = true;
  /** The number of clients so far, which gives each its own random lease ids. */
  clients = 0;
  /** Runs before each request. It may throw an error, or return a replacement response. */
  before: (method: MethodName, request) => object | undefined = () => undefined;
  readonly #prng: Prng;
  #alarms = 0;
  #isElecting = false;
  /** Callbacks that run after every change, until they return true. */
  #waiting: (() => boolean)[] = [];

  constructor(clock: Clock, prng: Prng, weak: Partial<Weaknesses> = {}) {
    const strong = { unlistedShare: 0, hidesLeases: false, revokesOnWake: false };
    this.clock = clock;
    this.weak = { ...strong, readsStaleOnWake: false, ...weak };
    this.#prng = prng;
    this.keys = new Keys(prng.fork('sort'));
    this.keys.showsLeases = !this.weak.hidesLeases;
    this.leases = new Leases(clock, this.keys, (id) => this.revoke(id));
  }

  /** Handles a request that has arrived at a member. */
  receive(member: Member, exchange: Exchange, request, byteLength: number): void {
    if (member.outage === 'down') return;
    if (member.outage === 'hung') {
      member.overdue.push(() => this.receive(member, exchange, request, byteLength));
      return;
    }
    const { method } = exchange;
    this.#respond(member, exchange, () => {
      if (byteLength > 2 ** 21) {
        const details = `grpc: received message larger than max (${byteLength} vs. ${2 ** 21})`;
        throw { code: 8, details };
      }
      if (this.#viewOf(member).leader === undefined) throw noLeader();
      const instead = this.before(method, request);
      if (instead) return instead;
      if (method === 'status') return this.#status(member);
      if (method === 'watch') return this.#watch(member, exchange, request.create);
      const txn = transactionOf(method, request);
      if (txn) validate(txn);
      const ranges = txn && rangesOnly(txn);
      const isWrite = txn ? ranges === undefined : writes.includes(method);
      if (isWrite && byteLength > requestBytesMax) throw refusal(3, 'request is too large');
      const serve = (): object => {
        if (isWrite && this.#alarms > 0 && member !== this.spared) {
          throw refusal(15, 'corrupt cluster');
        }
        if (txn === undefined) return this.#apply(method, request);
        // A single put looks for its lease before its key.
        if (method === 'put' && request.lease !== '0' && !this.leases.all.has(request.lease)) {
          throw leaseNotFound();
        }
        const response = this.keys.txn(txn, member.view);
        return method === 'txn' ? response : response.responses[0][method];
      };
      const believesToLead = member.view?.leader === member;
      if (ranges?.every(({ serializable }) => serializable)) return serve();
      if (ranges && believesToLead && !member.outage && this.weak.readsStaleOnWake) return serve();
      // The other members don't learn of this renewal.
      if (method === 'leaseKeepAlive' && believesToLead) {
        return { id: request.id, ttl: this.leases.all.get(request.id)?.ttl ?? 0 };
      }
      return this.#throughLeader(member, exchange, request, serve);
    });
  }

  // ── faults ──

  /** Takes a member out of the cluster until the returned function is called. */
  takeOut(member: Member, outage: Outage): () => void {
    if (member.view) return () => {};
    const hasLed = this.leader === member;
    const ends = hasLed ? Array.from(this.leases.all, ([id, { endMs }]) => ({ id, endMs })) : [];
    member.view = { ...this.#viewOf(member) };
    member.outage = outage;
    if (outage === 'down') for (const end of [...member.connections]) end();
    const doubt = this.clock.setTimer(electionMs * (1 + this.#prng.next()), () => {
      if (outage === 'isolated') this.#loseLeader(member);
    });
    if (hasLed || !this.#hasMajority) this.elect();
    return () => {
      doubt[Symbol.dispose]();
      member.outage = undefined;
      for (const run of member.overdue.splice(0)) run();
      // The member needs a moment to reconnect to the others.
      this.clock.setTimer(this.#prng.int(1, 150), () => {
        member.view = undefined;
        for (const watch of watchesOf(member)) watch.fallBehind();
        if (outage === 'hung' && this.weak.revokesOnWake && this.#alarms === 0) {
          for (const { id, endMs } of ends) if (endMs <= this.clock.nowMs()) this.revoke(id);
        }
        if (this.leader === undefined) this.elect();
        this.#changed();
      });
    };
  }

  /** Leaves the cluster without a leader for a while, and then elects one if a majority remains. */
  elect(takesMs = electionMs * (1 + this.#prng.next())): void {
    this.leader = undefined;
    this.leases.stop();
    if (this.#isElecting) return;
    this.#isElecting = true;
    this.clock.setTimer(takesMs, () => {
      this.#isElecting = false;
      if (!this.#hasMajority) return;
      this.leader = this.#prng.pick(this.members.filter(({ view }) => !view));
      this.term += 1;
      this.leases.restart();
      if (this.#alarms === 0) this.leases.resume();
      this.#changed();
    });
  }

  /** Raises the CORRUPT alarm until the returned function is called. */
  corrupt(): () => void {
    this.#alarms += 1;
    this.leases.stop();
    return () => {
      this.#alarms -= 1;
      if (this.#alarms === 0 && this.leader) this.leases.resume();
    };
  }

  /** Revokes a lease, if it exists. */
  revoke(id: string): void {
    if (this.leases.all.has(id)) this.leases.revoke(id);
    this.#changed();
  }

  /** Applies a write as if it came from another application. */
  write(...success: Outgoing<'RequestOp'>[]): void {
    this.keys.txn(decode('TxnRequest', encode('TxnRequest', { success })));
    this.#changed();
  }

  get #hasMajority(): boolean {
    return this.members.filter(({ view }) => !view).length > this.members.length / 2;
  }

  #loseLeader(member: Member): void {
    member.view = { ...member.view, leader: undefined };
    for (const one of [...member.exchanges]) if (one.method === 'watch') one.fail(noLeader());
  }

  // ── requests ──

  /** Until an election finishes, members report the previous leader. */
  #viewOf(member: Member): View {
    const { revision, compacted } = this.keys;
    const lost = this.#isElecting ? this.members.find(({ view }) => view?.leader) : undefined;
    const leader = member === this.spared ? member : (this.leader ?? lost);
    return member.view ?? { revision, compacted, leader, term: this.term };
  }

  /** `find` returns `undefined` if the response is not ready yet. */
  #respond(member: Member, exchange: Exchange, find: () => object | undefined): void {
    try {
      const response = find();
      const { revision, term: raftTerm } = this.#viewOf(member);
      const header = { clusterId: 'c1', memberId: member.id, revision, raftTerm };
      if (response) exchange.respond({ header, ...response });
    } catch (failure) {
      if (failure instanceof Error) throw failure;
      exchange.fail(failure);
    }
  }

  /** A request during an election may be lost, or applied long after its caller has given up. */
  #throughLeader(member: Member, exchange: Exchange, request, serve: () => object): undefined {
    const { method } = exchange;
    const isServing = (): boolean => member === this.spared || (!!this.leader && !member.view);
    const isLost = !isServing() && this.#prng.chance(1 / 2);
    const endMs = this.clock.nowMs() + requestTimeoutMs;
    const attempt = (): boolean => {
      if (this.clock.nowMs() >= endMs) return true;
      // The renewal of an expired lease waits until that is revoked.
      if (method === 'leaseKeepAlive' && this.leases.isExpired(request.id)) return false;
      if (isLost || !isServing()) return false;
      timeout?.[Symbol.dispose]();
      this.#respond(member, exchange, serve);
      return true;
    };
    let timeout: Disposable | undefined;
    if (attempt()) return void this.#changed();
    timeout = this.clock.setTimer(requestTimeoutMs, () => {
      if (member.outage !== 'hung') exchange.fail(refusal(14, 'request timed out'));
    });
    this.#waiting.push(attempt);
  }

  #apply(method: MethodName, request): object {
    const { keys, leases } = this;
    const { id } = request;
    if (method === 'leaseGrant') return leases.grant(request.ttl, request.id);
    if (method === 'leaseKeepAlive') return { id, ttl: leases.renew(id) };
    if (method === 'leaseTimeToLive') {
      const names = [...((request.withKeys && keys.attached.get(id)) || [])];
      const listed = names.find(() => !this.#prng.chance(this.weak.unlistedShare)) ?? '';
      return { ttl: leases.secondsLeft(id), key: Buffer.from(listed, 'latin1') };
    }
    if (method === 'leaseRevoke') leases.revoke(id);
    else if (method === 'compact') this.compact(request.revision);
    else throw new Error(`the simulated etcd has no ${method}`);
    return {};
  }

  /** Watches that keep up have all events by now. */
  compact(revision: number): void {
    this.#advanceWatches();
    this.keys.compact(revision);
  }

  #status(member: Member): object {
    const version = this.weak.hidesLeases ? '3.7.1' : '3.4.23';
    return { version, leader: this.#viewOf(member).leader.id };
  }

  #watch(member: Member, exchange: Exchange, create: Received<'WatchCreateRequest'>) {
    const [key, end] = [nameOf(create.key), nameOf(create.rangeEnd)];
    if (end !== '' && end !== '\0' && key >= end) {
      return { created: true, canceled: true, cancelReason: 'mvcc: watcher range is empty' };
    }
    if (!member.exchanges.has(exchange)) return undefined;
    const send = (response: object): void => {
      const respond = (): void => this.#respond(member, exchange, () => response);
      if (member.outage === 'hung') member.overdue.push(respond);
      else respond();
    };
    const applied = (): Applied => this.#viewOf(member);
    const { clock, keys } = this;
    exchange.watches.push(new ServedWatch(create, { clock, keys, applied, send }));
    return undefined;
  }

  #changed(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const attempt of waiting) if (!attempt()) this.#waiting.push(attempt);
    this.#advanceWatches();
  }

  #advanceWatches(): void {
    for (const member of [...this.members, this.spared]) {
      for (const watch of watchesOf(member)) watch.advance();
    }
  }
}

function watchesOf({ exchanges }: Member): ServedWatch[] {
  return [...exchanges].flatMap(({ watches }) => watches);
}

/** A read or a write of keys, as a transaction. */
function transactionOf(method: MethodName, request): Received<'TxnRequest'> | undefined {
  if (method === 'txn') return request;
  // `rangeEnd` is a `Buffer` only if it was sent. Reads treat an empty one as absent.
  if (method === 'range' && Buffer.isBuffer(request.rangeEnd) && request.rangeEnd.length === 0) {
    return transactionOf(method, { ...request, rangeEnd: Buffer.of(0) });
  }
  if (method !== 'range' && method !== 'put' && method !== 'deleteRange') return undefined;
  return { compare: [], success: [{ [method]: request }], failure: [] };
}
