/** The types of `submit` and `query`, inferred from those of `apply` and `query` of a machine. */
import type { ReadOptions, SubmitResult, WriteOptions } from '../api/store.js';
import type { Machine, MachineFactory } from '../protocol/custom-machine.js';

/** What has the types of a machine: its module, its `createStateMachine`, or the machine itself. */
export type MachineSource = Machine | MachineFactory | { createStateMachine: MachineFactory };

/**
 * A `MachineClient` with the types of one machine. If its `apply` or `query` has overloads, each
 * command or question gets the result of its overload. Nothing is checked at run time.
 */
export interface TypedMachineClient<Source extends MachineSource> {
  /** As `MachineClient.submit`. */
  readonly submit: Submits<CallsOf<Source, 'apply'>>;
  /** As `MachineClient.query`. */
  readonly query: Queries<CallsOf<Source, 'query'>>;
}

/** The argument of one signature, and its result. */
type Call = [unknown, unknown];

type MachineOf<Source> = Source extends { createStateMachine(): infer Made }
  ? Made
  : Source extends () => infer Made
    ? Made
    : Source;

type CallsOf<Source, Method extends string> =
  MachineOf<Source> extends Record<Method, infer Code> ? WithUnion<OverloadsOf<Code>> : never;

/**
 * TypeScript infers only from the last signatures. But an intersection drops a signature that it
 * already has, so with the known ones in front, the one before them becomes the last.
 */
type OverloadsOf<Code, Known = unknown, Calls extends Call[] = []> =
  FirstNew<LastOf<Known & Code>, Calls[number]> extends [infer Args extends unknown[], infer Result]
    ? OverloadsOf<Code, Known & ((...args: Args) => Result), [[FirstOf<Args>, Result], ...Calls]>
    : Calls;

/** The last signature comes first. Generic ones are never dropped, so this looks past five of them. */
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

/** Tests for identity, because `any` or an optional field makes different types assignable. */
type IsAmong<One, All> = All extends unknown
  ? (<T>() => T extends One ? 1 : 2) extends <T>() => T extends All ? 1 : 2
    ? true
    : never
  : never;

/** The last signature accepts a command whose kind is known only at run time. */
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
