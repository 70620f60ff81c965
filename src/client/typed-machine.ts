/**
 * Compile-time types for the client of a user-defined state machine. Given the state machine's
 * type, as in `client.machine<typeof import('./ledger.js')>('ledger')`, they derive the signatures
 * of the client's `submit` and `query` from the state machine's `apply` and `query` methods,
 * including each overload. This file has no run-time code.
 */
import type { ReadOptions, SubmitResult, WriteOptions } from '../api/store.ts';
import type { Machine, MachineFactory } from '../protocol/custom-machine.ts';

/**
 * A type that describes a custom state machine, for use in `client.machine<Source>()`. TypeScript
 * infers the types of commands, queries and results from it. Pass the type of the state machine, of
 * its `createStateMachine` function, or of the module that exports that function.
 */
export type MachineSource = Machine | MachineFactory | { createStateMachine: MachineFactory };

/**
 * A client that sends commands and queries to one custom state machine, with the argument and
 * result types of that machine. `client.machine<Source>(name)` returns one.
 *
 * If the state machine's `apply` or `query` method is overloaded, each command or query gets the
 * result type of its overload. Up to five of the overloads may be generic, and each type parameter
 * is treated as its constraint. These types are not checked at run time.
 *
 * If a method of the state machine returns a promise, calls to `submit` and `query` do not compile.
 * For an overloaded method, this check looks only at the last signature.
 */
export interface TypedMachineClient<Source extends MachineSource> {
  /**
   * Sends a command to the state machine, and resolves to its result and log index. The command and
   * result have the types of the state machine's `apply` method.
   */
  readonly submit: IfSynchronous<Source, Submits<CallsOf<Source, 'apply'>>>;
  /**
   * Sends a read-only query to the state machine, and resolves to its result. The query and result
   * have the types of the state machine's `query` method.
   */
  readonly query: IfSynchronous<Source, Queries<CallsOf<Source, 'query'>>>;
}

/**
 * Replaces `Client` with a function whose compiler error names the asynchronous methods.
 * The `Machine` interface cannot do this check: any return type that excludes promises also
 * excludes `unknown` and type parameters, which correct state machines return. Distributing over
 * `Source` lets the compiler treat the result as `Client` while `Source` is a type parameter.
 */
type IfSynchronous<Source, Client> = Source extends unknown
  ? [AsyncMethods<MachineOf<Source>>] extends [never]
    ? Client
    : (error: `${AsyncMethods<MachineOf<Source>>}() must be synchronous`, options?: object) => never
  : never;

type AsyncMethods<Made, Method = 'apply' | 'query' | 'restore'> = Method extends string
  ? Made extends Record<Method, (...args: never) => AnyResult<infer Callback>>
    ? unknown extends Callback
      ? never
      : Method
    : never
  : never;

/**
 * Matches every type, and infers `Callback` only from a promise. A direct test for promises would
 * stay unresolved when the result is a type parameter, so generic code would not compile.
 */
type AnyResult<Callback> =
  { then(callback: Callback): unknown } | NonNullable<unknown> | null | undefined;

/** The argument type and the result type of one signature. */
type Call = [unknown, unknown];

type MachineOf<Source> = Source extends { createStateMachine(): infer Made }
  ? Made
  : Source extends () => infer Made
    ? Made
    : Source;

type CallsOf<Source, Method extends string> =
  MachineOf<Source> extends Record<Method, infer Code> ? WithUnion<OverloadsOf<Code>> : never;

/**
 * Lists all overloads of the function type `Code` as `Call` tuples. TypeScript infers only from the
 * last signatures of an overloaded function. However, an intersection drops signatures that it
 * already contains, so putting the known signatures in front makes the preceding one the last, and
 * recursion reaches each in turn.
 */
type OverloadsOf<Code, Known = unknown, Calls extends Call[] = []> =
  FirstNew<LastOf<Known & Code>, Calls[number]> extends [infer Args extends unknown[], infer Result]
    ? OverloadsOf<Code, Known & ((...args: Args) => Result), [[FirstOf<Args>, Result], ...Calls]>
    : Calls;

/**
 * Lists the last six signatures of `Code`, last one first. An intersection never drops generic
 * signatures, so this allows skipping up to five of them.
 */
type LastOf<Code> = Code extends {
  (...args: infer A6): infer R6;
  (...args: infer A5): infer R5;
  (...args: infer A4): infer R4;
  (...args: infer A3): infer R3;
  (...args: infer A2): infer R2;
  (...args: infer A1): infer R1;
}
  ? [[A1, R1], [A2, R2], [A3, R3], [A4, R4], [A5, R5], [A6, R6]]
  : [];

type FirstNew<Last, Known> = Last extends [
  [infer Args extends unknown[], infer Result],
  ...infer Rest,
]
  ? true extends IsAmong<[FirstOf<Args>, Result], Known>
    ? FirstNew<Rest, Known>
    : [Args, Result]
  : undefined;

type FirstOf<Args extends unknown[]> = Args extends [] ? unknown : Args[0];

/**
 * Whether `One` is a member of the union `All`. This tests for type identity, because `any` or an
 * optional field can make different types assignable to each other.
 */
type IsAmong<One, All> = All extends unknown
  ? (<T>() => T extends One ? 1 : 2) extends <T>() => T extends All ? 1 : 2
    ? true
    : never
  : never;

/**
 * Appends a signature for the union of all overloads, which accepts a command whose kind is known
 * only at run time.
 */
type WithUnion<Calls extends Call[]> = Calls extends [Call]
  ? Calls
  : [...Calls, [Calls[number][0], Calls[number][1]]];

type Submits<Calls, Before = unknown> = Calls extends [[infer Command, infer Result], ...infer Rest]
  ? Submits<
      Rest,
      Before & ((command: Command, options?: WriteOptions) => Promise<SubmitResult<Result>>)
    >
  : Before;

type Queries<Calls, Before = unknown> = Calls extends [
  [infer Question, infer Result],
  ...infer Rest,
]
  ? Queries<Rest, Before & ((question: Question, options?: ReadOptions) => Promise<Result>)>
  : Before;
