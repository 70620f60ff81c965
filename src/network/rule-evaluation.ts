/**
 * Evaluates the network fault rules for one frame: whether it is dropped, duplicated, delayed,
 * reordered, corrupted or held. `Network` first calls `actingRulesOf` to find the rules that match,
 * and passes them to `isLostBy`, `copiesOf` and `treatmentOf`.
 *
 * All matching rules take effect together, so their order rarely matters. One rule is enough to
 * drop or hold the frame, delays and copies add up, and the frame passes through bandwidth rules
 * one after the other.
 *
 * The random choices for a frame depend only on the rule's seed, the link, and the number of frames
 * that the rule has already handled on that link. They do not depend on other rules or links, so a
 * test can add or dispose a rule, or send more traffic on one link, without changing anything else.
 */

import { assertNever } from '../base/errors.ts';
import { forkSeed, type Key, Prng, seedHashOf } from '../base/prng.ts';
import { matchesContent } from './content.ts';
import { drawMs } from './distribution.ts';
import type { Corruption } from './link.ts';
import type { CheckedEffect, CheckedRule } from './rule.ts';

/** An installed rule, with its runtime state. */
export interface ActiveRule extends CheckedRule {
  /** The key from which the random stream of each link is derived. */
  readonly key: Key;
  /** The number of frames that matched, including those exempted by `skip` and `limit`. */
  matched: number;
}

/** The state that one rule keeps for one link. */
export interface RuleLinkState {
  readonly key: Key;
  /** The number of frames on this link that the rule has applied to. */
  frames: number;
  /** For a `throttle` rule, when the link will have transmitted everything that is queued. */
  freeAtMs: number;
  /** For a `throttle` rule, when the last queued control frame will have been transmitted. */
  controlFreeAtMs: number;
}

/** A frame as the rules see it. */
interface FrameView {
  readonly kind: string;
  readonly byteLength: number;
  readonly isControl?: boolean;
  readonly content?: (() => unknown) | undefined;
}

/** A rule that applies to the current frame, with a random generator for this frame only. */
export interface ActingRule {
  readonly rule: ActiveRule;
  readonly lane: RuleLinkState;
  readonly draws: Prng;
}

/** A delay that a rule added to a frame. It is cancelled when the rule is disposed. */
export interface Delay {
  readonly rule: ActiveRule;
  readonly ms: number;
}

/** What happens to one frame, or to one copy of it. */
export interface Treatment {
  readonly delays: readonly Delay[];
  readonly isReordered: boolean;
  readonly isThrottled: boolean;
  readonly corruption?: Corruption;
  readonly heldBy?: ActiveRule;
  /** Present if the frame did not fit into the queue of a `throttle` rule. */
  readonly isDropped?: true;
}

/**
 * Strips the `content` function from a rule that is being removed, and makes the rule match
 * nothing.
 *
 * The function may remove its own rule while it inspects a frame, and the rule can still apply to
 * that frame. The frame then refers to the rule, and a function would prevent it from being cloned
 * to another thread.
 */
export function retire(rule: ActiveRule): void {
  if (typeof rule.content === 'function') Object.assign(rule, { content: undefined, kinds: [] });
}

/** Whether the rule has reached its `limit`. */
export function isSpent(rule: ActiveRule): boolean {
  return rule.matched >= rule.skip + rule.limit;
}

/** Whether the rule will let no frame through for as long as it stays installed. */
export function isBlocking({ effect, kinds, content, limit, skip, matched }: ActiveRule): boolean {
  if (kinds !== undefined || content !== undefined || limit < Infinity) return false;
  if (skip > 0 && matched <= skip) return false;
  // A frame with a flipped bit fails its checksum.
  const loses = (effect.kind === 'drop' || effect.kind === 'corrupt') && effect.rate === 1;
  return loses || effect.kind === 'hold';
}

/**
 * Whether the rule just started or stopped applying: the frame that it last handled was its first
 * after `skip`, or the last within its `limit`.
 */
export function hasJustStartedOrStopped(rule: ActiveRule): boolean {
  return isSpent(rule) || (rule.skip > 0 && rule.matched === rule.skip + 1);
}

/** Creates a rule's state for a link that it has not applied to before. */
export function createRuleLinkState(
  rule: ActiveRule,
  source: string,
  destination: string,
): RuleLinkState {
  const key = seedHashOf(forkSeed(seedHashOf(forkSeed(rule.key, source)), destination));
  return { key, frames: 0, freeAtMs: -Infinity, controlFreeAtMs: -Infinity };
}

/**
 * Returns the rules that apply to this frame, in order, and counts the frame against each matching
 * rule. None of `rules` may have reached its `limit`.
 */
export function actingRulesOf(
  frame: FrameView,
  rules: readonly { readonly rule: ActiveRule; readonly lane: RuleLinkState }[],
): ActingRule[] {
  const actingRules: ActingRule[] = [];
  // All filters run before any count is updated, so a predicate that throws changes nothing.
  for (const { rule, lane } of rules.filter((one) => matches(one.rule, frame))) {
    rule.matched += 1;
    if (rule.matched <= rule.skip) continue;
    actingRules.push({ rule, lane, draws: new Prng(forkSeed(lane.key, lane.frames)) });
    lane.frames += 1;
  }
  return actingRules;
}

function matches({ kinds, content: test }: CheckedRule, frame: FrameView): boolean {
  if (kinds?.includes(frame.kind) === false) return false;
  if (test === undefined) return true;
  const content = frame.content?.();
  return content !== undefined && matchesContent(test, content);
}

/** Whether any rule drops the frame. */
export function isLostBy(actingRules: readonly ActingRule[]): boolean {
  return actingRules.some(({ rule: { effect }, draws }) => {
    return effect.kind === 'drop' && draws.chance(effect.rate);
  });
}

/** How many extra copies the rules make. */
export function copiesOf(actingRules: readonly ActingRule[]): number {
  let copies = 0;
  for (const { rule, draws } of actingRules) {
    const { effect } = rule;
    if (effect.kind === 'duplicate' && draws.chance(effect.rate)) copies += effect.copies;
  }
  return copies;
}

/**
 * Decides how the frame is delayed, reordered, corrupted or held. Called once for the frame itself,
 * and then once for each copy of it.
 */
export function treatmentOf(
  frame: FrameView,
  actingRules: readonly ActingRule[],
  nowMs: number,
): Treatment {
  const delays: Delay[] = [];
  // The time at which the frame has passed all `throttle` rules so far.
  let clearMs = nowMs;
  let isReordered = false;
  let corruption: Corruption | undefined;
  let heldBy: ActiveRule | undefined;
  for (const { rule, lane, draws } of actingRules) {
    const { effect } = rule;
    switch (effect.kind) {
      case 'drop':
      case 'duplicate':
        break;
      case 'delay':
        delays.push({ rule, ms: drawMs(effect.delay, draws) });
        break;
      case 'reorder':
        if (!draws.chance(effect.rate)) break;
        isReordered = true;
        delays.push({ rule, ms: effect.withinMs * draws.next() });
        break;
      case 'corrupt':
        corruption = drawCorruption(frame.byteLength, effect.rate, draws) ?? corruption;
        break;
      case 'throttle': {
        const exitMs = passThrottle(lane, effect, frame, clearMs);
        if (exitMs === undefined) {
          return { delays, isReordered, isThrottled: true, isDropped: true };
        }
        delays.push({ rule, ms: exitMs - clearMs });
        clearMs = exitMs;
        break;
      }
      case 'hold':
        heldBy ??= rule;
        break;
      default:
        assertNever(effect);
    }
  }
  return {
    delays,
    isReordered,
    isThrottled: clearMs > nowMs,
    ...(corruption === undefined ? {} : { corruption }),
    ...(heldBy === undefined ? {} : { heldBy }),
  };
}

/** Creates the runtime state for a rule. `number` counts the network's rules, starting at 1. */
export function activate(rule: CheckedRule, number: number, parent: Key): ActiveRule {
  return { ...rule, key: seedHashOf(rule.seed ?? forkSeed(parent, number)), matched: 0 };
}

function drawCorruption(byteLength: number, rate: number, draws: Prng): Corruption | undefined {
  if (!draws.chance(rate) || byteLength === 0) return undefined;
  return { byteOffset: draws.int(0, byteLength - 1), bit: draws.int(0, 7) };
}

/**
 * Queues a frame on a bandwidth-limited link. Returns the time at which its last byte leaves, or
 * `undefined` if the queue is full. The frame being transmitted does not count as queued, so a
 * frame larger than the queue can still pass an idle link.
 *
 * A control frame waits only for other control frames, as if its packets were interleaved with
 * those of the data. It still uses bandwidth, which delays the data that is submitted after it.
 */
function passThrottle(
  lane: RuleLinkState,
  effect: CheckedEffect & { readonly kind: 'throttle' },
  { byteLength, isControl }: FrameView,
  nowMs: number,
): number | undefined {
  const bytesPerMs = effect.bytesPerSecond / 1_000;
  const startMs = Math.max(isControl ? lane.controlFreeAtMs : lane.freeAtMs, nowMs);
  const queuedBytes = (startMs - nowMs) * bytesPerMs;
  if (queuedBytes > 0 && queuedBytes + byteLength > effect.queueBytesMax) return undefined;
  const sendMs = byteLength / bytesPerMs;
  lane.freeAtMs = Math.max(lane.freeAtMs, nowMs) + sendMs;
  if (isControl) lane.controlFreeAtMs = startMs + sendMs;
  return startMs + sendMs;
}
