/**
 * The pruning rules for the linearizability search on a single register (one key). Given the
 * current value, `RegisterSpace.moves` returns the operations worth placing next in the candidate
 * order.
 *
 * Each operation may *need* a value, *avoid* one and *write* one (see `register-problem.ts`). It is
 * *required* if its outcome is known, and otherwise *optional*. An unplaced operation is *open* if
 * real-time order allows it next, and *urgent* if it is the open one that returns first.
 *
 * Wing and Gong try every open operation. For a register, some moves succeed if any move does, so
 * nothing else has to be tried, and others are certain to fail. As a result, a history in which all
 * writes have distinct values needs no backtracking, however many operations are concurrent
 * (compare Gibbons and Korach, "Testing shared memories", 1997).
 *
 * 1. A read-only operation that matches the current value goes first, because it changes nothing.
 * 2. The value must not change while an operation still needs it and none will write it again.
 * 3. If no operation needs the current value, a write whose readers are all open goes first,
 *    followed by those readers, because no other operation can notice. This does not apply while an
 *    operation avoids a value that is present or can come back.
 * 4. Among equivalent operations, the one that returns first goes first.
 * 5. An optional write is placed only immediately before an operation that needs it.
 * 6. Of two optional writes of the same value, the one possible in fewer states is used first.
 * 7. Every cas away from a value needs a write of that value before it. If the remaining such cas
 *    operations outnumber the remaining writes by one, only a cas may replace the current value. If
 *    they outnumber them by more, there is no linearization.
 */
import { EntryList } from '../entry-list.ts';
import type { SearchSpace } from '../search.ts';
import { absent } from '../values.ts';
import { none, type RegisterProblem } from './register-problem.ts';

/**
 * A group of equivalent optional writes. They are placed in invocation order, and `used` counts
 * those placed so far.
 */
interface WriteGroup {
  readonly needs: number;
  readonly writes: number;
  readonly operations: number[];
  used: number;
}

/** The decoded search state, plus the position of the urgent operation's return. */
interface SearchState {
  readonly value: number;
  /** An optional write just set the value, so the next operation must depend on it (rule 5). */
  readonly isFresh: boolean;
  readonly firstReturn: number;
}

/** The search needs a state as one integer: the value's number, with `isFresh` as an extra bit. */
function encodeState(value: number, isFresh: boolean): number {
  return 2 * value + Number(isFresh);
}

function valueIn(state: number): number {
  return state >> 1;
}

function isFreshIn(state: number): boolean {
  return (state & 1) === 1;
}

/** The search space of one register. */
export class RegisterSpace implements SearchSpace {
  readonly count: number;
  readonly required: number;
  readonly initial: number = encodeState(absent, false);
  readonly #problem: RegisterProblem;
  readonly #list: EntryList;
  /**
   * These three count unplaced operations by value: required ones that need it, optional ones that
   * need it, and all that write it.
   */
  readonly #needing: Int32Array;
  readonly #optionalNeeding: Int32Array;
  readonly #writing: Int32Array;
  /** By value: the unplaced required cas operations away from it, minus the writes of it. */
  readonly #casSurplus: Int32Array;
  /** The number of values for which `#casSurplus` is positive. */
  #oversubscribed = 0;
  /** By value: how many open read-only operations need it. Filled only during `moves`. */
  readonly #openReads: Int32Array;
  /** By value: how many unplaced required operations avoid it. Zero counts are removed. */
  readonly #avoided: Map<number, number> = new Map();
  readonly #groups: (WriteGroup | undefined)[];
  readonly #groupsByWrites: ReadonlyMap<number, WriteGroup[]>;

  constructor(problem: RegisterProblem) {
    const { calls, required, values } = problem;
    this.#problem = problem;
    this.count = calls.length;
    this.required = required;
    this.#list = new EntryList(problem, required);
    this.#needing = new Int32Array(values);
    this.#optionalNeeding = new Int32Array(values);
    this.#writing = new Int32Array(values);
    this.#casSurplus = new Int32Array(values);
    this.#openReads = new Int32Array(values);
    for (let operation = 0; operation < this.count; operation++) this.#tally(operation, 1);
    this.#groups = writeGroupsOf(problem);
    const kinds = [...new Set(this.#groups)].filter((kind) => kind !== undefined);
    this.#groupsByWrites = Map.groupBy(kinds, ({ writes }) => writes);
  }

  step(state: number, operation: number): number {
    const written = this.#at('writes', operation);
    if (operation >= this.required) return encodeState(written, true);
    return encodeState(written === none ? valueIn(state) : written, false);
  }

  lift(operation: number): void {
    this.#tally(operation, -1);
    const kind = this.#groups[operation];
    if (kind === undefined) this.#list.lift(operation);
    else kind.used += 1;
  }

  unlift(operation: number): void {
    this.#tally(operation, 1);
    const kind = this.#groups[operation];
    if (kind === undefined) this.#list.unlift(operation);
    else kind.used -= 1;
  }

  moves(state: number): readonly number[] {
    const value = valueIn(state);
    if (this.#isOversubscribed(value)) return [];
    const isFresh = isFreshIn(state);
    const firstReturn = this.#list.gather();
    const { open } = this.#list;
    const matchingRead = open.find(
      (operation) => this.#isReadOnly(operation) && this.#isEnabled(operation, value),
    );
    if (matchingRead !== undefined) return [matchingRead];
    if (this.#isLocked(value)) return this.#lastUses(value);
    const reads = open.filter((operation) => this.#isReadOnly(operation));
    for (const operation of reads) this.#countOpenRead(operation, 1);
    const moves = this.#choices({ value, isFresh, firstReturn });
    for (const operation of reads) this.#countOpenRead(operation, -1);
    return moves;
  }

  /** Returns the moves for when rules 1 and 2 do not determine the next one. */
  #choices(current: SearchState): readonly number[] {
    const { value, isFresh, firstReturn } = current;
    if (!isFresh && !this.#isAnyAvoided(value)) {
      const block = this.#writeWithOpenReaders(current);
      if (block !== undefined) return [block];
    }
    const writers = this.#list.open.filter((operation) => {
      if (this.#isReadOnly(operation) || !this.#isEnabled(operation, value)) return false;
      return !isFresh || this.#dependsOn(operation, value);
    });
    const urgent = this.#list.operationAt(firstReturn);
    return [
      ...this.#distinctWrites(writers, this.#at('needs', urgent)),
      ...this.#enablingWrites(current),
    ];
  }

  #at(column: 'needs' | 'avoids' | 'writes', operation: number): number {
    return this.#problem[column][operation] as number;
  }

  /** Adds an operation to the per-value counters, or removes it. */
  #tally(operation: number, by: 1 | -1): void {
    const needs = this.#at('needs', operation);
    const writes = this.#at('writes', operation);
    const needing = operation < this.required ? this.#needing : this.#optionalNeeding;
    if (needs !== none) needing[needs] = (needing[needs] as number) + by;
    if (writes !== none) {
      this.#writing[writes] = (this.#writing[writes] as number) + by;
      const isLeaving = needs !== none && needs !== writes && operation < this.required;
      if (isLeaving) this.#addCasSurplus(needs, by);
      if (needs !== writes) this.#addCasSurplus(writes, by === 1 ? -1 : 1);
    }
    const avoids = this.#at('avoids', operation);
    if (avoids === none) return;
    const count = (this.#avoided.get(avoids) ?? 0) + by;
    if (count === 0) this.#avoided.delete(avoids);
    else this.#avoided.set(avoids, count);
  }

  #addCasSurplus(value: number, by: 1 | -1): void {
    const before = this.#casSurplus[value] as number;
    this.#casSurplus[value] = before + by;
    if (before === 0 && by === 1) this.#oversubscribed += 1;
    if (before === 1 && by === -1) this.#oversubscribed -= 1;
  }

  /**
   * Rule 7: whether some value has more cas operations away from it than writes of it. The current
   * value is allowed one extra, since it has already been written.
   */
  #isOversubscribed(value: number): boolean {
    if (this.#oversubscribed === 0) return false;
    const isHere = this.#casSurplus[value] === 1;
    return this.#oversubscribed > (isHere ? 1 : 0);
  }

  /** Whether an unplaced operation avoids the current value, or one that can be written again. */
  #isAnyAvoided(value: number): boolean {
    for (const avoided of this.#avoided.keys()) {
      if (avoided === value || (this.#writing[avoided] as number) > 0) return true;
    }
    return false;
  }

  #isReadOnly(operation: number): boolean {
    return this.#at('writes', operation) === none;
  }

  #isEnabled(operation: number, value: number): boolean {
    const needs = this.#at('needs', operation);
    return needs === none ? this.#at('avoids', operation) !== value : needs === value;
  }

  #dependsOn(operation: number, value: number): boolean {
    return this.#at('needs', operation) === value || this.#at('avoids', operation) !== none;
  }

  /** Rule 2: whether the value is still needed and can never be written again. */
  #isLocked(value: number): boolean {
    return (this.#needing[value] as number) > 0 && this.#writing[value] === 0;
  }

  /** Returns the moves for a locked value. Only the last operation that needs it may change it. */
  #lastUses(value: number): readonly number[] {
    if (this.#needing[value] !== 1) return [];
    return this.#list.open.filter((operation) => this.#at('needs', operation) === value);
  }

  /** Rule 3: finds a write that can be placed immediately, together with all of its readers. */
  #writeWithOpenReaders({ value, firstReturn }: SearchState): number | undefined {
    const { open } = this.#list;
    if (this.#optionalNeeding[value] !== 0) return undefined;
    const needing = this.#needing[value] as number;
    const found = open.find((operation) => {
      if (this.#isReadOnly(operation) || !this.#isEnabled(operation, value)) return false;
      const others = this.#at('needs', operation) === value ? needing - 1 : needing;
      return others === 0 && this.#areAllReadersOpen(this.#at('writes', operation));
    });
    if (found !== undefined || needing > 0 || this.#groupsByWrites.size === 0) return found;
    for (const read of open) {
      const wanted = this.#at('needs', read);
      if (!this.#isReadOnly(read) || wanted === none || !this.#areAllReadersOpen(wanted)) continue;
      for (const kind of this.#groupsByWrites.get(wanted) ?? []) {
        const operation = kind.needs === none ? this.#nextUnusedOf(kind, firstReturn) : undefined;
        if (operation !== undefined) return operation;
      }
    }
    return undefined;
  }

  #countOpenRead(operation: number, by: 1 | -1): void {
    const needs = this.#at('needs', operation);
    if (needs !== none) this.#openReads[needs] = (this.#openReads[needs] as number) + by;
  }

  /** Whether every unplaced operation that needs this value is an open read. */
  #areAllReadersOpen(value: number): boolean {
    return this.#needing[value] === this.#openReads[value] && this.#optionalNeeding[value] === 0;
  }

  /**
   * Rule 4: keeps one write from each group of equivalent ones, sorted by deadline. Writes of
   * `wanted`, the value that the urgent operation needs, come first.
   */
  #distinctWrites(operations: readonly number[], wanted: number): number[] {
    const first = new Map<string, { readonly operation: number; readonly returns: number }>();
    for (const operation of operations) {
      const returns = this.#deadlineOf(operation);
      const kind = this.#equivalenceKeyOf(operation);
      const known = first.get(kind);
      const isFirst =
        known === undefined ||
        returns < known.returns ||
        // Writes of the same value have the same readers, so their own returns break the tie.
        (returns === known.returns && this.#returnsBefore(operation, known.operation));
      if (isFirst) first.set(kind, { operation, returns });
    }
    const rank = ({ operation, returns }: { operation: number; returns: number }): number =>
      wanted !== none && this.#at('writes', operation) === wanted ? -1 : returns;
    return [...first.values()].sort((a, b) => rank(a) - rank(b)).map(({ operation }) => operation);
  }

  /**
   * Returns a key that is equal for equivalent writes. Unconditional writes whose readers are all
   * open, and whose value no operation avoids, differ only in their deadlines. Of two such writes,
   * the later one can always take the place of the earlier one.
   */
  #equivalenceKeyOf(operation: number): string {
    const needs = this.#at('needs', operation);
    const avoids = this.#at('avoids', operation);
    const writes = this.#at('writes', operation);
    const isAny = needs === none && avoids === none && this.#areAllReadersOpen(writes);
    return isAny && !this.#avoided.has(writes) ? 'any' : `${needs} ${avoids} ${writes}`;
  }

  #returnsBefore(a: number, b: number): boolean {
    return (this.#problem.returns[a] as number) < (this.#problem.returns[b] as number);
  }

  /** Returns the earliest return among a write and the open reads of its value. */
  #deadlineOf(operation: number): number {
    const { returns } = this.#problem;
    const writes = this.#at('writes', operation);
    let deadline = returns[operation] as number;
    if ((this.#openReads[writes] as number) === 0) return deadline;
    for (const other of this.#list.open) {
      if (!this.#isReadOnly(other) || this.#at('needs', other) !== writes) continue;
      deadline = Math.min(deadline, returns[other] as number);
    }
    return deadline;
  }

  /**
   * Rule 5: returns the optional writes that would enable an open operation, either directly or
   * through a chain of optional cas operations.
   */
  #enablingWrites({ value, isFresh, firstReturn }: SearchState): number[] {
    if (this.#groupsByWrites.size === 0) return [];
    const found: number[] = [];
    // Maps each wanted value to whether a set, which is possible in any state, may supply it.
    const wanted = this.#wanted(value);
    for (const [other, mayBeSet] of wanted) {
      if (other === value) continue;
      const kinds = (this.#groupsByWrites.get(other) ?? []).filter(
        (kind) => this.#nextUnusedOf(kind, firstReturn) !== undefined,
      );
      const cas = kinds.find(({ needs }) => needs === value);
      const set = mayBeSet && !isFresh ? kinds.find(({ needs }) => needs === none) : undefined;
      const kind = cas ?? set;
      if (kind !== undefined) found.push(kind.operations[kind.used] as number);
      // Rule 6: a cas that is possible only in this state is used first.
      if (cas !== undefined) continue;
      for (const { needs } of kinds) {
        if (needs === none || wanted.get(needs) === true) continue;
        const isBetter = mayBeSet && set === undefined;
        if (isBetter) wanted.delete(needs);
        if (isBetter || !wanted.has(needs)) wanted.set(needs, isBetter);
      }
    }
    return [...new Set(found)];
  }

  /**
   * Returns the values that would enable a blocked open operation. The caller extends the map while
   * iterating over it.
   */
  #wanted(value: number): Map<number, boolean> {
    const wanted = new Map<number, boolean>();
    for (const operation of this.#list.open) {
      if (this.#isEnabled(operation, value)) continue;
      const needs = this.#at('needs', operation);
      if (needs !== none) wanted.set(needs, true);
      else for (const other of this.#groupsByWrites.keys()) wanted.set(other, true);
    }
    return wanted;
  }

  /** Returns the next unused write of a group, if real-time order allows placing it now. */
  #nextUnusedOf({ operations, used }: WriteGroup, firstReturn: number): number | undefined {
    const operation = operations[used];
    if (operation === undefined) return undefined;
    return (this.#problem.calls[operation] as number) < firstReturn ? operation : undefined;
  }
}

/** Returns the group of each optional operation, and `undefined` for each required one. */
function writeGroupsOf({
  calls,
  required,
  needs,
  writes,
}: RegisterProblem): (WriteGroup | undefined)[] {
  const kinds = new Map<string, WriteGroup>();
  return Array.from(calls, (_, operation) => {
    if (operation < required) return undefined;
    const [needed, written] = [needs[operation] as number, writes[operation] as number];
    const name = `${needed} ${written}`;
    const kind = kinds.get(name) ?? { needs: needed, writes: written, operations: [], used: 0 };
    kind.operations.push(operation);
    kinds.set(name, kind);
    return kind;
  });
}
