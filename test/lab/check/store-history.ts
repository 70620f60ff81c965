/**
 * Generates random, correct histories of a store with many clients, and can corrupt them
 * afterwards.
 */

import type { Prng } from '../../../src/base/prng.ts';
import type { HistoryEvent } from '../../../src/lab/check/event.ts';
import type { SeenEntry, SeenRange, SeenStep } from '../../../src/lab/check/fields.ts';
import type { Json } from '../../../src/lab/check/json.ts';
import { isIn, type Outcome, ReferenceStore } from './reference-store.ts';

export interface StoreShape {
  readonly processes: number;
  readonly operations: number;
  readonly keys: number;
  /** The fraction of operations whose outcome is unknown. */
  readonly infoRate: number;
  /** The ranges of the watches, each from revision 1 on. */
  readonly watches: readonly SeenRange[];
  /** Whether writes report their revision. */
  readonly tells: boolean;
  readonly ops: readonly DrawnOperation[];
}

/** The operations to pick from. Watches and unlocks are added automatically. */
export type DrawnOperation = Exclude<HistoryEvent['op'], 'watch' | 'unlock'>;

type Untimed = Partial<HistoryEvent>;

interface Action {
  readonly at: number;
  readonly run: () => void;
}

/** Generates a history, and returns its events sorted by time. */
export function drawStoreHistory(prng: Prng, shape: StoreShape): HistoryEvent[] {
  return new Drawing(prng, shape).run();
}

class Drawing {
  readonly #prng: Prng;
  readonly #shape: StoreShape;
  readonly #store: ReferenceStore;
  readonly #events: HistoryEvent[] = [];
  readonly #actions: Action[] = [];
  /** The time at which each revision was created. */
  readonly #times: number[] = [];
  readonly #leases: string[] = [];
  #left: number;
  #process: number;
  #value = 0;
  #token = 0;
  /** The last token that was issued, and the holder of the lock. */
  #given = 0;
  #holder: number | undefined;
  #now = 0;
  /** Whether the request that is being generated gets lost. */
  #isLost = false;

  constructor(prng: Prng, shape: StoreShape) {
    this.#prng = prng;
    this.#shape = shape;
    this.#left = shape.operations;
    this.#process = shape.processes;
    this.#store = new ReferenceStore(shape.ops.includes('entries') && shape.operations < 5_000);
  }

  run(): HistoryEvent[] {
    const { processes, watches } = this.#shape;
    for (let process = 0; process < processes; process += 1)
      this.#after(10, () => this.#next(process));
    while (this.#actions.length > 0) {
      const action = this.#actions.shift() as Action;
      this.#now = action.at;
      action.run();
      while (this.#times.length < this.#store.log.length) this.#times.push(this.#now);
    }
    for (const range of watches) this.#watch(range);
    return this.#events.sort((a, b) => Number(a.time) - Number(b.time));
  }

  /** Schedules an action after a random delay, up to the given number of nanoseconds. */
  #after(within: number, run: () => void, atLeast = 1): void {
    const at = this.#now + atLeast + this.#prng.int(0, within);
    let place = this.#actions.length;
    while (place > 0 && (this.#actions[place - 1] as Action).at > at) place -= 1;
    this.#actions.splice(place, 0, { at, run });
  }

  #next(process: number): void {
    if (this.#left === 0) return;
    this.#left -= 1;
    const op = this.#prng.pick(this.#shape.ops);
    if (op === 'lock') {
      this.#lock(process);
      return;
    }
    const invokedAt = this.#now;
    this.#after(100, () => {
      const isUnknown = this.#prng.chance(this.#shape.infoRate);
      this.#isLost = isUnknown && this.#prng.chance(0.5);
      const { request, response } = this.#act(op);
      const event = { process, op, key: '', ...request };
      this.#events.push({ ...event, type: 'invoke', time: invokedAt });
      const { key } = event;
      const end: Untimed = isUnknown ? { type: 'info', error: 'RAFT_TIMEOUT' } : response;
      this.#after(100, () => {
        this.#events.push({ process, op, key, type: 'ok', ...end, time: this.#now });
        if (isUnknown) this.#process += 1;
        const follower = isUnknown ? this.#process : process;
        this.#after(20, () => this.#next(follower));
      });
    });
  }

  /** Generates an operation and applies it immediately, unless its request gets lost. */
  #act(op: DrawnOperation): { readonly request: Untimed; readonly response: Untimed } {
    const prng = this.#prng;
    const key = `k${prng.int(1, this.#shape.keys)}`;
    this.#value += 1;
    const value = this.#value;
    const entry = this.#store.entry(key);
    const near = (revision: number): number => (prng.chance(0.8) ? revision : revision + 1);
    switch (op) {
      case 'get':
        return { request: { key }, response: { value: entry?.value ?? null } };
      case 'set': {
        const extra = prng.pick([
          {},
          {},
          { ifRevision: near(entry?.revision ?? 0) },
          this.#lease(),
        ]);
        return this.#write({ key, value, ...extra }, { op: 'set', key, value, ...extra });
      }
      case 'cas': {
        const expected = prng.chance(0.8) ? (entry?.value ?? null) : value;
        const revision = expected === (entry?.value ?? null) ? (entry?.revision ?? 0) : -1;
        return this.#write(
          { key, value, expected, ifRevision: revision },
          { op: 'set', key, value },
        );
      }
      case 'delete':
        return this.#write({ key }, { op: 'delete', key });
      case 'increment':
        return this.#write(
          { key: `n${key}`, value: 2 },
          { op: 'increment', key: `n${key}`, value: 2 },
        );
      case 'revoke': {
        const leaseId = prng.pick([...this.#leases, 'none']);
        if (!this.#isLost) this.#store.revoke(leaseId);
        return { request: { key: leaseId }, response: {} };
      }
      case 'transaction': {
        const other = `m${prng.int(1, this.#shape.keys)}`;
        const steps: SeenStep[] = [
          ...(prng.chance(0.3)
            ? [{ op: 'check' as const, key, revision: near(entry?.revision ?? 0) }]
            : []),
          { op: 'get', key },
          { op: 'set', key, value },
          prng.chance(0.7)
            ? { op: 'set', key: other, value }
            : { op: 'delete', range: { prefix: 'm' } },
        ];
        return this.#write({ steps }, ...steps);
      }
      case 'count':
        return { request: { range: {} }, response: { value: this.#store.list({}).length } };
      default:
        return this.#read();
    }
  }

  #lease(): Pick<Untimed, 'ttlMs' | 'leaseId'> {
    if (this.#prng.chance(0.5)) return { ttlMs: 0.000_5 };
    const leaseId = `lease ${this.#leases.length}`;
    this.#leases.push(leaseId);
    return { leaseId };
  }

  #read(): { readonly request: Untimed; readonly response: Untimed } {
    const prng = this.#prng;
    const range = prng.pick<SeenRange>([{}, { prefix: 'm' }, { gt: 'k1', lte: 'k3' }]);
    const isPast = this.#store.keepsPast && prng.chance(0.3);
    const revision = isPast ? prng.int(1, this.#store.revision) : undefined;
    const limit = prng.pick([1, 3, 100]);
    const reverse = prng.chance(0.5);
    const found = this.#store.list(range, revision);
    const entries = (reverse ? found.reverse() : found).slice(0, limit);
    const request = { range, limit, reverse, ...(isPast ? { revision } : {}) };
    return { request: request as Untimed, response: { entries } };
  }

  #write(
    request: Untimed,
    ...steps: readonly SeenStep[]
  ): { readonly request: Untimed; readonly response: Untimed } {
    const { ifRevision, ...others } = request;
    const isCas = 'expected' in request;
    const check = { op: 'check', key: request.key ?? '', revision: ifRevision ?? 0 } as const;
    const asked = isCas ? others : request;
    if (this.#isLost) return { request: asked, response: {} };
    const ttl = request.ttlMs === undefined ? undefined : `ttl ${this.#value}`;
    const withLease = steps.map((step) =>
      step.op === 'set' && ttl ? { ...step, leaseId: ttl } : step,
    );
    const outcome = this.#store.commit(
      ifRevision === undefined ? withLease : [check, ...withLease],
    );
    if (ttl !== undefined) this.#after(500, () => this.#store.revoke(ttl), 500);
    return { request: asked, response: this.#respond(outcome, steps) };
  }

  #respond({ succeeded, revision, results }: Outcome, steps: readonly SeenStep[]): Untimed {
    const told = this.#shape.tells ? { revision } : {};
    if (!succeeded) return { type: 'fail', error: 'precondition', ...told };
    if (steps.length > 1) return { results, ...told };
    const [result] = results.slice(-1) as [Json];
    const isDelete = steps[0]?.op === 'delete';
    return { ...(result === null ? {} : { value: isDelete ? result === 1 : result }), ...told };
  }

  /** Acquires the lock as soon as all earlier waiters have released it. */
  #lock(process: number): void {
    this.#token += 1;
    const token = this.#token;
    const base = { process, key: 'lock' };
    this.#events.push({ ...base, type: 'invoke', op: 'lock', time: this.#now });
    const take = (): void => {
      if (this.#holder !== undefined || token !== this.#given + 1) {
        this.#after(20, take);
        return;
      }
      this.#holder = process;
      this.#given = token;
      this.#after(20, () => {
        this.#events.push({ ...base, type: 'ok', op: 'lock', value: token, time: this.#now });
        this.#after(20, () => {
          this.#events.push({
            ...base,
            type: 'invoke',
            op: 'unlock',
            value: token,
            time: this.#now,
          });
          this.#after(20, () => {
            this.#holder = undefined;
            this.#after(20, () => {
              this.#events.push({ ...base, type: 'ok', op: 'unlock', time: this.#now });
              this.#after(20, () => this.#next(process));
            });
          });
        });
      });
    };
    take();
  }

  /** Generates the events that a watch receives, possibly with a lag. */
  #watch(range: SeenRange): void {
    this.#process += 1;
    const base = { process: this.#process, op: 'watch', key: '' } as const;
    let [since, time] = [1, 0];
    for (const [at, { revision, entries }] of this.#store.log.entries()) {
      const found = entries.filter(({ key }) => isIn(range, key));
      if (found.length === 0) continue;
      this.#events.push({ ...base, type: 'invoke', range, since, time });
      time = Math.max(time, this.#times[at] ?? 0) + this.#prng.int(0, 50);
      const told = found.map(({ leaseId: _, ...entry }): SeenEntry => entry);
      this.#events.push({ ...base, type: 'ok', revision, entries: told, time });
      since = revision;
    }
    this.#events.push({ ...base, type: 'invoke', range, since, time });
  }
}

/** Slightly changes one response in a history. The result may still be linearizable. */
export function spoil(
  prng: Prng,
  events: readonly HistoryEvent[],
  { spoilsRevisions }: { readonly spoilsRevisions: boolean },
): HistoryEvent[] {
  const responses = events.filter(({ type }) => type === 'ok' || type === 'fail');
  if (responses.length === 0) return [...events];
  const chosen = prng.pick(responses);
  const near = (number: number): number => Math.max(0, number + prng.pick([-2, -1, 1, 2]));
  const { value, revision, entries = [], results = [] } = chosen;
  const lies: Partial<HistoryEvent>[] = [];
  if (typeof value === 'number') lies.push({ value: near(value) });
  if (typeof value === 'boolean') lies.push({ value: !value });
  if (revision !== undefined && spoilsRevisions) lies.push({ revision: near(revision) });
  const at = prng.int(0, Math.max(0, entries.length - 1));
  const entry = entries[at];
  if (entry !== undefined) {
    const revisions = spoilsRevisions ? (['createRevision', 'revision'] as const) : [];
    const name = prng.pick(['value', 'version', ...revisions] as const);
    const changed = { ...entry, [name]: near(Number(entry[name])) };
    lies.push({ entries: entries.with(at, changed) }, { entries: entries.toSpliced(at, 1) });
  }
  const told = results.findIndex((one) => typeof one === 'number');
  if (told >= 0) lies.push({ results: results.with(told, near(Number(results[told]))) });
  if (lies.length === 0) return [...events];
  const lie = prng.pick(lies);
  return events.map((event) => (event === chosen ? { ...event, ...lie } : event));
}
