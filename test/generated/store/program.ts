/**
 * A generated program that makes random store calls: keys, transactions, TTLs, leases, locks and
 * watches.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Event } from '../agent.ts';
import { observer } from '../clients.ts';
import type { Call } from '../dice.ts';
import { lineOf, type Made, shown, timesOf } from '../history.ts';
import type { Program, Run } from '../rounds.ts';
import { deadEndOf } from '../search.ts';
import { type Context, lockNames, prefix, records, storeCalls } from './calls.ts';
import { isIn, isRead, isWrite, targetsOf } from './keys.ts';
import { holdingSteps } from './locks.ts';
import { onceName, type Revision, storeModel } from './model.ts';

const opens = /^(?:lock|withLock|lease|watch)$/;
const locks = /^(?:lock|withLock)$/;
const modelCodes = /^(?:thrown|RAFT_(?:NOT_A_NUMBER|INVALID_OPTION|LEASE_ENDED))$/;

export const storeProgram = (run: Run): Program => new StoreProgram(run);

class StoreProgram implements Program {
  readonly #run: Run;
  readonly #revisions: Revision[] = [];
  /** For each handle, the event that ended it, or the crash of its client. */
  readonly #ends = new Map<string, Event & { roundMs: number }>();
  #restRevision = 0;
  #hasCompacted = false;

  constructor(run: Run) {
    this.#run = run;
  }

  async begin(): Promise<void> {
    const { look } = this.#run;
    for (const key of this.#records) await this.#lookAside('set', [key, 0]);
    const { revision } = await this.#lookAside('set', ['begins', 0]);
    this.#revisions.push({ revision, changes: [], keys: new Map(), atMs: 0 });
    this.#restRevision = revision;
    await look('watch', [{ prefix }], { options: { since: revision }, handle: observer });
  }

  /** Makes a call on keys that the model does not know, and leaves it out of the history. */
  async #lookAside(method: string, args: unknown[]) {
    const { look, history } = this.#run;
    const result = await look(method, args);
    const at = history.calls.findLastIndex(({ call }) => call.args === args);
    history.calls.splice(at, 1);
    return result;
  }

  /** The ranges of a release before 0.9.0 do not skip records. */
  get #records(): string[] {
    return this.#run.clients.isMixed ? [] : records;
  }

  draw(name: string): Call | undefined {
    const { dice, clients } = this.#run;
    // Seeds with two releases are expensive and the releases rarely differ, so favor new
    // combinations.
    const seeksNew = clients.isMixed || dice.fork('pairs').chance(0.2);
    const call = dice[seeksNew && dice.chance(0.6) ? 'newestCall' : 'call'](
      storeCalls,
      this.#contextOf(name),
    );
    this.#hasCompacted ||= call.method === 'compact';
    return clients.knows?.(name, call) === false ? undefined : call;
  }

  onEvent(_name: string, event: Event): void {
    const { type, handle, revision, changes, atMs } = event;
    if (type === 'ended') this.#end(handle, event);
    if (type !== 'changes' || handle !== observer) return;
    const keys = new Map(this.#revisions.at(-1).keys);
    for (const { type, ...entry } of changes) {
      if (type === 'set') keys.set(entry.key, entry);
      else keys.delete(entry.key);
    }
    this.#revisions.push({ revision, changes, keys, atMs });
  }

  onCrash(name: string): void {
    for (const { call } of this.#run.history.calls.filter((made) => made.name === name)) {
      if (opens.test(call.method)) this.#end(call.handle, { type: 'crash' });
    }
  }

  isOfModel({ call, outcome }: Made): boolean {
    const { method, options = {} } = call;
    const { code } = outcome;
    if (code === 'RAFT_COMPACTED')
      return this.#mayBeCompacted && (options.revision || method === 'compact');
    if (code === 'RAFT_SESSION_EXPIRED') return this.#wasGivenUp(options.once);
    if (locks.test(method))
      return code === 'RAFT_TIMEOUT' ? options.timeoutMs : this.#wasBroken(call);
    return (
      (method === 'peek' && code === 'RAFT_TRY_GET') || (isWrite(method) && modelCodes.test(code))
    );
  }

  mayWait({ call }: Made): boolean {
    return locks.test(call.method);
  }

  async stalls(): Promise<string[]> {
    if (this.#ends.has(observer)) return [];
    const { look } = this.#run;
    const [entries, lines] = await Promise.all([look('entries', [{ prefix }]), look('locks')]);
    const kept = await this.#lookAside('getMany', [this.#records]);
    const isCurrent = isDeepStrictEqual(entries, sorted(this.#revisions.at(-1).keys));
    const leases = this.#leases;
    const left = entries.filter(({ leaseId }) => this.#ends.has(leases.get(leaseId)));
    return [
      ...(isCurrent ? [] : [`the observer's watch has not led to ${shown(entries)}`]),
      ...this.#records.filter((_, at) => kept[at] !== 0).map((key) => `${key} was deleted`),
      ...left.map(({ key }) => `${key} outlives its lease`),
      ...lockNames.flatMap((name) => this.#lockStalls(name, lines)),
      ...this.#open('watch').flatMap((made) => this.#watchStalls(made)),
    ];
  }

  rest(): boolean {
    const { history } = this.#run;
    for (const made of history.calls.filter(({ call }) => opens.test(call.method))) {
      const end = this.#ends.get(made.call.handle);
      if (end?.roundMs !== history.round.beginMs || this.#hasReason(made, end)) continue;
      history.fail(`it has ended without a reason (${shown(end)}): ${lineOf(made)}`);
    }
    this.#restRevision = this.#revisions.at(-1).revision;
    // A compaction can overtake the observer. The rounds before that one are checked.
    return !this.#ends.has(observer);
  }

  async verify(): Promise<void> {
    const { history, clients } = this.#run;
    const { isEtcd } = clients;
    const untilMs = this.#ends.get(observer)?.roundMs ?? Infinity;
    const isRefused = ({ name, outcome }: Made) =>
      outcome?.kind === 'rejected' && clients.mayRefuse?.(name, outcome);
    const calls = history.calls.filter((made) => made.sentMs < untilMs && !isRefused(made));
    const endsMs = new Map([...this.#ends].map(([handle, { roundMs }]) => [handle, roundMs]));
    const facts = { isEtcd, revisions: this.#revisions, leases: this.#leases };
    const operations = operationsOf(calls, untilMs);
    const keyedWrites = operations
      .map(({ made }) => made)
      .filter(
        ({ call, outcome }) => isWrite(call.method) && call.options?.once && outcome?.kind === 'ok',
      );
    const pruned = deadEndOf(storeModel({ ...facts, endsMs, keyedWrites }), operations);
    if (pruned) {
      // Pruning blames a wrong retry on the first call, so search without it for the report.
      const deadEnd = deadEndOf(storeModel({ ...facts, endsMs }), operations) ?? pruned;
      const [{ keys }, next] = this.#revisions.slice(deadEnd.state.at);
      const state = { ...deadEnd.state, keys: sorted(keys), next: next?.changes };
      history.failAt('the store', { ...deadEnd, state });
    }
    for (const made of untilMs === Infinity ? this.#opened('watch') : []) this.#verifyWatch(made);
  }

  #end(handle: string, event): void {
    const roundMs = this.#run.history.round.beginMs;
    if (!this.#ends.has(handle)) this.#ends.set(handle, { ...event, roundMs });
  }

  #opened(method: string): Made[] {
    const isOpened = ({ name, call, outcome }: Made) =>
      name !== observer && call.method === method && outcome?.kind === 'ok';
    return this.#run.history.calls.filter(isOpened);
  }

  #open(method: string): Made[] {
    return this.#opened(method).filter(({ call }) => !this.#ends.has(call.handle));
  }

  get #leases(): Map<string, string> {
    return new Map(this.#opened('lease').map(({ call, outcome }) => [outcome.result, call.handle]));
  }

  get #mayBeCompacted(): boolean {
    return this.#hasCompacted || this.#run.history.rounds.some(({ hasFaults }) => hasFaults);
  }

  /** Whether `settle()` has canceled the serial number of a write that was not applied. */
  #wasGivenUp(once): boolean {
    const isFirst = ({ call, outcome }: Made) =>
      call.options?.once?.serial === once.serial && outcome?.kind !== 'ok' && !outcome?.done;
    return once?.serial !== undefined && this.#run.history.calls.filter(isFirst).length > 1;
  }

  #wasBroken({ args: [name] }: Call): boolean {
    const { calls } = this.#run.history.round;
    return calls.some(({ call }) => call.method === 'breakLock' && call.args[0] === name);
  }

  #hasReason({ name, call }: Made, end): boolean {
    const { hasFaults, calls } = this.#run.history.round;
    const isClosing = (other: Call) =>
      other.handle === call.handle && /^(?:release|close)/.test(other.method);
    if (end.type === 'crash' || calls.some((made) => isClosing(made.call))) return true;
    // Only a simulated fault compacts revisions that the observer may not have seen.
    if (name === observer) return hasFaults && !this.#run.clients.isRealTime;
    const isAborted = typeof call.options?.signal === 'number';
    if (call.method !== 'watch') {
      return hasFaults || this.#wasBroken(call) || (call.method === 'withLock' && isAborted);
    }
    if (this.#run.clients.mayRefuse?.(name, end)) return true;
    if (end.code === 'RAFT_COMPACTED') return hasFaults || this.#mayBeCompacted;
    return end.code === 'aborted' ? isAborted : /NODE_DOWN|STOPPED/.test(end.code) && hasFaults;
  }

  #contextOf(name: string): Context {
    const { history, clients } = this.#run;
    const { beginMs } = history.rounds.at(-2) ?? history.round;
    const crashMs = history.events.findLast(
      (one) => one.type === 'crash' && one.name === name,
    )?.atMs;
    const lately = (method: string) =>
      this.#opened(method).filter(({ call }) => !(this.#ends.get(call.handle)?.roundMs < beginMs));
    const own = (method: string) =>
      lately(method)
        .filter((made) => made.name === name && !(made.outcome.endMs <= crashMs))
        .map(({ call }) => call.handle);
    const results = (method: string) => lately(method).map(({ outcome }) => outcome.result);
    const sets = this.#revisions.slice(-20).flatMap(({ changes }) => changes);
    const calls = history.calls.map(({ call }) => call);
    return {
      isEtcd: clients.isEtcd ?? false,
      isMixed: clients.isMixed ?? false,
      nodes: clients.nodes ?? [],
      recent: sets.filter(({ type }) => type === 'set'),
      restRevision: this.#restRevision,
      handles: Object.fromEntries(
        ['lock', 'withLock', 'lease', 'watch'].map((one) => [one, own(one)]),
      ),
      leaseIds: results('lease'),
      tokens: results('lock'),
      repeatable: calls.filter(({ options }) => options?.once).slice(-4),
    };
  }

  /**
   * Checks that no waiter is blocked on a free lock, and that no abandoned waiter is still queued.
   */
  #lockStalls(name: string, lines): string[] {
    const isOfName = ({ call }: Made) => locks.test(call.method) && call.args[0] === name;
    const waiters = this.#run.history.pending.filter(isOfName).length;
    const holders = [...this.#open('lock'), ...this.#open('withLock')].filter(isOfName);
    const known = holders.map(({ outcome }) => ({ name, token: outcome.result, waiters }));
    const stored = lines.filter((line) => line.name === name);
    if (isDeepStrictEqual(known, stored) && (waiters === 0 || known.length > 0)) return [];
    return [
      `the lock ${name} is ${shown(stored)}, with ${waiters} waiters and the holders ${shown(known)}`,
    ];
  }

  /**
   * Returns the changes that a watch must have delivered, from its first actual or required
   * revision.
   */
  #changesOf({ call, outcome }: Made) {
    const { history } = this.#run;
    const given = history.events
      .filter(({ type, handle }) => type === 'changes' && handle === call.handle)
      .map(({ revision, changes }) => ({ revision, changes }));
    const later = history.calls.filter((made) => made.outcome?.beginMs > outcome.endMs);
    const written = later.filter(({ call }) => call.method === 'set' && !call.options.once);
    const revisions = written.map(
      ({ outcome }) => outcome.result?.succeeded && outcome.result.revision,
    );
    const first = Math.min(given[0]?.revision ?? Infinity, ...revisions.filter(Boolean));
    const { since = first - 1 } = call.options;
    const wanted = this.#revisions
      .map(({ revision, changes }) => ({
        revision,
        changes: changes.filter(({ key }) => isIn(key, call.args[0])),
      }))
      .filter(({ revision, changes }) => revision > since && changes.length > 0);
    return { given, wanted };
  }

  #watchStalls(made: Made): string[] {
    const { given, wanted } = this.#changesOf(made);
    const missing = wanted[given.length];
    return missing ? [`${made.call.handle} has not given revision ${missing.revision}`] : [];
  }

  #verifyWatch(made: Made): void {
    const { given, wanted } = this.#changesOf(made);
    const last = this.#revisions.at(-1).revision;
    const at = given.findIndex(
      (one, at) => one.revision <= last && !isDeepStrictEqual(one, wanted[at]),
    );
    if (at < 0) return;
    const what = `${lineOf(made)} has given ${shown(given[at])}, not ${shown(wanted[at])}`;
    this.#run.history.fail(what, made.sentMs);
  }
}

function sorted(keys): unknown[] {
  return [...keys.keys()].sort().map((key) => keys.get(key));
}

/** The calls that the model has to explain, or can use. */
function operationsOf(calls: readonly Made[], untilMs: number) {
  const names = calls.map(({ call }) => onceName(call.options?.once));
  const operations = [];
  for (const [at, made] of calls.entries()) {
    const { call, outcome } = made;
    const isOk = outcome?.kind === 'ok';
    const isQuestion = isRead(call.method) || call.method === 'ttl' || call.method === 'locks';
    const isRefused = outcome?.kind === 'rejected';
    const counts = isWrite(call.method)
      ? !isRefused || modelCodes.test(outcome.code)
      : isOk && outcome.endMs <= untilMs && (isQuestion || call.method in holdingSteps);
    if (!counts) continue;
    const isRepeated =
      names[at] !== undefined && names.filter((one) => one === names[at]).length > 1;
    const after = isOk ? operations.filter((other) => isBefore(other.made, made)) : [];
    const isRead_ = isQuestion || (isWrite(call.method) && hasChangedNothing(made));
    operations.push({ ...timesOf(made), made: { ...made, isRepeated }, after, isRead: isRead_ });
  }
  return operations;
}

/** The search treats a write that changed nothing like a read, which saves many steps. */
function hasChangedNothing({ call: { method, options, steps }, outcome }: Made): boolean {
  if (outcome?.kind === 'rejected') return !options?.once?.session;
  if (outcome?.done === false) return !options?.once;
  if (outcome?.kind !== 'ok' || options?.once) return false;
  if (method === 'transaction') return steps.every((step) => isRead(step.method));
  const { result } = outcome;
  return result === false || result.succeeded === false || result.deleted === 0;
}

/** One client's writes to one key happen in the order of the calls. */
function isBefore(one: Made, other: Made): boolean {
  const isOrdered = ({ call: { method, options }, outcome }: Made) =>
    isWrite(method) &&
    method !== 'transaction' &&
    outcome?.kind === 'ok' &&
    !options.node &&
    !options.once?.session;
  if (one.name !== other.name || !isOrdered(one) || !isOrdered(other)) return false;
  const meets = (a, b) =>
    typeof a === 'string' ? isIn(a, b) : typeof b === 'string' && isIn(b, a);
  return targetsOf(one.call).some((a) => targetsOf(other.call).some((b) => meets(a, b)));
}
