/** The digest of the whole state: its time, its sessions and its contents. */
import type { SessionTable } from '../sessions/session.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { digestContents } from './contents-digest.js';
import { Digest } from './digest.js';

/** Bytes that are read in one turn. */
const turnBytes = 2 ** 17;

/** See `StateMachine.digesting`. */
export function* digestState(state: State): Work<string | undefined> {
  const { time } = state;
  const digest = new Digest();
  for (const ms of [time.nowMs, time.sessionMs, time.calendarMs]) digest.number(Math.floor(ms));
  const sessions = digestSessions(state.sessions, digest);
  const contents = digestContents(state.contents, state.machines);
  try {
    for (; state.time === time; yield) {
      const step = contents.next();
      if (!step.done) continue;
      yield* sessions;
      return `${step.value}-${digest}`;
    }
    return undefined;
  } finally {
    contents.return('');
  }
}

/**
 * Returns the work of adding the sessions of this moment. The order counts: they are evicted in it.
 */
function digestSessions(sessions: SessionTable, digest: Digest): Work {
  const { snapshot, evicted } = sessions;
  const shards = evicted.snapshot;
  digest.number(sessions.lastClientId);
  return (function* () {
    let bytes = 0;
    for (const { clientId, usedAtMs, floor, highest, answers } of snapshot) {
      for (const number of [clientId, Math.floor(usedAtMs), floor, highest]) digest.number(number);
      for (const [firstSerial, answer] of answers) {
        digest.number(firstSerial);
        digest.all(answer);
        bytes += answer.length;
      }
      if (bytes < turnBytes) continue;
      bytes = 0;
      yield;
    }
    for (const [, rows] of shards) {
      digest.all(rows);
      if (rows.length >= turnBytes / 64) yield;
    }
  })();
}
