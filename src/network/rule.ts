/**
 * A rule: which frames, and what happens to them.
 *
 * Rules are plain data, unless their `content` is a function. So they can be written in a script,
 * sent to another thread and printed. `verdict.ts` applies them to frames.
 */

import {
  checkOptions,
  decimal,
  listOf,
  type Option,
  type OptionTable,
  optional,
  text,
  variants,
  whole,
} from '../base/options/options.js';
import { type ContentPredicate, type ContentTest, contentOption } from './content.js';
import { betweenIn, type Coverage, type Participants } from './coverage.js';
import { type CheckedDelay, type Distribution, delayMsMax, delayOption } from './distribution.js';
import type { Link } from './link.js';

/** Which frames a rule applies to, and the one thing that it does to them. */
export interface Rule {
  /** What happens to the frames that match. */
  readonly effect: Effect;
  /** On which links. Default: 'nodes'. */
  readonly between?: Between;
  /** Only messages of these kinds, such as `append-entries` or `write-reply`. Default: all. */
  readonly kinds?: readonly string[];
  /** Only messages of Raft with this content: `{ term: 2 }`. Default: all frames. */
  readonly content?: ContentPredicate;
  /** Leaves this many matching frames alone before it begins. Default: 0. */
  readonly skip?: number;
  /** Applies to this many frames, then to no more. Default: `Infinity`. */
  readonly limit?: number;
  /**
   * Fixes the random choices of this rule, whatever the seed of the cluster is. A safe integer or
   * a string. Default: derived from the seed of the cluster and the number of earlier rules.
   */
  readonly seed?: number | string;
  /** What the rule is called in lists and traces. Default: the kind of its effect. */
  readonly name?: string;
}

/** What a rule does. Rates are probabilities from 0 to 1 for each frame, 1 by default. */
export type Effect =
  /** Loses a frame. */
  | { readonly kind: 'drop'; readonly rate?: number }
  /** Delays a frame, by a fixed time if this is a number (ms). The link keeps its order. */
  | { readonly kind: 'delay'; readonly delay: number | Distribution }
  /** Sends `copies` (1 to 100, default 1) extra copies after the frame. */
  | { readonly kind: 'duplicate'; readonly rate?: number; readonly copies?: number }
  /**
   * Releases a frame from the order of its link and adds a uniform delay from 0 to `withinMs` (up
   * to 3,600,000). It overtakes delayed frames, and others overtake it while it waits.
   */
  | { readonly kind: 'reorder'; readonly rate?: number; readonly withinMs: number }
  /** Flips one bit. A frame without bytes stays whole. */
  | { readonly kind: 'corrupt'; readonly rate?: number }
  /**
   * Each link carries `bytesPerSecond` (1 to 1e12). Frames that have to wait form a queue of at
   * most `queueBytesMax` (1 to 2^30, default 2^20). A frame that does not fit is dropped, unless
   * the queue is empty. Heartbeats, votes and acknowledgements share the bandwidth, but have a
   * separate queue, so they do not wait behind log entries or snapshots.
   */
  | {
      readonly kind: 'throttle';
      readonly bytesPerSecond: number;
      readonly queueBytesMax?: number;
    }
  /** Keeps frames aside until the rule is released or disposed. */
  | { readonly kind: 'hold' };

/**
 * On which links a rule acts. 'nodes': all links between nodes, so clients are not affected.
 * 'everyone': all links. A list: exactly these links. A direction: all links that lead `from` some
 * endpoints `to` others.
 */
export type Between = 'nodes' | 'everyone' | Direction | readonly Link[];

/**
 * Links by their endpoints. A cluster refuses a `from` or `to` that is `undefined` or an empty
 * list.
 */
export interface Direction {
  /** The senders. Default: 'nodes'. */
  readonly from?: Ends;
  /** The receivers. Default: 'nodes'. */
  readonly to?: Ends;
  /** Also the links of the opposite direction. Default: false. */
  readonly bothWays?: boolean;
}

/**
 * Endpoints of links: a group, an id, or a list of ids. If an endpoint has the name of a group, put
 * it in a list.
 */
export type Ends = 'nodes' | 'clients' | 'everyone' | (string & {}) | readonly string[];

/** An effect with every default filled in. */
export type CheckedEffect =
  | Complete<Exclude<Effect, { readonly kind: 'delay' }>>
  | { readonly kind: 'delay'; readonly delay: CheckedDelay };

type Complete<T> = T extends unknown ? Required<T> : never;

/** A rule that was checked, ready to be asked. */
export interface CheckedRule {
  readonly name: string;
  readonly effect: CheckedEffect;
  readonly skip: number;
  readonly limit: number;
  readonly between: Coverage;
  /** Only frames of these kinds; `undefined`: all. */
  readonly kinds: readonly string[] | undefined;
  readonly content: ContentTest | undefined;
  readonly seed: number | string | undefined;
}

/** Which frames: what `Rule` and `LinkOptions` have in common, checked. */
type Scope = Pick<CheckedRule, 'between' | 'kinds' | 'content'>;

const rate = decimal({ min: 0, max: 1, default: 1 });
const withinMs = decimal({ min: 0, max: delayMsMax });
const bytesPerSecond = decimal({ min: 1, max: 1e12 });
const queueBytesMax = decimal({ min: 1, max: 2 ** 30, default: 2 ** 20 });

export const effectOption: Option<CheckedEffect> = variants<CheckedEffect>({
  drop: { rate },
  delay: { delay: delayOption },
  duplicate: { rate, copies: whole({ min: 1, max: 100, default: 1 }) },
  reorder: { rate, withinMs },
  corrupt: { rate },
  throttle: { bytesPerSecond, queueBytesMax },
  hold: {},
});

/** Checks a rule. Throws `RAFT_INVALID_OPTION`, or `RAFT_UNKNOWN_NODE` for an unknown end. */
export function checkRule(rule: Rule, participants: Participants): CheckedRule {
  return checkOptions(ruleOptions(participants), rule, 'rule');
}

/** The options of a `Rule` between these ends. */
export function ruleOptions(participants: Participants): OptionTable<CheckedRule> {
  return {
    effect: effectOption,
    ...scopeIn(participants),
    skip: whole({ min: 0, default: 0 }),
    limit: limitOption,
    seed: optional(seedOption),
    name: ({ effect }) => ({ ...text('a name'), default: effect.kind }),
  };
}

const limitOption: Option<number> = {
  expected: 'a whole number from 0, or Infinity',
  default: Number.POSITIVE_INFINITY,
  accept: (limit) => {
    const isCount = Number.isSafeInteger(limit) && (limit as number) >= 0;
    return isCount || limit === Number.POSITIVE_INFINITY ? (limit as number) : undefined;
  },
};

const seedOption: Option<number | string> = {
  expected: 'a safe integer or a string',
  accept: (seed) =>
    typeof seed === 'string' || Number.isSafeInteger(seed) ? (seed as number | string) : undefined,
};

function scopeIn(participants: Participants): OptionTable<Scope> {
  return {
    between: betweenIn(participants),
    kinds: optional(listOf(text('a kind'), 'message kinds')),
    content: optional(contentOption),
  };
}

/** Several faults of links at once. Each option that is given adds one `Rule`. */
export interface LinkOptions extends Pick<Rule, 'between' | 'kinds' | 'content'> {
  /** The share of frames that is lost. Default: 0. */
  readonly lossRate?: number;
  /** The delay of each frame: ms, or a distribution. Default: 0. */
  readonly delayMs?: number | Distribution;
  /** The share of frames that arrives twice. Default: 0. */
  readonly duplicateRate?: number;
  /** The share of frames in which a bit flips. Default: 0. */
  readonly corruptRate?: number;
  /** The share of frames that leaves the order of its link. Default: 0. */
  readonly reorderRate?: number;
  /** How much later a reordered frame may be. Default: 10. */
  readonly reorderWithinMs?: number;
  /** Bandwidth of each link. Default: no limit. */
  readonly bytesPerSecond?: number;
  /** How many bytes may wait for bandwidth before messages are dropped. Default: 1 MiB. */
  readonly queueBytesMax?: number;
}

/** The options of links that modify the effect of another option. */
type Modifier = 'reorderWithinMs' | 'queueBytesMax';

/** The options of links that stand for one effect each. */
type EffectName = Exclude<keyof LinkOptions, keyof Scope | Modifier>;

type CheckedLink = Scope &
  Readonly<Record<Modifier, number>> & {
    readonly [Name in EffectName]: CheckedEffect | undefined;
  };

/** The `LinkOptions` between these ends. */
export function linkOptions(participants: Participants): OptionTable<CheckedLink> {
  return {
    ...scopeIn(participants),
    reorderWithinMs: { ...withinMs, default: 10 },
    lossRate: effectOf(rate, (rate) => ({ kind: 'drop', rate })),
    delayMs: effectOf(delayOption, (delay) => ({ kind: 'delay', delay })),
    duplicateRate: effectOf(rate, (rate) => ({ kind: 'duplicate', rate, copies: 1 })),
    reorderRate: ({ reorderWithinMs: withinMs }) =>
      effectOf(rate, (rate) => ({ kind: 'reorder', rate, withinMs })),
    corruptRate: effectOf(rate, (rate) => ({ kind: 'corrupt', rate })),
    queueBytesMax,
    bytesPerSecond: ({ queueBytesMax }) =>
      effectOf(bytesPerSecond, (bytesPerSecond) => ({
        kind: 'throttle',
        bytesPerSecond,
        queueBytesMax,
      })),
  };
}

/** The rules that make links lossy, slow, … as asked for: one for each option that is given. */
export function checkLink(options: LinkOptions, participants: Participants): CheckedRule[] {
  const checked = checkOptions(linkOptions(participants), options, 'link');
  const { between, kinds, content, reorderWithinMs: _, queueBytesMax: __, ...effects } = checked;
  return Object.values(effects).flatMap((effect) => {
    if (effect === undefined) return [];
    const always = { skip: 0, limit: Number.POSITIVE_INFINITY, seed: undefined };
    return { name: effect.kind, effect, ...always, between, kinds, content };
  });
}

/** Checks a value as `option` does, and turns it into an effect. */
function effectOf<T>(
  { expected, accept }: Option<T>,
  toEffect: (value: T) => CheckedEffect,
): Option<CheckedEffect | undefined> {
  return {
    expected,
    default: undefined,
    accept: (value, name) => {
      const accepted = accept(value, name);
      return accepted === undefined ? undefined : toEffect(accepted);
    },
  };
}
