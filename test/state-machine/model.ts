/**
 * Provides a simple reference model of the store, without encoding, pages or shared memory. It
 * keeps a map for each revision, and the responses that each client has received.
 */
import { isDeepStrictEqual } from 'node:util';
import type { StoreOptions } from '../../src/replica/boot.ts';
import type { Batch, Command, CommandResult } from '../protocol/batches.ts';
import { LeaseModel } from './lease-model.ts';

/** An entry as clients see it. */
export interface Row {
  readonly key: string;
  /** `undefined`: the key was deleted. */
  readonly value: unknown;
  readonly version: number;
  readonly createRevision: number;
  readonly revision: number;
  readonly leaseId: string | undefined;
}

type Limits = Required<
  Pick<StoreOptions, 'keysMax' | 'sessionsMax' | 'serialWindowMax' | 'sessionTtlMs'>
>;
type State = ReadonlyMap<string, Row>;
type Done = Pick<CommandResult, 'outcome' | 'result'>;

interface Client {
  usedAtMs: number;
  floor: number;
  highest: number;
  /** By the first serial number of each batch. */
  readonly responses: Map<number, readonly CommandResult[]>;
}

const nothing: Done = { outcome: 'absent' };
const refused: Done = { outcome: 'refused' };

export class StoreModel {
  revision = 1;
  compacted = 0;
  /** The state after each revision. */
  readonly states: Map<number, State> = new Map([[1, new Map()]]);
  readonly changes: Row[] = [];
  /** From least to most recently used. */
  readonly clients: Map<number, Client> = new Map();
  readonly leases: LeaseModel = new LeaseModel();
  #lastClientId = 0;
  #term = 0;
  /** The state of the revision in progress. */
  #next: Map<string, Row> = new Map();
  readonly #limits: Limits;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** The oldest revision that can be read. */
  get oldest(): number {
    return Math.max(1, this.compacted);
  }

  get present(): State {
    return this.states.get(this.revision) ?? new Map();
  }

  apply(batch: Batch, index: number, term: number): readonly CommandResult[] {
    const { leases } = this;
    leases.nowMs = Math.max(leases.nowMs, batch.timeMs ?? 0);
    if (term > this.#term) leases.renewAll();
    this.#term = term;
    for (let id = leases.due(); id !== undefined; id = leases.due()) this.#do(() => this.#end(id));
    const { clientId = 0, firstSerial = 0, commands } = batch;
    if (clientId === 0) return this.#responses(batch, index);
    const client = this.#open(clientId, batch);
    const all = (outcome: string): CommandResult[] =>
      commands.map(() => ({ outcome, index, revision: this.revision }));
    if (client === undefined) return all('session-expired');
    if (firstSerial < client.floor) return all('responded-long-ago');
    const responses = client.responses.get(firstSerial) ?? this.#responses(batch, index);
    if (commands.length > 0) client.responses.set(firstSerial, responses);
    return responses;
  }

  #open(
    clientId: number,
    { firstSerial = 0, lowestSerial = 0, commands }: Batch,
  ): Client | undefined {
    this.#forget(this.#limits.sessionsMax);
    const client = this.clients.get(clientId);
    if (client === undefined) return undefined;
    this.clients.delete(clientId);
    this.clients.set(clientId, client);
    client.usedAtMs = this.leases.nowMs;
    client.highest = Math.max(client.highest, firstSerial + commands.length - 1);
    const slid = Math.min(firstSerial, client.highest - this.#limits.serialWindowMax + 1);
    client.floor = Math.max(client.floor, lowestSerial, slid);
    return client;
  }

  #register(): Done {
    this.#forget(this.#limits.sessionsMax - 1);
    this.#lastClientId += 1;
    const client = { usedAtMs: this.leases.nowMs, floor: 1, highest: 0, responses: new Map() };
    this.clients.set(this.#lastClientId, client);
    return { outcome: 'registered', result: [this.#lastClientId, 0] };
  }

  #forget(sizeMax: number): void {
    for (const [clientId, { usedAtMs }] of this.clients) {
      const isOver = this.leases.nowMs - usedAtMs > this.#limits.sessionTtlMs;
      if (isOver || this.clients.size > sizeMax) this.clients.delete(clientId);
    }
  }

  #responses({ clientId = 0, commands }: Batch, index: number): CommandResult[] {
    const isAtomic = commands[0]?.kind === 'atomic';
    if (isAtomic) return this.#doTogether(commands.slice(1)).map((done) => this.#said(done, index));
    return commands.map((command) => {
      const isOpening = command.kind === 'register' && clientId === 0;
      const done = isOpening
        ? this.#register()
        : (this.#problem(command) ?? this.#do(() => this.#change(command)));
      return this.#said(done, index);
    });
  }

  #said(done: Done, index: number): CommandResult {
    return { outcome: done.outcome, index, revision: this.revision, ...resultOf(done) };
  }

  #doTogether(commands: readonly Command[]): Done[] {
    let added = 0;
    let first: Done | undefined;
    for (const command of commands) {
      first ??= this.#problem(command, added);
      if (isWrite(command) && !this.present.has(command.key)) added += 1;
    }
    if (first) {
      const found = commands.map((each) => {
        if (each.kind === 'check') return this.#mismatch(each);
        if (each.kind === 'move') return first.outcome === 'key-too-long' ? first : refused;
        return { outcome: this.#problem(each)?.outcome ?? 'refused' };
      });
      return [{ outcome: first.outcome }, ...found];
    }
    const parts: Done[] = [];
    const whole = this.#do(() => {
      for (const command of commands) parts.push(this.#change(command));
      return { outcome: parts.some(({ outcome }) => outcome === 'ok') ? 'ok' : 'done' };
    });
    const own = parts.map((done) => (done.outcome === 'ok' ? { ...done, outcome: 'done' } : done));
    return [whole, ...own];
  }

  /** Runs a change in a new revision, which is kept only if something changed. */
  #do(change: () => Done): Done {
    this.#next = new Map(this.present);
    const done = change();
    if (done.outcome !== 'ok') return done;
    this.revision += 1;
    this.states.set(this.revision, this.#next);
    return done;
  }

  /** Returns why a command must be rejected. Earlier commands may have `added` keys. */
  #problem(command: Command, added = 0): Done | undefined {
    const { key } = command;
    const row = this.present.get(key);
    const isFull = row === undefined && this.present.size + added >= this.#limits.keysMax;
    const full = isFull ? { outcome: 'full' } : undefined;
    switch (command.kind) {
      case 'set': {
        const [ifRevision = -1, leaseId = 0] = command.args ?? [];
        if (ifRevision >= 0 && ifRevision !== (row?.revision ?? 0)) return this.#mismatch(command);
        return this.leases.has(leaseId) ? full : { outcome: 'lease-ended' };
      }
      case 'cas':
        if (!isDeepStrictEqual(row?.value, command.expected)) return this.#mismatch(command);
        return command.value === undefined ? undefined : full;
      case 'increment':
        if (typeof (row?.value ?? 0) !== 'number') return { outcome: 'not-number' };
        return full;
      case 'delete':
      case 'check': {
        const [ifRevision = -1] = command.args ?? [];
        const isMet = ifRevision < 0 || ifRevision === (row?.revision ?? 0);
        return isMet ? undefined : this.#mismatch(command);
      }
      case 'renew':
      case 'revoke':
        return this.leases.has(command.args?.[0] ?? 0) ? undefined : { outcome: 'lease-ended' };
      case 'compact': {
        const [revision = 0] = command.args ?? [];
        if (revision > this.revision) return { outcome: 'future', result: [this.revision] };
        const isOld = revision <= this.compacted;
        return isOld ? { outcome: 'compacted', result: [this.oldest] } : undefined;
      }
      case 'move': {
        const lengths = this.#renames(command).map(([, to]) => Buffer.byteLength(to));
        const tooLong = lengths.find((length) => length > (command.args?.[1] ?? 0));
        return tooLong ? { outcome: 'key-too-long', result: [tooLong] } : undefined;
      }
      case 'deleteSpan':
      case 'lease':
        return undefined;
      default:
        return refused;
    }
  }

  #change(command: Command): Done {
    const { key } = command;
    switch (command.kind) {
      case 'set':
        return this.#set(key, command.value, this.#leaseOf(command.args));
      case 'cas':
        if (command.value !== undefined) return this.#set(key, command.value, 0);
        return this.#delete(key) ? { outcome: 'ok' } : { outcome: 'done' };
      case 'increment': {
        const row = this.#next.get(key);
        const sum = Number(row?.value ?? 0) + Number(command.value);
        return { ...this.#set(key, sum, Number.parseInt(row?.leaseId ?? '0', 16)), result: sum };
      }
      case 'delete':
        return this.#delete(key) ? { outcome: 'ok' } : nothing;
      case 'deleteSpan': {
        if (!('end' in command)) return refused;
        const keys = keysIn(this.#next, command);
        for (const each of keys) this.#delete(each);
        return { outcome: keys.length > 0 ? 'ok' : 'absent', result: [keys.length] };
      }
      case 'move':
        return this.#move(command);
      case 'lease':
        return { outcome: 'done', result: [this.leases.open(command.args?.[0] ?? 0, key)] };
      case 'renew':
        this.leases.renew(command.args?.[0] ?? 0, key);
        return { outcome: 'done' };
      case 'revoke':
        return this.#end(command.args?.[0] ?? 0);
      case 'compact':
        this.compacted = command.args?.[0] ?? 0;
        return { outcome: 'done' };
      default:
        return { outcome: 'done' };
    }
  }

  #renames({ key, value, args = [] }: Command): [from: string, to: string][] {
    const keys = [...this.present.keys()].filter((each) => each.startsWith(key)).sort(byBytes);
    return keys.slice(0, args[0]).map((from) => [from, value + from.slice(key.length)]);
  }

  #move(command: Command): Done {
    const moved = this.#renames(command).map(([from, to]) => {
      const { value, leaseId = '0' } = this.#next.get(from) as Row;
      this.#set(to, value, Number.parseInt(leaseId, 16));
      this.#delete(from);
      return this.#next.get(to);
    });
    const hasMore = [...this.#next.keys()].some((key) => key.startsWith(command.key));
    return { outcome: moved.length > 0 ? 'ok' : 'done', result: { moved, hasMore } };
  }

  #leaseOf([, leaseId = 0, ttlMs = 0]: readonly number[] = []): number {
    return ttlMs === 0 ? leaseId : this.leases.open(ttlMs, '', true);
  }

  #end(leaseId: number): Done {
    const keys = this.leases.end(leaseId);
    for (const key of [...keys].sort(byBytes)) this.#delete(key);
    return { outcome: keys.length > 0 ? 'ok' : 'done' };
  }

  #set(key: string, value: unknown, lease: number): Done {
    const before = this.#next.get(key);
    const revision = this.revision + 1;
    const leaseId = lease === 0 ? undefined : lease.toString(16);
    const { version, createRevision } = before ?? { version: 0, createRevision: revision };
    this.#write({ key, value, version: version + 1, createRevision, revision, leaseId });
    this.leases.move(key, lease);
    return { outcome: 'ok' };
  }

  #delete(key: string): boolean {
    if (!this.#next.has(key)) return false;
    const revision = this.revision + 1;
    const gone = { version: 0, createRevision: 0, revision, leaseId: undefined };
    this.#write({ key, value: undefined, ...gone });
    this.leases.move(key, 0);
    return true;
  }

  #write(row: Row): void {
    this.changes.push(row);
    if (row.value === undefined) this.#next.delete(row.key);
    else this.#next.set(row.key, row);
  }

  #mismatch({ key }: Command): Done {
    return { outcome: 'mismatch', result: this.present.get(key) };
  }
}

function resultOf({ result }: Done): { result?: unknown } {
  return result === undefined ? {} : { result };
}

function isWrite({ kind }: Command): boolean {
  return kind === 'set' || kind === 'increment';
}

export function byBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

/** Returns the keys in a range, in byte order. */
export function keysIn(
  state: State,
  { key, end }: { readonly key: string; readonly end: string | undefined },
): string[] {
  const isIn = (each: string): boolean =>
    byBytes(each, key) >= 0 && (end === undefined || byBytes(each, end) < 0);
  return [...state.keys()].filter(isIn).sort(byBytes);
}
