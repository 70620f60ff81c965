/**
 * The `Model` interface of the linearizability checker, and four ready-made models: a key-value
 * register, a compare-and-set register, an append-only list and a bank. Users can pass these or
 * their own to `checkCalls`.
 *
 * A model is the sequential specification of an object, written as pure functions. It never sees
 * times or processes. It only says which state follows when an operation with a given input
 * produces a given output, or that this output is impossible.
 */

import type { Nanoseconds, RegisterName } from './event.ts';
import { canonicalJson, type Json } from './json.ts';

/**
 * A description of how an object, such as a register, behaves when it is called sequentially. The
 * linearizability checker `checkCalls` compares recorded concurrent calls with this model. The
 * model's functions must be pure and must not mutate states.
 */
export interface Model<State, Input, Output> {
  /** The model's name, such as `register`. */
  readonly name: string;
  /** The state of the modeled object before the first call. */
  readonly initial: State;
  /**
   * Applies one call to a state of the model, and returns the next state. Returns `undefined` if
   * the call could not have produced `output` in that state. An `output` of `undefined` means that
   * the call took effect but its output is unknown.
   */
  readonly step: (state: State, input: Input, output: Output | undefined) => State | undefined;
  /** Returns a string that identifies a state. Different states must have different strings. */
  readonly keyOf: (state: State) => string;
}

/**
 * One recorded call to the object under test, with its result and timing. Pass a list of calls to
 * `checkCalls` to check that they are linearizable.
 */
export interface Call<Input, Output> {
  /**
   * The operation that was called, with its arguments. The linearizability checker passes this
   * value to the model's `step` function.
   */
  readonly input: Input;
  /** The value that the call returned, or `undefined` if it is unknown. */
  readonly output?: Output;
  /**
   * Whether the call succeeded (`ok`), failed (`fail`) or has an unknown outcome (`info`). A failed
   * call had no effect, so the linearizability checker ignores it.
   */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** When the call was invoked, in nanoseconds from any fixed origin. */
  readonly invokedAt: Nanoseconds;
  /** When the call returned, in nanoseconds. Required if the outcome is `ok`. */
  readonly completedAt?: Nanoseconds | undefined;
  /** Your own notes on the call, such as a request id. The checker does not read this field. */
  readonly meta?: unknown;
}

/**
 * An operation on a single key, with its arguments: `get`, `set`, `cas` (compare-and-set) or
 * `delete`. Use it as a recorded call's `input` when you check linearizability with
 * `registerModel`.
 */
export interface RegisterInput {
  /** The operation to perform: `get`, `set`, `cas` (compare-and-set) or `delete`. */
  readonly op: RegisterName;
  /** The value that a `set` or `cas` (compare-and-set) writes. */
  readonly value?: Json;
  /** The value that a `cas` (compare-and-set) expects, or `null` if the key must not exist. */
  readonly expected?: Json;
}

/**
 * The result of an operation on a single key. Use it as a recorded call's `output` when you check
 * linearizability with `registerModel`.
 *
 * A `get` returns the value, or `null` if the key does not exist. A `delete` returns whether the
 * key existed, or `null` if that is unknown. A `cas` (compare-and-set) returns whether the value
 * matched. The result of a `set` is ignored.
 */
export type RegisterOutput = Json;

/**
 * A model of a single key, to pass to the linearizability checker `checkCalls`. It supports `get`,
 * `set`, `cas` (compare-and-set) and `delete`. The key does not exist at first, which the model
 * represents as `null`.
 */
export const registerModel: Model<Json, RegisterInput, RegisterOutput> = {
  name: 'register',
  initial: null,
  step: (state, { op, value = null, expected = null }, output) => {
    switch (op) {
      case 'get':
        return output === undefined || isEqual(state, output) ? state : undefined;
      case 'set':
        return value;
      case 'delete':
        return typeof output === 'boolean' && output !== (state !== null) ? undefined : null;
      case 'cas': {
        const isMatch = isEqual(state, expected);
        if (output !== undefined && output !== isMatch) return undefined;
        return isMatch ? value : state;
      }
    }
  },
  keyOf: canonicalJson,
};

/**
 * An operation on a register: a read, a write or a compare-and-set. Use it as a recorded call's
 * `input` when you check linearizability with `casModel`.
 */
export type CasInput =
  | { readonly kind: 'read' }
  | { readonly kind: 'write'; readonly value: Json }
  | { readonly kind: 'cas'; readonly expected: Json; readonly value: Json };

const casOperations = { read: 'get', write: 'set', cas: 'cas' } as const;

/**
 * A model of a compare-and-set register, to pass to the linearizability checker `checkCalls`. The
 * initial value is 0. A `read` returns the value, and a `cas` returns whether it matched. The
 * result of a `write` is ignored.
 */
export const casModel: Model<Json, CasInput, Json> = {
  name: 'cas',
  initial: 0,
  step: (state, { kind, ...values }, output) => {
    return registerModel.step(state, { op: casOperations[kind], ...values }, output);
  },
  keyOf: canonicalJson,
};

/**
 * An operation on an append-only list: appending a value, or reading the whole list. Use it as a
 * recorded call's `input` when you check linearizability with `appendModel`.
 */
export type AppendInput =
  { readonly kind: 'append'; readonly value: Json } | { readonly kind: 'read' };

/**
 * A model of an append-only list, to pass to the linearizability checker `checkCalls`. The list is
 * empty at first. A `read` returns the whole list. The result of an `append` is ignored.
 */
export const appendModel: Model<readonly Json[], AppendInput, Json> = {
  name: 'append',
  initial: [],
  step: (state, input, output) => {
    if (input.kind === 'append') return [...state, input.value];
    return output === undefined || isEqual(state, output) ? state : undefined;
  },
  keyOf: canonicalJson,
};

/**
 * An object that maps bank account names to balances. It is the state of `bankModel`, a model for
 * linearizability checks. An unlisted account has a balance of 0.
 */
export type Accounts = Readonly<Record<string, number>>;

/**
 * An operation on a bank: a transfer between two accounts, or a read of all balances. Use it as a
 * recorded call's `input` when you check linearizability with `bankModel`.
 */
export type BankInput =
  | {
      readonly kind: 'transfer';
      readonly from: string;
      readonly to: string;
      readonly amount: number;
    }
  | { readonly kind: 'read' };

/**
 * Creates a model of a bank, to pass to the linearizability checker `checkCalls`. No balance may
 * fall below 0.
 *
 * `initial` holds the opening balances. A `transfer` returns whether it succeeded, and a `read`
 * returns all balances.
 */
export function bankModel(initial: Accounts): Model<Accounts, BankInput, boolean | Accounts> {
  return { name: 'bank', initial, step: bankStep, keyOf: canonicalJson };
}

function bankStep(
  state: Accounts,
  input: BankInput,
  output: boolean | Accounts | undefined,
): Accounts | undefined {
  if (input.kind === 'read') {
    return output === undefined || isEqual(state, output) ? state : undefined;
  }
  const { from, to, amount } = input;
  const isCovered = (state[from] ?? 0) >= amount;
  if (output !== undefined && output !== isCovered) return undefined;
  if (!isCovered || from === to) return state;
  return { ...state, [from]: (state[from] ?? 0) - amount, [to]: (state[to] ?? 0) + amount };
}

/** The inputs that a model understands. */
interface InputFormat {
  /** The field that names the kind of input. */
  readonly tag: string;
  /** The other fields of each kind. */
  readonly kinds: { readonly [kind: string]: readonly string[] };
}

/**
 * The inputs of the built-in models, for `checkCalls` to validate. They are found by the `step`
 * function, which a copy such as `{ ...casModel, initial: 1 }` keeps.
 */
export const inputFormats: ReadonlyMap<object, InputFormat> = new Map<object, InputFormat>([
  [
    registerModel.step,
    { tag: 'op', kinds: { get: [], set: ['value'], cas: ['expected', 'value'], delete: [] } },
  ],
  [
    casModel.step,
    { tag: 'kind', kinds: { read: [], write: ['value'], cas: ['expected', 'value'] } },
  ],
  [appendModel.step, { tag: 'kind', kinds: { read: [], append: ['value'] } }],
  [bankStep, { tag: 'kind', kinds: { read: [], transfer: ['from', 'to', 'amount'] } }],
]);

function isEqual(a: Json, b: Json): boolean {
  return a === b || canonicalJson(a) === canonicalJson(b);
}
