/**
 * What rules do to one frame. It follows from the frame, the rules of its link and their random
 * numbers.
 *
 * All matching rules act together, so their order rarely matters. One rule is enough to drop or
 * hold the frame, delays and copies add up, and the frame passes bandwidth rules one after the
 * other.
 *
 * The random choices for a frame depend on the seed of the rule, on the link, and on how many
 * frames of that link the rule has had before. They do not depend on other rules or links. So a
 * test may add or dispose a rule, or send more on one link, and everything else stays the same.
 */

import { assertNever } from '../base/errors.js';
import { forkSeed, type Key, keyOf, Prng } from '../base/prng.js';
import { passes } from './content.js';
import { drawMs } from './distribution.js';
import type { Corruption } from './link.js';
import type { CheckedEffect, CheckedRule } from './rule.js';

/** A rule while it is installed. */
export interface ActiveRule extends CheckedRule {
  /** The parent of the random streams of its links. */
  readonly key: Key;
  /** How many frames matched, including those that `skip` and `limit` leave alone. */
  matched: number;
}

/** What one rule remembers of one link. */
export interface RuleLane {
  readonly key: Key;
  /** Frames that the rule took on this link. */
  frames: number;
  /** When the bandwidth is free again. */
  freeAtMs: number;
  /** When the last control frame has been transmitted. */
  controlFreeAtMs: number;
}

/** A frame as the rules see it. */
interface FrameView {
  readonly kind: string;
  readonly byteLength: number;
  readonly isControl?: boolean;
  readonly content?: (() => unknown) | undefined;
}

/** A rule that acts on the current frame, with its random numbers for this frame. */
export interface ActingRule {
  readonly rule: ActiveRule;
  readonly lane: RuleLane;
  readonly draws: Prng;
}

/** A delay that a rule added. It ends when the rule is disposed. */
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
  /** Present if it did not fit into the queue of a bandwidth rule. */
  readonly isDropped?: true;
}

/**
 * Call it for a rule that is taken away. It may still act on the frame that its own function is
 * looking at, and that frame must not keep the function: it could not move to another thread.
 */
export function retire(rule: ActiveRule): void {
  if (typeof rule.content === 'function') Object.assign(rule, { content: undefined, kinds: [] });
}

/** Whether the rule has done all that its `limit` allows. */
export function isSpent(rule: ActiveRule): boolean {
  return rule.matched >= rule.skip + rule.limit;
}

/** Whether the rule lets no frame through from now on, as long as it is installed. */
export function isBlocking({ effect, kinds, content, limit, skip, matched }: ActiveRule): boolean {
  if (kinds !== undefined || content !== undefined || limit < Infinity) return false;
  if (skip > 0 && matched <= skip) return false;
  // A frame with a flipped bit fails its checksum.
  const loses = (effect.kind === 'drop' || effect.kind === 'corrupt') && effect.rate === 1;
  return loses || effect.kind === 'hold';
}

/** Whether the frame that it has just acted on was its first after `skip`, or its last. */
export function hasTurned(rule: ActiveRule): boolean {
  return isSpent(rule) || (rule.skip > 0 && rule.matched === rule.skip + 1);
}

/** The lane of a link, for a rule that is new to it. */
export function createLane(rule: ActiveRule, source: string, destination: string): RuleLane {
  const key = keyOf(forkSeed(keyOf(forkSeed(rule.key, source)), destination));
  return { key, frames: 0, freeAtMs: -Infinity, controlFreeAtMs: -Infinity };
}

/** Those of `rules` that act on this frame, in their order. None of `rules` may be spent. */
export function actingRulesOf(
  frame: FrameView,
  rules: readonly { readonly rule: ActiveRule; readonly lane: RuleLane }[],
): ActingRule[] {
  const actingRules: ActingRule[] = [];
  // All rules are asked first, so a predicate that throws changes no count.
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
  return content !== undefined && passes(test, content);
}

/** Whether a rule loses the frame. */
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

/** What happens to the frame. Asked once for the frame itself, then for each copy of it. */
export function treatmentOf(
  frame: FrameView,
  actingRules: readonly ActingRule[],
  nowMs: number,
): Treatment {
  const delays: Delay[] = [];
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

/** A rule, installed. `number` counts the rules of its network from 1. */
export function activate(rule: CheckedRule, number: number, parent: Key): ActiveRule {
  return { ...rule, key: keyOf(rule.seed ?? forkSeed(parent, number)), matched: 0 };
}

function drawCorruption(byteLength: number, rate: number, draws: Prng): Corruption | undefined {
  if (!draws.chance(rate) || byteLength === 0) return undefined;
  return { byteOffset: draws.int(0, byteLength - 1), bit: draws.int(0, 7) };
}

/**
 * When the last byte has left a link of this bandwidth; `undefined` if the frame finds the queue
 * full. The frame that is being sent does not count as queued, so one larger than the queue passes
 * an idle link.
 *
 * A control frame waits only for other control frames, as if its packets were interleaved with
 * those of the data. It still uses bandwidth, which delays the data that is submitted after it.
 */
function passThrottle(
  lane: RuleLane,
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
