/**
 * The named points at which optional behaviour attaches to a job queue worker's claim loop.
 *
 * The loop (`claim-loop.ts`) knows only how to claim, run and finish ordinary jobs. Everything
 * else, such as limits, groups or a full store, is a _policy_: a set of _hooks_, each attached to
 * one point. A hook has a condition, and the loop skips the hook while the condition is false.
 * `policies.ts` lists all policies with their conditions.
 */

import type { Change as KeyChange } from '../../../for-features.ts';
import type { Hints } from '../groups/hints.ts';
import type { StoredJob } from '../job-store.ts';
import type { Rules } from '../rules.ts';
import type { Attempt } from './attempt.ts';
import type { Claim, ClaimResult, Commit, CommitResult } from './commit.ts';
import type { Outcome } from './outcome.ts';

/** A hook that is only a condition. */
interface Condition<Args extends unknown[] = []> {
  readonly when: (...args: Args) => boolean;
}

interface Hook<Args extends unknown[], Result = void> extends Condition<Args> {
  readonly run: (...args: Args) => Result;
}

/** A hook that wraps a part of the loop, like middleware. `next` runs that part. */
interface Wrapper<Subject, Result> extends Condition<[Subject]> {
  readonly run: (subject: Subject, next: () => Result) => Result;
}

/** The claimed jobs that must not start, each with the state to which it returns. */
export type PutBack = Map<StoredJob, 'waiting' | 'blocked'>;

/** The points, in the order in which a job passes them. */
interface Points {
  /** At the start of a step. The loop takes another step for as long as the condition is true. */
  beforeStep: Hook<[], Promise<void>>;

  /** While the condition is true, the worker claims nothing. It still stores outcomes. */
  blocksClaims: Condition;
  /** After a read has found `count` waiting jobs. Resolves to a delay before claiming them. */
  onJobsFound: Hook<[count: number], Promise<number>>;
  /** Before outcomes are stored. Returns the outcomes to store instead of all pending ones. */
  beforeStore: Hook<[], Outcome[]>;
  /** Returns whether to store these outcomes first, and to claim in a later commit. */
  defersClaim: Hook<[outcomes: readonly Outcome[]], boolean | Promise<boolean>>;
  /** Before the commit is built. May wait, read the store, and lower `claim.wanted`. */
  beforeClaim: Hook<[claim: Claim], void | Promise<void>>;
  /** While the condition is true, the loop commits even with nothing to store or to claim. */
  forcesCommit: Condition;
  /** Returns the maximum number of jobs for a commit that stores `stored` outcomes. */
  capsClaim: Hook<[claim: Claim, stored: number], number>;
  /** Wraps the commit together with the start of the jobs that it claims. */
  aroundClaim: Wrapper<Commit, Promise<ClaimResult>>;
  /** Wraps only the commit. May add checks and writes to it, and may change its result. */
  aroundCommit: Wrapper<Commit, Promise<CommitResult>>;
  /** After the commit has thrown. Returns a result in place of the error. */
  onCommitError: Hook<[error: unknown, commit: Commit], CommitResult>;

  /** After jobs were claimed. Adds those that must not start to `putBack`. */
  afterClaim: Hook<[jobs: readonly StoredJob[], putBack: PutBack], void | Promise<void>>;
  /** Wraps the start of a handler. The attempt already occupies its slot. */
  aroundStart: Wrapper<Attempt, void>;

  /** After an attempt has released its slot. Its outcome, if any, is not stored yet. */
  afterAttempt: Hook<[attempt: Attempt, outcome: Outcome | undefined]>;
  /** After one of this worker's jobs has stopped being active in the store. */
  afterFinish: Hook<[job: StoredJob]>;
  /** At the end of a step that did not throw. */
  afterStep: Hook<[], void | Promise<void>>;

  /** After the queue's rules and hints were read: before the first claim, and after each change. */
  onRules: Hook<[rules: Rules, hints: Hints]>;
  /** After the loop has re-read its jobs, and before it starts those that it did not know about. */
  onReconcile: Hook<[], void | Promise<void>>;
  /** When the worker's watch reports a change to the key at `path`. */
  onKeyChange: Hook<[path: string, change: KeyChange]>;
}

/** One optional behaviour: its hooks, by the point to which each is attached. */
export type Policy = Readonly<Partial<Points>>;

/** The hooks of all policies, by point. */
export type Hooks = { readonly [Point in keyof Points]: readonly Points[Point][] };

/** Groups the hooks by point. The hooks at one point run in the order of `policies`. */
export function hooksOf(policies: readonly Policy[]): Hooks {
  const at = <Point extends keyof Points>(point: Point): Points[Point][] =>
    policies.flatMap((policy) => policy[point] ?? []) as Points[Point][];
  return {
    beforeStep: at('beforeStep'),
    blocksClaims: at('blocksClaims'),
    onJobsFound: at('onJobsFound'),
    beforeStore: at('beforeStore'),
    defersClaim: at('defersClaim'),
    beforeClaim: at('beforeClaim'),
    forcesCommit: at('forcesCommit'),
    capsClaim: at('capsClaim'),
    aroundClaim: at('aroundClaim'),
    aroundCommit: at('aroundCommit'),
    onCommitError: at('onCommitError'),
    afterClaim: at('afterClaim'),
    aroundStart: at('aroundStart'),
    afterAttempt: at('afterAttempt'),
    afterFinish: at('afterFinish'),
    afterStep: at('afterStep'),
    onRules: at('onRules'),
    onReconcile: at('onReconcile'),
    onKeyChange: at('onKeyChange'),
  };
}

/** Whether the condition of any of these hooks is true. */
export function anyApplies(hooks: readonly Condition[]): boolean {
  return hooks.some((hook) => hook.when());
}

/**
 * Runs `core` inside those of the `wrappers` whose condition is true. The first wrapper is the
 * outermost.
 */
export function around<Subject, Result>(
  wrappers: readonly Wrapper<Subject, Result>[],
  subject: Subject,
  core: () => Result,
): Result {
  const at = wrappers.findIndex((wrapper) => wrapper.when(subject));
  if (at === -1) return core();
  const next = (): Result => around(wrappers.slice(at + 1), subject, core);
  return (wrappers[at] as Wrapper<Subject, Result>).run(subject, next);
}
