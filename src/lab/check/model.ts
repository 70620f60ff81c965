/**
 * The `Model` interface of the linearizability checker, and four ready-made models: a key-value
 * register, a compare-and-set register, an append-only list and a bank. Users can pass these or
 * their own to `checkCalls`.
 *
 * A model is the sequential specification of an object, written as pure functions. It never sees
 * times or processes. It only says which state follows when an operation with a given input
 * produces a given output, or that this output is impossible.
 */

import type { Nanoseconds, RegisterName } from './event.js';
import { canonicalJson, type Json } from './json.js';

/**
 * The sequential specification of an object. Its functions must be pure and must not mutate states.
 */
export interface Model<State, Input, Output> {
  /** The model's name, such as `register`. */
  readonly name: string;
  /** The state before the first call. */
  readonly initial: State;
  /**
   * Returns the state after an operation, or `undefined` if the output is impossible. An `output`
   * of `undefined` means that the operation took effect but its output is unknown.
   */
  readonly step: (state: State, input: Input, output: Output | undefined) => State | undefined;
  /** Returns a string that identifies a state. Different states must have different strings. */
  readonly keyOf: (state: State) => string;
}

/** One call of an object, for `checkCalls`. */
export interface Call<Input, Output> {
  /** The operation and its arguments. */
  readonly input: Input;
  /** The result, or `undefined` if it is unknown. */
  readonly output?: Output;
  /**
   * Whether the call succeeded, failed, or has an unknown outcome (`info`). A failed call had no
   * effect and is ignored.
   */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** When the call was invoked. */
  readonly invokedAt: Nanoseconds;
  /** When the call returned. Optional unless the outcome is `ok`. */
  readonly completedAt?: Nanoseconds | undefined;
}

/** The input of `registerModel`, with the same operations as in a history. */
export interface RegisterInput {
  /** The operation. */
  readonly op: RegisterName;
  /** The new value of set and cas. */
  readonly value?: Json;
  /** The expected value of cas. */
  readonly expected?: Json;
}

/**
 * The output of `registerModel`.
 *
 * For get, it is the value, or null if absent. For delete, it is whether the key existed, or null
 * if that is unknown. For cas, it is whether the value matched. For set, it is ignored.
 */
export type RegisterOutput = Json;

/** Models one key of the store, with get, set, cas and delete. Null means absent. */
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

/** The input of `casModel`, a register that always has a value, initially 0. */
export type CasInput =
  | { readonly kind: 'read' }
  | { readonly kind: 'write'; readonly value: Json }
  | { readonly kind: 'cas'; readonly expected: Json; readonly value: Json };

const casOperations = { read: 'get', write: 'set', cas: 'cas' } as const;

/**
 * Models a compare-and-set register. `read` outputs the value, and `cas` whether it matched. The
 * output of `write` is ignored.
 */
export const casModel: Model<Json, CasInput, Json> = {
  name: 'cas',
  initial: 0,
  step: (state, { kind, ...values }, output) => {
    return registerModel.step(state, { op: casOperations[kind], ...values }, output);
  },
  keyOf: canonicalJson,
};

/** The input of `appendModel`, an append-only list. */
export type AppendInput =
  | { readonly kind: 'append'; readonly value: Json }
  | { readonly kind: 'read' };

/** Models an append-only list. `read` outputs the whole list. The output of `append` is ignored. */
export const appendModel: Model<readonly Json[], AppendInput, Json> = {
  name: 'append',
  initial: [],
  step: (state, input, output) => {
    if (input.kind === 'append') return [...state, input.value];
    return output === undefined || isEqual(state, output) ? state : undefined;
  },
  keyOf: canonicalJson,
};

/** Balances by account name. An account that is not listed has a balance of 0. */
export type Accounts = Readonly<Record<string, number>>;

/** The input of `bankModel`. */
export type BankInput =
  | {
      readonly kind: 'transfer';
      readonly from: string;
      readonly to: string;
      readonly amount: number;
    }
  | { readonly kind: 'read' };

/**
 * Models a bank in which no balance may fall below 0. `transfer` outputs whether it succeeded, and
 * `read` outputs all balances.
 */
export function bankModel(initial: Accounts): Model<Accounts, BankInput, boolean | Accounts> {
  return {
    name: 'bank',
    initial,
    step: (state, input, output) => {
      if (input.kind === 'read') {
        return output === undefined || isEqual(state, output) ? state : undefined;
      }
      const { from, to, amount } = input;
      const isCovered = (state[from] ?? 0) >= amount;
      if (output !== undefined && output !== isCovered) return undefined;
      if (!isCovered || from === to) return state;
      return { ...state, [from]: (state[from] ?? 0) - amount, [to]: (state[to] ?? 0) + amount };
    },
    keyOf: canonicalJson,
  };
}

function isEqual(a: Json, b: Json): boolean {
  return a === b || canonicalJson(a) === canonicalJson(b);
}
