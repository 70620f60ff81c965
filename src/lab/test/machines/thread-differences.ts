/**
 * Finds and describes the differences that reveal a nondeterministic state machine. `simulate`
 * replays the same commands on several instances of a user's state machine, in two worker threads
 * (`fresh-thread.ts`). A difference within one thread suggests that the instances share state,
 * which `fresh-module.ts` confirms with different random numbers. A difference between the threads
 * means that the state machine depends on an input such as the clock. Each thread also has an
 * _idle_ instance, which receives no commands and so must not be affected by those of the other
 * instances.
 */
import { deserialize } from 'node:v8';
import { bufferOf } from '../../../protocol/bytes.ts';
import {
  compareResponses,
  compareSnapshots,
  excerptsText,
  type MachineResponse,
  mismatchText,
  responseOf,
} from './compare.ts';
import type { Run, Seen, Sent, ThreadPlan } from './fresh-thread.ts';
import type { Command } from './history.ts';
import { applyText, queryText } from './replay.ts';

/**
 * Describes all evidence that the instances in one thread share state: the idle instance's query
 * results changed, or the second instance behaved differently from the first.
 */
export function sharingIn({ idle, runs }: Seen, { commands, queries }: ThreadPlan): string[] {
  const [before, again, after] = idle;
  const [first, second] = runs;
  if (!before || !again || !after || !first || !second) return [];
  const upTo = `up to ${applyText(commands.at(-1) as Command)}.\nThen, on the second instance,`;
  const alone = `Only the first instance applied the commands, ${upTo}`;
  const both = `Both instances applied the same commands, ${upTo}`;
  const steady = [...queries.entries()].filter(([at]) => !mismatchOf(again[at], before[at]));
  const found: string[] = [];
  const add = (call: () => string, mismatch: string | undefined): void => {
    if (mismatch !== undefined) found.push(`${call()} ${mismatch}.`);
  };
  for (const [at, one] of steady) {
    add(() => `${alone} ${queryText(one)}`, mismatchOf(after[at], before[at]));
  }
  for (const [at, one] of commands.entries()) {
    add(() => `${both} ${applyText(one)}`, mismatchOf(second.results[at], first.results[at]));
  }
  for (const [at, one] of steady) {
    // Skip queries that may differ because the instance was created later, such as one that returns
    // its age.
    if (!mismatchOf(second.responses[at], before[at])) continue;
    add(() => `${both} ${queryText(one)}`, mismatchOf(second.responses[at], first.responses[at]));
  }
  return found;
}

/**
 * Describes the first result or snapshot in which the second thread differs from the first. Queries
 * are not compared, because they may report the time or format it for the local user.
 */
export function differenceBetween(first: Seen, second: Seen, plan: ThreadPlan): string | undefined {
  for (const [at, expected] of first.runs.entries()) {
    const found = second.runs[at];
    const text = found && differenceInRun(found, expected, plan.commands);
    if (text === undefined) continue;
    if (expected.movedMs === 0) return `Then, on the second instance, ${text}.`;
    const startMs = (plan.commands[0] as Command).nowMs + expected.movedMs;
    const start = `On both instances, context.nowMs started at ${new Date(startMs).toISOString()}.`;
    return `${start}\nThen, on the second instance, ${text}.`;
  }
  if ((first.failure === undefined) === (second.failure === undefined)) return undefined;
  return `Then only one instance could be created: ${first.failure ?? second.failure}`;
}

/** Explains why a thread's results prove nothing, if a call failed there but not on the nodes. */
export function obstacleIn({ failure, runs }: Seen, { commands }: ThreadPlan): string | undefined {
  const [first] = runs;
  if (failure !== undefined || first === undefined) return failure;
  for (const [at, command] of commands.entries()) {
    const [result, snapshot] = [first.results[at], first.snapshots[at]];
    if (typeof result === 'string' && command.response !== 'throws') {
      return `${applyText(command)} threw an error: ${result}`;
    }
    if (typeof snapshot === 'string') return `snapshot() threw an error: ${snapshot}`;
  }
  return undefined;
}

function differenceInRun(
  found: Run,
  expected: Run,
  commands: readonly Command[],
): string | undefined {
  for (const [at, command] of commands.entries()) {
    const result = mismatchOf(found.results[at], expected.results[at]);
    if (result !== undefined) return `${applyText(command)} ${result}`;
    const snapshot = snapshotMismatchOf(found.snapshots[at], expected.snapshots[at]);
    if (snapshot !== undefined) return `the snapshot after ${applyText(command)} ${snapshot}`;
  }
  const restored = snapshotMismatchOf(found.restored, expected.restored);
  return restored && `the snapshot after restore() ${restored}`;
}

function mismatchOf(one: Sent = '', other: Sent = ''): string | undefined {
  if (typeof one !== 'string' && typeof other !== 'string' && bufferOf(one).equals(other)) return;
  const [found, expected] = [received(one), received(other)];
  return compareResponses(found, expected) === 'equal' ? undefined : mismatchText(found, expected);
}

function snapshotMismatchOf(one: Sent | undefined, other: Sent | undefined): string | undefined {
  if (one === undefined || other === undefined) return undefined;
  if (typeof one === 'string' || typeof other === 'string') {
    if (typeof one === typeof other) return undefined;
    return typeof one === 'string' ? `failed: ${one}` : `succeeded, but the first failed: ${other}`;
  }
  const [found, expected] = [bufferOf(one), bufferOf(other)];
  if (compareSnapshots(found, expected) === 'equal') return undefined;
  return `contained ${excerptsText(found, expected)}`;
}

function received(sent: Sent): MachineResponse {
  return typeof sent === 'string' ? 'throws' : responseOf(() => deserialize(sent));
}
