/**
 * Network fault rules: their public types and their validation. A rule selects frames by link, kind
 * and content, and applies one effect to them, such as dropping or delaying them. `LinkOptions` is
 * a shorthand that expands into several rules.
 *
 * Rules are plain data unless their `content` is a function, so they can be written in a script,
 * sent to another thread and printed. `rule-evaluation.ts` applies them to frames.
 */

import {
  checkOptions,
  decimal,
  type Filled,
  integer,
  listOf,
  type Option,
  type OptionTable,
  optional,
  text,
  variants,
} from '../base/options/options.ts';
import { type ContentPredicate, type ContentTest, contentOption } from './content.ts';
import { betweenIn, type Coverage, type Participants } from './coverage.ts';
import { type CheckedDelay, type Distribution, delayMsMax, delayOption } from './distribution.ts';
import type { Link } from './link.ts';

/** A network fault rule: which messages it matches, and the one effect that it has on them. */
export interface Rule {
  /** What the rule does to the messages that match, such as dropping or delaying them. */
  readonly effect: Effect;
  /**
   * The network links that the fault applies to. The value `'nodes'` selects all links between
   * nodes. Default: 'nodes'.
   */
  readonly between?: Between | undefined;
  /**
   * The kinds of network message that the rule matches. Nodes send each other `append-entries`,
   * `heartbeat`, `request-vote`, `pre-vote`, `read-index` and `install-snapshot`, a response to
   * each of these (such as `heartbeat-response`), and `timeout-now`. Clients send `write` and
   * `read`, and a node responds to a write with `write-reply`. If you pass an unknown kind, the
   * error lists all kinds. Default: all.
   */
  readonly kinds?: readonly string[] | undefined;
  /** A filter on the fields of Raft messages, such as `{ term: 2 }`. Default: all messages. */
  readonly content?: ContentPredicate | undefined;
  /** The number of matching messages to let through before the rule takes effect. Default: 0. */
  readonly skip?: number | undefined;
  /** The maximum number of messages that the rule applies to. Default: `Infinity`. */
  readonly limit?: number | undefined;
  /**
   * Seeds this rule's random choices, independently of the cluster's seed. A safe integer or a
   * string. Default: derived from the seed of the cluster and the number of earlier rules.
   */
  readonly seed?: number | string | undefined;
  /**
   * The name that identifies the rule in events, traces and `cluster.faults`. Default: the kind of
   * its effect.
   */
  readonly name?: string | undefined;
}

/**
 * What a network fault rule does to the messages that it matches. A `rate` is the probability that
 * a message is affected, from 0 to 1, and 1 by default.
 */
export type Effect =
  /** Drops the message. */
  | { readonly kind: 'drop'; readonly rate?: number | undefined }
  /**
   * Delays the message. `delay` is a number of milliseconds, or a probability distribution from
   * which each delay is drawn. Messages on the same link stay in order.
   */
  | { readonly kind: 'delay'; readonly delay: number | Distribution }
  /** Duplicates the message: sends `copies` (1 to 100, default 1) extra copies after it. */
  | {
      readonly kind: 'duplicate';
      readonly rate?: number | undefined;
      readonly copies?: number | undefined;
    }
  /**
   * Lets the message arrive out of order. The message gets a uniformly distributed delay from 0 to
   * `withinMs` (up to 3,600,000). It can overtake delayed messages, and others can overtake it
   * while it waits.
   */
  | { readonly kind: 'reorder'; readonly rate?: number | undefined; readonly withinMs: number }
  /** Flips one bit of the message. An empty message is left unchanged. */
  | { readonly kind: 'corrupt'; readonly rate?: number | undefined }
  /**
   * Limits the bandwidth of each link to `bytesPerSecond` (1 to 1e12). Messages that have to wait
   * form a queue of at most `queueBytesMax` (1 to 2^30, default 2^20). A message that does not fit
   * is dropped, unless the queue is empty. Heartbeats, votes and acknowledgements share the
   * bandwidth, but have a separate queue, so they do not wait behind log entries or snapshots.
   */
  | {
      readonly kind: 'throttle';
      readonly bytesPerSecond: number;
      readonly queueBytesMax?: number | undefined;
    }
  /**
   * Holds the matching messages back until the rule is removed. To remove the rule, call
   * `release()` on the `Fault` that `cluster.rule()` returned, or dispose that `Fault`.
   */
  | { readonly kind: 'hold' };

/**
 * The links that a network fault applies to. 'nodes' means all links between nodes, so clients are
 * not affected. 'everyone' means all links. A list means exactly those links. An object with `from`
 * and `to` means all links from those senders to those receivers.
 */
export type Between = 'nodes' | 'everyone' | Direction | readonly Link[];

/**
 * Selects the network links that a fault applies to, by their senders (`from`) and receivers
 * (`to`). An omitted field selects all nodes. The methods of a `Cluster` throw if a field is
 * explicitly set to `undefined` or to an empty list.
 */
export interface Direction {
  /** The nodes or clients whose outgoing messages are affected. Default: 'nodes'. */
  readonly from?: Ends;
  /** The nodes or clients whose incoming messages are affected. Default: 'nodes'. */
  readonly to?: Ends;
  /**
   * Whether the fault also affects messages in the opposite direction, from `to` to `from`.
   * Default: false.
   */
  readonly bothWays?: boolean;
}

/**
 * The senders or receivers that a network fault applies to. Pass a group ('nodes', 'clients' or
 * 'everyone'), the id of a node or client, or a list of ids. To select an id that is also the name
 * of a group, put it in a list.
 */
export type Ends = 'nodes' | 'clients' | 'everyone' | (string & {}) | readonly string[];

/** An effect with every default filled in. */
export type CheckedEffect =
  | Complete<Exclude<Effect, { readonly kind: 'delay' }>>
  | { readonly kind: 'delay'; readonly delay: CheckedDelay };

type Complete<T> = T extends unknown ? Filled<T> : never;

/** A validated rule with every default filled in. */
export interface CheckedRule {
  readonly name: string;
  readonly effect: CheckedEffect;
  readonly skip: number;
  readonly limit: number;
  readonly between: Coverage;
  /** The message kinds that the rule matches, or `undefined` for all kinds. */
  readonly kinds: readonly string[] | undefined;
  readonly content: ContentTest | undefined;
  readonly seed: number | string | undefined;
}

/** The validated options that select frames, which `Rule` and `LinkOptions` have in common. */
type Scope = Pick<CheckedRule, 'between' | 'kinds' | 'content'>;

const rate = decimal({ min: 0, max: 1, default: 1 });
const withinMs = decimal({ min: 0, max: delayMsMax });
const bytesPerSecond = decimal({ min: 1, max: 1e12 });
const queueBytesMax = decimal({ min: 1, max: 2 ** 30, default: 2 ** 20 });

export const effectOption: Option<CheckedEffect> = variants<CheckedEffect>({
  drop: { rate },
  delay: { delay: delayOption },
  duplicate: { rate, copies: integer({ min: 1, max: 100, default: 1 }) },
  reorder: { rate, withinMs },
  corrupt: { rate },
  throttle: { bytesPerSecond, queueBytesMax },
  hold: {},
});

/**
 * Validates a rule. Throws `RAFT_INVALID_OPTION`, or `RAFT_UNKNOWN_NODE` for an unknown endpoint.
 */
export function checkRule(rule: Rule, participants: Participants): CheckedRule {
  return checkOptions(ruleOptions(participants), rule, 'rule');
}

/** The validators and defaults for a `Rule`. Ids are checked against `participants`. */
export function ruleOptions(participants: Participants): OptionTable<CheckedRule> {
  return {
    effect: effectOption,
    ...scopeIn(participants),
    skip: integer({ min: 0, default: 0 }),
    limit: limitOption,
    seed: optional(seedOption),
    name: ({ effect }) => ({ ...text('a non-empty string'), default: effect.kind }),
  };
}

const limitOption: Option<number> = {
  expected: 'an integer from 0, or Infinity',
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
    kinds: optional(listOf(text('a message kind'), 'message kinds')),
    content: optional(contentOption),
  };
}

/**
 * The options of `cluster.link`: packet loss, delay and other faults to apply to network links. You
 * can combine several faults.
 */
export interface LinkOptions extends Pick<Rule, 'between' | 'kinds' | 'content'> {
  /** The fraction of messages that are lost, from 0 to 1. Default: 0. */
  readonly lossRate?: number | undefined;
  /** The delay of each message, in milliseconds or as a distribution. Default: 0. */
  readonly delayMs?: number | Distribution | undefined;
  /** The fraction of messages that arrive twice, from 0 to 1. Default: 0. */
  readonly duplicateRate?: number | undefined;
  /** The fraction of messages in which a bit is flipped, from 0 to 1. Default: 0. */
  readonly corruptRate?: number | undefined;
  /** The fraction of messages that may arrive out of order, from 0 to 1. Default: 0. */
  readonly reorderRate?: number | undefined;
  /** The maximum extra delay of a reordered message, in milliseconds. Default: 10. */
  readonly reorderWithinMs?: number | undefined;
  /** The bandwidth of each link, in bytes per second. Default: no limit. */
  readonly bytesPerSecond?: number | undefined;
  /**
   * How many bytes may queue on a link that `bytesPerSecond` limits. Further messages are dropped.
   * Default: 1 MiB.
   */
  readonly queueBytesMax?: number | undefined;
}

/** The `LinkOptions` that modify the effect of another option. */
type Modifier = 'reorderWithinMs' | 'queueBytesMax';

/** The `LinkOptions` that each produce one effect. */
type EffectName = Exclude<keyof LinkOptions, keyof Scope | Modifier>;

type CheckedLink = Scope &
  Readonly<Record<Modifier, number>> & {
    readonly [Name in EffectName]: CheckedEffect | undefined;
  };

/** The validators and defaults for `LinkOptions`. Ids are checked against `participants`. */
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

/** Validates `LinkOptions` and expands them into rules, one for each effect that is given. */
export function checkLink(options: LinkOptions, participants: Participants): CheckedRule[] {
  const checked = checkOptions(linkOptions(participants), options, 'link');
  const { between, kinds, content, reorderWithinMs: _, queueBytesMax: __, ...effects } = checked;
  return Object.values(effects).flatMap((effect) => {
    if (effect === undefined) return [];
    const always = { skip: 0, limit: Number.POSITIVE_INFINITY, seed: undefined };
    return { name: effect.kind, effect, ...always, between, kinds, content };
  });
}

/** Wraps a validator so that it converts the accepted value into an effect. */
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
