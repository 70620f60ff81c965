/** Tests that the simulated etcd and a real one give the same responses to random requests. */

import { Prng } from '../../src/base/prng.ts';
import { EtcdMember } from '../../src/etcd/connection/member.ts';
import { loadEnvironment } from '../../src/etcd/environment.ts';
import { resolveEtcdOptions } from '../../src/etcd/options.ts';
import type { MethodName } from '../../src/etcd/protobuf/messages.ts';
import { responsesOf } from '../../src/etcd/watches/watch-attempt.ts';
import { propertySeed, trials } from '../support/seeds.ts';
import { etcdOfFile, quickEtcd, withEtcd } from './members.ts';
import { DrivenEtcd } from './simulated/driven.ts';

const realEtcd = etcdOfFile(quickEtcd);
const names = ['a', 'a\0', 'a/1', 'a/2', 'b', 'c', 'd', 'e'];
const last = Buffer.from('z');

/** Generates random requests. A lease is identified by its index among the granted leases. */
class Requests {
  revision = 1;
  leases = 0;
  readonly #prng: Prng;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  next(): readonly [MethodName, object] {
    const prng = this.#prng;
    const kind = prng.int(0, 39);
    if (kind < 2) return ['leaseGrant', { ttl: prng.pick([1_000, 1_000, 1_000, 1e10]) }];
    if (kind < 3) return ['leaseRevoke', { id: this.#lease() }];
    if (kind < 4) return ['leaseKeepAlive', { leases: [{ id: this.#lease() }] }];
    if (kind < 6) return ['leaseTimeToLive', { id: this.#lease(), withKeys: prng.chance(0.8) }];
    if (kind < 7) return ['compact', { revision: this.someRevision() }];
    if (kind < 8) return ['txn', this.#longTxn()];
    return Object.entries(this.#operation(2))[0] as [MethodName, object];
  }

  someRevision(): number {
    return Math.max(1, this.revision - this.#prng.int(-1, 12));
  }

  key(): Buffer {
    return Buffer.from(this.#prng.chance(0.005) ? '' : this.#prng.pick(names));
  }

  #value(): Buffer {
    return Buffer.from(this.#prng.pick(['', 'x', 'y']));
  }

  #lease(): { lease: number } {
    return { lease: this.leases - this.#prng.int(0, 3) };
  }

  #span(): object {
    const end = this.#prng.pick(['', '', '', 'z', this.#prng.pick(names)]);
    return { key: this.key(), rangeEnd: Buffer.from(end) };
  }

  #sometimes(chance: number, fields: object): object {
    return this.#prng.chance(chance) ? fields : {};
  }

  #operation(depth: number): object {
    const kind = this.#prng.int(0, depth > 0 ? 9 : 6);
    if (kind < 3) return { put: this.#put() };
    if (kind < 6) return { range: this.#range() };
    if (kind < 7) return { deleteRange: this.#span() };
    const some = (make: () => object) => Array.from({ length: this.#prng.int(0, 3) }, make);
    const [success, failure] = [1, 2].map(() => some(() => this.#operation(depth - 1)));
    return { txn: { compare: some(() => this.#compare()), success, failure } };
  }

  #put(): object {
    return {
      key: this.key(),
      ...this.#sometimes(0.8, { value: this.#value() }),
      ...this.#sometimes(0.3, { lease: this.#lease() }),
      ...this.#sometimes(0.1, { ignoreValue: true }),
      ...this.#sometimes(0.1, { ignoreLease: true }),
    };
  }

  #range(): object {
    const prng = this.#prng;
    return {
      ...this.#span(),
      ...this.#sometimes(0.3, { key: Buffer.of(0), rangeEnd: Buffer.of(0) }),
      ...this.#sometimes(0.5, { limit: prng.int(1, 3) }),
      ...this.#sometimes(0.2, { revision: this.someRevision() }),
      ...this.#sometimes(0.4, { sortOrder: prng.int(1, 2), sortTarget: prng.pick([0, 2, 4]) }),
      ...this.#sometimes(0.2, { maxCreateRevision: this.someRevision() }),
      ...this.#sometimes(0.2, { keysOnly: true }),
      ...this.#sometimes(0.1, { countOnly: true }),
      ...this.#sometimes(0.2, { serializable: true }),
    };
  }

  #compare(): object {
    const prng = this.#prng;
    const revision = prng.chance(0.3) ? 0 : this.someRevision();
    const targets = [
      { target: 1, createRevision: revision },
      { target: 2, modRevision: revision },
      { target: 3, value: this.#value() },
      { target: 4, ...this.#sometimes(0.5, { lease: this.#lease() }) },
    ];
    return { ...this.#span(), ...prng.pick(targets), result: prng.pick([0, 2, 3, 3]) };
  }

  /** Near the limit of 128, which a transaction shares with those inside it. */
  #longTxn(): object {
    const some = (one: object) => Array(this.#prng.pick([0, 1, 63, 64, 127, 128])).fill(one);
    const read = { range: { key: last, countOnly: true } };
    const inner = { txn: { compare: some({ target: 1, key: last }) } };
    return { success: [inner, ...some(read)] };
  }
}

/** Wraps either etcd. It translates lease ids, and drops the fields that are allowed to differ. */
class Side {
  /** The lease ids by index. The first one is a lease that never existed. */
  readonly ids = ['123'];
  readonly #member: EtcdMember;
  readonly #until: <T>(work: Promise<T>) => Promise<T>;

  constructor(member: EtcdMember, until = (work) => work) {
    this.#member = member;
    this.#until = until;
  }

  async call(method: MethodName, request: object) {
    try {
      const calling = this.#member.call(method, this.#withIds(request), { timeoutMs: 60_000 });
      const response = await this.#until(calling);
      if (method === 'leaseGrant') this.ids.push(response.id);
      const revision = response.header.revision;
      if (method === 'leaseTimeToLive') return { has: [response.ttl > 0, response.key.length > 0] };
      return { revision, ...this.#plain(withoutTies(request, response)) };
    } catch (failure) {
      if (failure.details === undefined) throw failure;
      return { code: failure.code, refusal: failure.details };
    }
  }

  /** Returns the events up to `revision`, or the compaction that canceled the watch. */
  watch(create: object, revision: number): Promise<unknown> {
    const read = async (): Promise<unknown> => {
      const { signal } = new AbortController();
      const all = [];
      for await (const response of responsesOf(this.#member, create, signal, {
        stalls: { all: 8, pings: 8 },
      })) {
        if (response.canceled) return { compacted: response.compactRevision };
        all.push(...response.events);
        if (all.at(-1)?.kv.modRevision === revision) return this.#plain(all);
      }
    };
    return read();
  }

  #withIds(part) {
    if (typeof part !== 'object' || Buffer.isBuffer(part)) return part;
    if (typeof part.lease === 'number') return this.ids[Math.max(0, part.lease)];
    return mapped(part, (one) => this.#withIds(one));
  }

  #plain(part) {
    if (typeof part === 'string') return this.ids.indexOf(part);
    if (part instanceof Uint8Array) return Buffer.from(part).toString();
    if (typeof part !== 'object') return part;
    return mapped(part, (one, name) => (name === 'header' ? undefined : this.#plain(one)));
  }
}

function mapped(whole: object, change: (part, name?: string) => unknown): object {
  if (Array.isArray(whole)) return whole.map((one) => change(one));
  return Object.fromEntries(Object.entries(whole).map(([name, one]) => [name, change(one, name)]));
}

/** Keys with the same value, or of the same revision, come in any order. */
function withoutTies(request, answer) {
  const field = { 2: 'createRevision', 4: 'value' }[request.sortTarget];
  if (field) return { ...answer, kvs: answer.kvs.map((kv) => kv[field]) };
  const operations = answer.succeeded ? request.success : request.failure;
  const responses = answer.responses?.map((response, at) => {
    const [[kind, inner]] = Object.entries(operations[at]);
    return withoutTies(inner, response[kind]);
  });
  return { ...answer, responses };
}

withEtcd('random requests and watches get the same responses as from a real etcd', async (t) => {
  const [address] = (await realEtcd()).addresses;
  const options = resolveEtcdOptions();
  const member = new EtcdMember(await loadEnvironment(), address, options);
  t.teardown(() => member.close());
  const etcd = new DrivenEtcd();
  const real = new Side(member);
  const simulatedMember = new EtcdMember(etcd.client().environment, 'a1:2379', options);
  const simulated = new Side(simulatedMember, (work) => etcd.until(work));
  const requests = new Requests(new Prng(propertySeed()));
  const refusals = new Set<string>();
  const both = async (method: MethodName, request: object): Promise<void> => {
    const expected = await real.call(method, request);
    t.deepEqual(await simulated.call(method, request), expected, JSON.stringify([method, request]));
    if (expected.refusal) refusals.add(expected.refusal);
    requests.revision = etcd.keys.revision;
    requests.leases = real.ids.length - 1;
  };

  for (let round = 0; round < trials(6, 120) && t.passed; round += 1) {
    for (let count = 0; count < 400 && t.passed; count += 1) await both(...requests.next());
    await both('put', { key: last });
    const { revision, compacted } = etcd.keys;
    // Whether a watch from exactly the compacted revision sees its deletes depends on the version.
    const starts = [compacted - 1, compacted + 1, requests.someRevision(), revision];
    const creates = starts
      .filter((start) => start > 0 && start <= revision && start !== compacted)
      .map((startRevision) => ({ key: requests.key(), rangeEnd: Buffer.of(0), startRevision }));
    const watchAll = (side: Side) => Promise.all(creates.map((one) => side.watch(one, revision)));
    t.deepEqual(await etcd.until(watchAll(simulated)), await watchAll(real));
  }

  t.is(refusals.size, 10, [...refusals].join('\n'));
});
