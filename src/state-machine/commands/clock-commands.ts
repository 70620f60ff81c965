/** What happens when a leader, a run of the cluster or another calendar begins. */

import type { AnswerWriter } from '../../protocol/answer.js';
import { type BatchReader, op } from '../../protocol/command.js';
import { isPeerOwner } from '../../protocol/frames.js';
import { outcome } from '../../protocol/outcome.js';
import { noQuota } from '../capacity.js';
import { expire, nextEndMs } from '../expiry.js';
import { publishShift } from '../memory/published.js';
import { settingsIn } from '../settings.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';

/** Does `op.clock` or `op.calendar`. */
export function* setClock(state: State, command: BatchReader, answer: AnswerWriter): Work {
  const { contents, time, budget } = state;
  answer.push(outcome.done);
  if (command.op === op.calendar) {
    time.correctWallClock(command.argument(0));
    return;
  }
  // The limit was that of the last leader (`quota.ts`).
  contents.quota = noQuota;
  if (command.key() !== time.run) yield* beginRun(state, command);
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
  // After a run without a change the earlier time holds too, and it serves more watches.
  const earlierMs = state.lastRun?.revision === revision ? state.lastRun.endMs : Infinity;
  state.lastRun = { endMs: Math.min(earlierMs, lastMs - time.shiftMs), revision };
  time.beginRun({ run, clockMs: command.argument(0), offsetMs: command.argument(1) });
  // Data format 2 has promised each lease and key its whole time after a start.
  if (lastRun === undefined) yield* contents.leases.renewAll(time.nowMs, budget);
  publishShift(contents.records.memory, time.shiftMs);
  contents.staged = undefined;
  // The threads of the last run were alive until its last batch.
  yield* contents.leases.orphanAll(lastRun === undefined ? time.nowMs : lastMs, budget);
  yield* state.sessions.endAll((owner) => owner !== '' && !isPeerOwner(owner), budget);
  yield* expire(state);
}

/** A log of data format 2 has no `op.clock`. There each term gives all leases their whole time. */
export function* beginFormat2Term(state: State): Work {
  const { contents, time, budget } = state;
  yield* contents.leases.renewAll(time.nowMs, budget);
  if (nextEndMs(contents) <= time.nowMs) yield* expire(state);
}
