/**
 * The state machine's handlers for the clock commands that a leader writes to the log. The state
 * machine never reads a real clock, because all nodes must compute the same results.
 *
 * `op.clock` is every leader's first command. It carries the leader's settings and the id of the
 * current _run_, the period from the cluster's start to its stop. A new run id means that the
 * cluster has restarted, so the store's clock is rebased and the leases and sessions of the old
 * run's threads are cleaned up. A new store also takes its range of revisions from this command
 * (`revision-skip.ts`). `op.calendar` reports that the wall clock has jumped.
 */

import type { BatchReader } from '../../protocol/batch-reader.ts';
import { op } from '../../protocol/command.ts';
import { isPeerOwner } from '../../protocol/frames.ts';
import { outcome } from '../../protocol/outcome.ts';
import type { ResponseWriter } from '../../protocol/response.ts';
import { noQuota } from '../capacity.ts';
import { expire, nextExpiryMs } from '../expiry.ts';
import { publishShift } from '../memory/published.ts';
import { settingsIn } from '../settings.ts';
import type { State } from '../state.ts';
import type { Work } from '../work.ts';
import { beginRevisions } from './revision-skip.ts';

/**
 * Applies an `op.clock` or `op.calendar` command, as work that may pause. The key of `op.clock` is
 * the run id.
 */
export function* setClock(state: State, command: BatchReader, response: ResponseWriter): Work {
  const { contents, time, budget } = state;
  response.push(outcome.done);
  if (command.op === op.calendar) {
    time.correctWallClock(command.argument(0));
    return;
  }
  // The size limit belonged to the previous leader. The new one logs its own (`quota.ts`).
  contents.quota = noQuota;
  if (command.key() !== time.run) yield* beginRun(state, command);
  beginRevisions(contents.records, command.argument(2));
  const settings = settingsIn(command);
  if (settings === undefined) return;
  state.settings = settings;
  contents.keysMax = settings.keysMax;
  yield* state.sessions.limitTo(settings, time.sessionMs, budget);
}

function* beginRun(state: State, command: BatchReader): Work {
  const { contents, time, budget } = state;
  const run = command.key();
  const { run: lastRun, nowMs: lastMs } = time;
  const { revision } = contents.records;
  // If the last run changed nothing, the end time of the run before it is still valid, and that
  // earlier time serves more watches.
  const earlierMs = state.lastRun?.revision === revision ? state.lastRun.endMs : Infinity;
  state.lastRun = { endMs: Math.min(earlierMs, lastMs - time.shiftMs), revision };
  time.beginRun({ run, clockMs: command.argument(0), offsetMs: command.argument(1) });
  // Data format 2 guaranteed each lease and key its full TTL after a restart.
  if (lastRun === undefined) yield* contents.leases.renewAll(time.nowMs, budget);
  publishShift(contents.records.memory, time.shiftMs);
  contents.staged = undefined;
  // The previous run's threads were alive until its last batch, so their TTLs count from then.
  yield* contents.leases.orphanAll(lastRun === undefined ? time.nowMs : lastMs, budget);
  yield* state.sessions.endAll((owner) => owner !== '' && !isPeerOwner(owner), budget);
  yield* expire(state);
}

/**
 * Begins a term in a log of data format 2, an early version of the stored data that has no
 * `op.clock`. In that format, each new term restarts the full TTL of all leases.
 */
export function* beginFormat2Term(state: State): Work {
  const { contents, time, budget } = state;
  yield* contents.leases.renewAll(time.nowMs, budget);
  if (nextExpiryMs(contents) <= time.nowMs) yield* expire(state);
}
