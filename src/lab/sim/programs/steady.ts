/**
 * A simulator workload with an open-loop client. Like a web server, it starts a call every
 * `pauseMs` without waiting for earlier ones, and keeps doing so after the faults have ended. It
 * therefore meets the healed cluster with a backlog of calls that are about to time out, and must
 * recover all the same.
 *
 * A _witness_ on another thread makes one write at a time. Its first success shows when the cluster
 * was able to serve again.
 */
import { isRaftError, type RaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import type { SimClient } from '../client.ts';
import { isRejected, listOf, longTimeout, type Program } from './program.ts';

type Call = (store: Client, key: string, timeoutMs: number) => Promise<unknown>;

const prefix = 'steady/';
/** The client has recovered once this many consecutive calls have succeeded. */
const streakCalls = 20;
/**
 * The time that the client may take to recover after the witness has succeeded: some election
 * timeouts, and twice the interval after which a lost request is resent.
 */
const recovery = { elections: 5, ms: 1_000 } as const;
/** The client stops this long after the last fault. The cluster may have lost its majority. */
const overtimeMs = 10_000;

const write: Call = (store, key) => store.set(key, 0);
const calls: readonly Call[] = [
  write,
  (store, key) => store.count({ prefix: key }),
  (store, key) => store.transaction(async (tx) => tx.set(key, (await tx.get(key)) ?? 0)),
  (store, key, timeoutMs) => store.withLock(key, () => {}, { timeoutMs }),
];

export async function steady(program: Program): Promise<void> {
  const { prng, plan, world } = program;
  const { requestTimeoutMs, electionTicksMax, tickMs } = world.setup.options;
  const [thread, other] = prng.shuffle(world.clients) as [SimClient, SimClient];
  const call = prng.pick([write, ...calls]);
  const made: MadeCall[] = [];
  const pending: Promise<unknown>[] = [];
  let servedAtMs = Number.POSITIVE_INFINITY;
  const witnessing = witness(program, other).then((atMs) => {
    servedAtMs = atMs;
  });
  const recoveryMs = recovery.elections * electionTicksMax * tickMs + recovery.ms;
  const lateMs = (): number => servedAtMs + recoveryMs + streakCalls * plan.pauseMs;

  // A client that starts during an outage has no session yet.
  await program.sleep(thread, prng.pick([0, prng.next() * program.untilMs]));
  while (program.nowMs < Math.min(lateMs(), program.untilMs + overtimeMs)) {
    const one: MadeCall = { key: `${prefix}${made.length}`, startMs: program.nowMs };
    made.push(one);
    const attempt = program.attempt(one.key, call(thread.store, one.key, requestTimeoutMs));
    pending.push(attempt.then((result) => Object.assign(one, { result })));
    await program.sleep(thread, plan.pauseMs);
  }
  await Promise.all([witnessing, ...pending]);

  await program.healed;
  if (lateMs() < program.untilMs + overtimeMs) checkRecovery(program, made, servedAtMs);
  if (call === write) await checkWrites(program, thread.store, made);
}

interface MadeCall {
  readonly key: string;
  readonly startMs: number;
  readonly result?: unknown;
}

/** Resolves to the time of the first successful write after the faults, or to `Infinity`. */
async function witness(program: Program, thread: SimClient): Promise<number> {
  await program.sleep(thread, program.untilMs);
  while (program.nowMs < program.untilMs + overtimeMs) {
    const result = await program.attempt('witness', thread.store.set('witness', 0));
    if (!isRaftError(result)) return program.nowMs;
    await program.sleep(thread, program.plan.pauseMs);
  }
  return Number.POSITIVE_INFINITY;
}

function checkRecovery(program: Program, made: readonly MadeCall[], servedAtMs: number): void {
  let streak = 0;
  let lastError: RaftError | undefined;
  for (const { result } of made.filter(({ startMs }) => startMs >= servedAtMs)) {
    if (isRaftError(result)) lastError = result;
    streak = isRaftError(result) ? 0 : streak + 1;
    if (streak === streakCalls) {
      program.world.countCoverage('steady client recovered');
      return;
    }
  }
  program.report(
    'a steady client recovers',
    `The cluster served another client from ${Math.round(servedAtMs)} ms on, but the calls of ` +
      `this one kept failing: ${lastError?.message}`,
  );
}

/** Checks that the writes were applied in call order, and that their outcomes were true. */
async function checkWrites(
  program: Program,
  store: Client,
  made: readonly MadeCall[],
): Promise<void> {
  const entries = await program.mustSucceed('a cluster at rest serves reads', prefix, () =>
    listOf(store.entries({ prefix }, longTimeout)),
  );
  const revisions = new Map(entries.map(({ key, revision }) => [key, revision]));
  let newest = 0;
  for (const { key, result } of made) {
    const revision = revisions.get(key);
    if (isRaftError(result)) {
      if (isRejected(result) && revision !== undefined)
        program.report('a rejected write has no effect', `${key} exists.`);
    } else if (revision === undefined || revision < newest) {
      program.report('writes keep their order', `${key} is missing, or overtook an earlier write.`);
    } else newest = revision;
  }
}
