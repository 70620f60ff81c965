/**
 * What a correct object does, as a record of pure functions. These are some models; a program can
 * bring its own.
 *
 * A model never sees times or processes. It only says which state follows when an operation with
 * this input gives this output.
 */

import type { Nanoseconds, RegisterName } from './event.js';
import { canonicalJson, type Json } from './json.js';

/** A sequential object. The functions are pure: states are never changed in place. */
export interface Model<State, Input, Output> {
  /** What it is called, such as `register`. */
  readonly name: string;
  /** The state before the first call. */
  readonly initial: State;
  /**
   * The state after an operation, or `undefined` if it cannot give this output in this state. If
   * the output is `undefined`, it is not known, and the operation took effect.
   */
  readonly step: (state: State, input: Input, output: Output | undefined) => State | undefined;
  /** A string that is equal for two states only if they are equal. */
  readonly keyOf: (state: State) => string;
}

/** One call of an object, for `checkCalls`. */
export interface Call<Input, Output> {
  /** What was asked for. */
  readonly input: Input;
  /** The result; `undefined` if it is not known. */
  readonly output?: Output;
  /** As in a history. A call that failed had no effect and is ignored. */
  readonly outcome: 'ok' | 'fail' | 'info';
  /** When it began. */
  readonly invokedAt: Nanoseconds;
  /** A call with the outcome info needs none. */
  readonly completedAt?: Nanoseconds | undefined;
}

/** The input of a register: the operations of a history. */
export interface RegisterInput {
  /** The operation. */
  readonly op: RegisterName;
  /** The new value of set and cas. */
  readonly value?: Json;
  /** The expected value of cas. */
  readonly expected?: Json;
}

/**
 * The output of a register. get: the value, or null if absent. delete: whether there was one, or
 * null if that is not known. cas: whether it matched. set: anything.
 */
export type RegisterOutput = Json;

/** One key of the store: get, set, cas, delete; null = absent. */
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

/** The input of a compare-and-set register. It always has a value, at first 0. */
export type CasInput =
  | { readonly kind: 'read' }
  | { readonly kind: 'write'; readonly value: Json }
  | { readonly kind: 'cas'; readonly expected: Json; readonly value: Json };

const casOperations = { read: 'get', write: 'set', cas: 'cas' } as const;

/**
 * A compare-and-set register. `read` outputs the value, `cas` whether it matched, and `write`
 * anything.
 */
export const casModel: Model<Json, CasInput, Json> = {
  name: 'cas',
  initial: 0,
  step: (state, { kind, ...values }, output) => {
    return registerModel.step(state, { op: casOperations[kind], ...values }, output);
  },
  keyOf: canonicalJson,
};

/** The input of a list that only grows. */
export type AppendInput =
  | { readonly kind: 'append'; readonly value: Json }
  | { readonly kind: 'read' };

/** An append-only list. `read` outputs the whole list, and `append` anything. */
export const appendModel: Model<readonly Json[], AppendInput, Json> = {
  name: 'append',
  initial: [],
  step: (state, input, output) => {
    if (input.kind === 'append') return [...state, input.value];
    return output === undefined || isEqual(state, output) ? state : undefined;
  },
  keyOf: canonicalJson,
};

/** Accounts by name; an account that is not named has 0. */
export type Accounts = Readonly<Record<string, number>>;

/** The input of a bank. */
export type BankInput =
  | {
      readonly kind: 'transfer';
      readonly from: string;
      readonly to: string;
      readonly amount: number;
    }
  | { readonly kind: 'read' };

/**
 * A bank in which no account may fall below 0. `transfer` outputs whether it was made, and `read`
 * all accounts.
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
