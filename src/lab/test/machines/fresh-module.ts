/**
 * The part of `simulate`'s determinism check that needs a newly loaded copy of a user's state
 * machine module, and therefore runs in worker threads (`fresh-thread.ts`).
 *
 * The first thread shows whether instances share state. In the test's own thread, the nodes have
 * already modified any shared state, and replaying the same commands might not change it again.
 *
 * The second thread gets a different clock, random numbers, process id, locale and time zone before
 * it loads the module. Its results and snapshots must equal those of the first. If they don't, a
 * binary search over the uses of these inputs finds the responsible line.
 */
import { randomInt } from 'node:crypto';
import { Preloads } from '../../../actor/supervisor/preloads.ts';
import { isTrial } from '../../../actor/supervisor/trial-thread.ts';
import { messageWithFlag } from '../../../base/runtime/permission.ts';
import { userFramesOf } from '../calls/call-site.ts';
import { diagnosisOf } from './blame.ts';
import { observe, type Seen, type ThreadPlan } from './fresh-thread.ts';
import type { Script } from './replay.ts';
import { differenceBetween, obstacleIn, sharingIn } from './thread-differences.ts';
import type { ThreadInput } from './thread-inputs.ts';
import { type Diagnosis, sharedState } from './trials.ts';

/** The total size of the commands that a thread replays. It always replays the first command. */
const commandBytesMax = 2 ** 20;

const allInputs: readonly ThreadInput[] = ['clock', 'random', 'process', 'locale', 'zone'];

const unknownInput: Diagnosis = {
  mistake: 'it depends on a value that differs each time its module is loaded',
  advice: 'Use a constant instead, or pass the value in a command.',
};

/** A bug with its evidence, or the reason why the module cannot be checked. */
export type Finding =
  { readonly diagnosis: Diagnosis; readonly evidence: string } | { readonly obstacle: string };

/**
 * Checks the module with a script that has at least one command. Resolves to `undefined` if it
 * passes. Rejects only if the signal is aborted.
 */
export async function checkFreshModule(
  url: string,
  script: Script,
  signal: AbortSignal | undefined,
): Promise<Finding | undefined> {
  // A module that starts a simulation of itself would otherwise start threads without end.
  if (isTrial) return { obstacle: 'Loading the module starts another simulation.' };
  const preloads = Preloads.ofThisThread();
  const planWith = (wanted: Preloads['all']): ThreadPlan => ({
    ...{ url, signal, inheritance: preloads.only(wanted) },
    // The seed is never reused, because a module may create a file with a random name.
    seed: randomInt(1, 2 ** 31 - 1),
    ...callsOf(script),
  });
  const finding = await check(planWith(preloads.loaders));
  // Like a real node, the thread gets the other preloads only if the module needs them.
  const mayNeedMore =
    finding && 'obstacle' in finding && preloads.all.length > preloads.loaders.length;
  return mayNeedMore ? await check(planWith(preloads.all)) : finding;
}

function callsOf({
  rounds,
  queries,
}: Script): Pick<ThreadPlan, 'commands' | 'snapshotsAt' | 'queries'> {
  let bytes = 0;
  const commands = rounds.flat().filter((command, at) => {
    bytes += command.bytes.length;
    return at === 0 || bytes <= commandBytesMax;
  });
  let count = 0;
  const snapshotsAt = rounds.map(({ length }) => {
    count += length;
    return count - 1;
  });
  return { commands, snapshotsAt, queries };
}

async function check(plan: ThreadPlan): Promise<Finding | undefined> {
  try {
    const usual = await observe(plan, { inputs: [] });
    const evidence = await confirmedSharing(usual, plan);
    if (evidence !== undefined) return { diagnosis: sharedState, evidence };
    const difference = differenceBetween(usual, await observe(plan, { inputs: allInputs }), plan);
    if (difference !== undefined) return await explain(usual, plan, difference);
    const obstacle = obstacleIn(usual, plan);
    return obstacle === undefined ? undefined : { obstacle };
  } catch (error) {
    plan.signal?.throwIfAborted();
    return { obstacle: messageWithFlag(error) };
  }
}

/**
 * Returns evidence of shared state, but only if the same evidence appears with different random
 * numbers. Otherwise the instances may differ merely because they drew different numbers.
 */
async function confirmedSharing(usual: Seen, plan: ThreadPlan): Promise<string | undefined> {
  const found = sharingIn(usual, plan);
  if (found.length === 0) return undefined;
  const again = new Set(sharingIn(await observe(plan, { inputs: ['random'] }), plan));
  return found.find((text) => again.has(text));
}

/**
 * Finds the use of an input that makes the two threads differ. A binary search finds the smallest n
 * for which varying the first n uses causes a difference, and the nth use is reported.
 */
async function explain(usual: Seen, plan: ThreadPlan, difference: string): Promise<Finding> {
  const vary = (usesMax: number): Promise<Seen> => observe(plan, { inputs: allInputs, usesMax });
  let failed = await vary(Number.POSITIVE_INFINITY);
  for (let passing = -1; passing + 1 < failed.uses.length;) {
    const count = (passing + failed.uses.length) >> 1;
    const seen = await vary(count);
    if (differenceBetween(usual, seen, plan) === undefined) passing = count;
    else failed = seen;
  }
  const text = differenceBetween(usual, failed, plan);
  const use = text === undefined ? undefined : failed.uses.at(-1);
  const loaded = 'Each instance loaded the module in its own thread';
  if (use === undefined) return { diagnosis: unknownInput, evidence: `${loaded}.\n${difference}` };
  return {
    diagnosis: diagnosisOf({ ...use, frames: userFramesOf(use) }),
    evidence: `${loaded}, and the second had ${variedTexts[use.input]}.\n${text}`,
  };
}

const variedTexts: Readonly<Record<ThreadInput, string>> = {
  clock: 'a clock in the far future',
  random: 'different random numbers',
  process: 'a different process id and host name',
  locale: 'a different default locale',
  zone: 'a different time zone',
};
