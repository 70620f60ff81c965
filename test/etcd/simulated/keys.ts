/** Stores the keys of the simulated etcd with their history, and executes requests on them. */

import type { Prng } from '../../../src/base/prng.ts';
import { nameOf } from '../../../src/etcd/key-space.ts';
import type { Outgoing, Received } from '../../../src/etcd/protobuf/messages.ts';

export type KeyValue = Received<'KeyValue'>;
export type Event = { readonly type: 0 | 1; readonly kv: KeyValue };
export type Span = { readonly key: Uint8Array; readonly rangeEnd: Uint8Array };
type Txn = Received<'TxnRequest'>;
type Operation = Received<'RequestOp'>;
/** The operations that a transaction runs. etcd decides all comparisons before the first write. */
type Path = { succeeded: boolean; steps: (Operation | Path)[] };

/** How far a member has applied the log. */
export interface Applied {
  readonly revision: number;
  readonly compacted: number;
}

const none = new Uint8Array(0);
const absent = { createRevision: 0, modRevision: 0, version: 0, value: none, lease: '0' };
/** The fields by the numbers of `Compare.target` and of `RangeRequest.sortTarget`. */
const compared = ['version', 'createRevision', 'modRevision', 'value', 'lease'] as const;
const sorted = ['key', 'version', 'createRevision', 'modRevision', 'value'] as const;

/** Creates an error response as etcd sends it, with a gRPC status code. */
export function refusal(code: number, text: string): { code: number; details: string } {
  return { code, details: `etcdserver: ${text}` };
}

export const leaseNotFound = (): object => refusal(5, 'requested lease not found');

export function isIn(name: string, { key, rangeEnd }: Span): boolean {
  const [first, end] = [nameOf(key), nameOf(rangeEnd)];
  return end === '' ? name === first : name >= first && (end === '\0' || name < end);
}

export class Keys implements Applied {
  revision = 1;
  compacted = -1;
  /** The events of each revision, by that revision. */
  readonly log: Event[][] = [[], []];
  /** Whether a read without values has leases, as up to etcd 3.6. */
  showsLeases = true;
  /** The keys of each lease that exists. */
  readonly attached = new Map<string, Set<string>>();
  readonly #histories = new Map<string, Event[]>();
  /** The sorted names of all keys that have ever existed. */
  readonly #names: string[] = [];
  readonly #prng: Prng;
  /** The events of the write in progress. */
  #events: Event[] = [];

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** The present version of a key. */
  get(name: string): KeyValue | undefined {
    return this.#at(name, Infinity);
  }

  /** Runs a transaction in one revision, or throws and changes nothing. */
  txn(request: Txn, applied: Applied = this): Outgoing<'TxnResponse'> {
    const path = this.#pathOf(request, applied.revision);
    this.#check(path, applied);
    const response = this.#run(path, applied === this ? Infinity : applied.revision);
    this.#commit();
    return response;
  }

  /** Deletes a lease and its keys. */
  revoke(id: string): void {
    for (const name of [...(this.attached.get(id) ?? [])].sort()) this.#delete(this.get(name));
    this.attached.delete(id);
    this.#commit();
  }

  compact(revision: number): void {
    this.#checkRevision(revision, { revision: this.revision, compacted: this.compacted + 1 });
    this.compacted = revision;
    // Before 3.4.36 and 3.5.18, a watch that catches up misses the deletes of this revision.
    this.log[revision] = this.log[revision].filter(({ type }) => type === 0);
  }

  #commit(): void {
    if (this.#events.length > 0) this.revision = this.log.push(this.#events) - 1;
    this.#events = [];
  }

  #pathOf({ compare, success, failure }: Txn, revision: number): Path {
    const succeeded = compare.every((one) => this.#holds(one, revision));
    const operations = succeeded ? success : failure;
    const steps = operations.map((one) => (one.txn ? this.#pathOf(one.txn, revision) : one));
    return { succeeded, steps };
  }

  #holds(compare: Received<'Compare'>, revision: number): boolean {
    const field = compared[compare.target];
    const kvs = this.#within(compare, revision);
    if (kvs.length === 0 && field === 'value') return false;
    return (kvs.length > 0 ? kvs : [absent]).every((kv) => {
      const order = orderOf(kv[field], compare[field] ?? 0);
      return [order === 0, order > 0, order < 0, order !== 0][compare.result];
    });
  }

  #check(path: Path, applied: Applied): void {
    const flat = ({ steps }: Path): Operation[] =>
      steps.flatMap((step) => ('steps' in step ? flat(step) : step));
    const operations = flat(path);
    for (const put of operations.flatMap((one) => one.put ?? [])) {
      const needsKey = put.ignoreValue || put.ignoreLease;
      if (needsKey && !this.get(nameOf(put.key))) throw refusal(3, 'key not found');
      if (put.lease !== '0' && !this.attached.has(put.lease)) throw leaseNotFound();
    }
    for (const { range } of operations) {
      if (range?.revision) this.#checkRevision(range.revision, applied);
    }
  }

  #checkRevision(wanted: number, { revision, compacted }: Applied): void {
    if (wanted > revision) throw refusal(11, 'mvcc: required revision is a future revision');
    if (wanted < compacted) throw refusal(11, 'mvcc: required revision has been compacted');
  }

  #run({ succeeded, steps }: Path, revision: number): Outgoing<'TxnResponse'> {
    const responses = steps.map((step): Outgoing<'ResponseOp'> => {
      if ('steps' in step) return { txn: this.#run(step, revision) };
      if (step.range) return { range: this.#range(step.range, revision) };
      if (step.put) return { put: this.#put(step.put) };
      const kvs = this.#within(step.deleteRange, revision);
      for (const kv of kvs) this.#delete(kv);
      return { deleteRange: { deleted: kvs.length } };
    });
    return { succeeded, responses };
  }

  #range(request: Received<'RangeRequest'>, present: number): Outgoing<'RangeResponse'> {
    const { sortOrder, sortTarget, maxCreateRevision, keysOnly, countOnly } = request;
    const all = this.#within(request, request.revision || present);
    if (countOnly) return { count: all.length };
    let kvs = all.filter((kv) => !maxCreateRevision || kv.createRevision <= maxCreateRevision);
    if (sortOrder > 0) {
      const [field, sign] = [sorted[sortTarget], sortOrder === 2 ? -1 : 1];
      // The sort of etcd is not stable.
      kvs = this.#prng.shuffle(kvs).sort((a, b) => sign * orderOf(a[field], b[field]));
    }
    const limit = request.limit || Infinity;
    const hidden = keysOnly && { value: none, ...(!this.showsLeases && { lease: '0' }) };
    const page = kvs.slice(0, limit).map((kv) => ({ ...kv, ...hidden }));
    return { kvs: page, more: kvs.length > limit, count: all.length };
  }

  #put({ key, value, lease, ignoreValue, ignoreLease }: Received<'PutRequest'>): object {
    const old = this.get(nameOf(key));
    const modRevision = this.revision + 1;
    this.#add(0, {
      key,
      value: ignoreValue ? old.value : value,
      lease: ignoreLease ? old.lease : lease,
      createRevision: old?.createRevision ?? modRevision,
      modRevision,
      version: (old?.version ?? 0) + 1,
    });
    return {};
  }

  #delete({ key }: KeyValue): void {
    this.#add(1, { ...absent, key, modRevision: this.revision + 1 });
  }

  #add(type: 0 | 1, kv: KeyValue): void {
    const name = nameOf(kv.key);
    this.attached.get(this.get(name)?.lease)?.delete(name);
    this.attached.get(kv.lease)?.add(name);
    if (!this.#histories.has(name)) {
      this.#histories.set(name, []);
      this.#names.splice(this.#positionOf(name), 0, name);
    }
    this.#histories.get(name).push({ type, kv });
    this.#events.push({ type, kv });
  }

  #at(name: string, revision: number): KeyValue | undefined {
    const last = this.#histories.get(name)?.findLast(({ kv }) => kv.modRevision <= revision);
    return last?.type === 0 ? last.kv : undefined;
  }

  #within({ key, rangeEnd }: Span, revision: number): KeyValue[] {
    const [first, end] = [nameOf(key), nameOf(rangeEnd)];
    const to = end === '\0' ? undefined : this.#positionOf(end || `${first}\0`);
    const names = this.#names.slice(this.#positionOf(first), to);
    return names.flatMap((name) => this.#at(name, revision) ?? []);
  }

  #positionOf(name: string): number {
    let [low, high] = [0, this.#names.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#names[middle] < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function orderOf(a: Uint8Array | number | string, b: typeof a): number {
  if (typeof a === 'string') return Number(BigInt(`0x${a}`) - BigInt(`0x${b}`));
  return typeof a === 'number' ? a - (b as number) : Buffer.compare(a, b as Uint8Array);
}

/** Throws for the requests that etcd rejects before it reads any key. */
export function validate(txn: Txn): void {
  checkSizes(txn, 128);
  for (const operations of [txn.success, txn.failure]) writesOf(operations);
}

function checkSizes({ compare, success, failure }: Txn, operationsMax: number): void {
  const count = Math.max(compare.length, success.length, failure.length);
  if (count > operationsMax) throw refusal(3, 'too many operations in txn request');
  if (compare.some(({ key }) => key.length === 0)) throw refusal(3, 'key is not provided');
  for (const { range, put, deleteRange, txn } of [...success, ...failure]) {
    if (txn) checkSizes(txn, operationsMax - count);
    else if ((range ?? put ?? deleteRange).key.length === 0)
      throw refusal(3, 'key is not provided');
    if (put?.ignoreValue && put.value.length > 0) throw refusal(3, 'value is provided');
    if (put?.ignoreLease && put.lease !== '0') throw refusal(3, 'lease is provided');
  }
}

/** Throws if a key is put twice, or put and deleted. The branches of a transaction may overlap. */
function writesOf(operations: readonly Operation[]): { puts: Set<string>; deletes: Span[] } {
  const puts = new Set<string>();
  const deletes: Span[] = operations.flatMap(({ deleteRange }) => deleteRange ?? []);
  const add = (name: string): void => {
    if (puts.has(name) || deletes.some((span) => isIn(name, span))) {
      throw refusal(3, 'duplicate key given in txn request');
    }
    puts.add(name);
  };
  for (const txn of operations.flatMap((one) => one.txn ?? [])) {
    const branches = [writesOf(txn.success), writesOf(txn.failure)];
    for (const name of new Set(branches.flatMap((branch) => [...branch.puts]))) add(name);
    deletes.push(...branches.flatMap((branch) => branch.deletes));
  }
  for (const { put } of operations) if (put) add(nameOf(put.key));
  return { puts, deletes };
}

export function rangesOnly({ success, failure }: Txn): Received<'RangeRequest'>[] | undefined {
  const ranges = [...success, ...failure].map(({ range }) => range);
  return ranges.includes(undefined) ? undefined : ranges;
}
