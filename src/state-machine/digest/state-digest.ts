/**
 * Computes the digest (a short hash) of the whole replicated state: settings, time, client sessions
 * and contents. Nodes compare their digests at the same log index to detect divergence.
 *
 * The computation is pausable, so that a large store does not block the node. It reflects the state
 * at its first step, even though entries are applied during the pauses.
 */
import { pieceBytes as usualBytes } from '../../protocol/snapshot-format.ts';
import type { SessionTable } from '../sessions/session-table.ts';
import type { State } from '../state.ts';
import type { Work } from '../work.ts';
import { digestContents } from './contents-digest.ts';
import { Digest } from './digest.ts';

/** The bytes of session data to hash between two pauses. */
const turnBytes = 2 ** 17;

/** See `StateMachine.digesting`. */
export function digestState(state: State): Work<string | undefined> {
  return digestParts(state, { hasMachines: true, pieceBytes: usualBytes });
}

/**
 * Computes the digest for the automatic consistency check. Unlike `digestState`, it also reads
 * custom state machines incrementally. Returns `undefined` if taking or restoring a snapshot
 * interrupted it.
 *
 * It leaves out the responses cached in sessions, and the results in the idempotency records of
 * commands. One node may have those from a snapshot while another replays their commands, and a
 * replay can give another error message after an upgrade of Node.js, or accept a result that an
 * earlier release rejected (`format8Rules`).
 */
export function* backgroundDigest(state: State, pieceBytes: number): Work<string | undefined> {
  const machines = [...state.machines].sort(([a], [b]) => (a < b ? -1 : 1));
  const parts: Work<string | number | undefined>[] = [
    digestParts(state, { hasMachines: false, pieceBytes }),
    ...machines.map(([, machine]) => machine.checksum()),
  ];
  try {
    // Each part captures the state at its first step, so start all of them together.
    let steps = parts.map((part) => part.next());
    while (steps.some(({ done }) => !done)) {
      yield;
      steps = parts.map((part, at) => (steps[at]?.done ? steps[at] : part.next()));
    }
    const results = steps.map(({ value }) => value);
    return results.includes(undefined) ? undefined : results.join('-');
  } finally {
    for (const part of parts) part.return(undefined);
  }
}

interface Scope {
  /**
   * Whether to include the custom state machines, and the responses and records with their results.
   */
  readonly hasMachines: boolean;
  /** The bytes of keys and values to read in one step. */
  readonly pieceBytes: number;
}

function* digestParts(state: State, scope: Scope): Work<string | undefined> {
  const { time } = state;
  const { records } = state.contents;
  const digest = new Digest();
  digest.text(JSON.stringify(state.settings));
  for (const ms of [time.nowMs, time.sessionMs, time.wallClockMs]) digest.number(Math.floor(ms));
  const sessions = digestSessions(state.sessions, digest, scope);
  const machines = scope.hasMachines ? state.machines : undefined;
  const contents = digestContents(state.contents, machines, scope.pieceBytes);
  try {
    for (; !records.isCleared; yield) {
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
 * Captures the sessions now, and returns the work of adding them to the digest. Their order is part
 * of the state, because it determines which session is evicted first.
 */
function digestSessions(sessions: SessionTable, digest: Digest, { hasMachines }: Scope): Work {
  const { snapshot, evicted } = sessions;
  const shards = evicted.snapshot;
  digest.number(sessions.lastClientId);
  return (function* () {
    let bytes = 0;
    for (const { clientId, owner, usedAtMs, floor, highest, answers: responses } of snapshot) {
      for (const number of [clientId, Math.floor(usedAtMs), floor, highest]) digest.number(number);
      if (owner) digest.text(owner);
      for (const [firstSerial, response] of responses) {
        digest.number(firstSerial);
        if (hasMachines) digest.all(response);
        bytes += response.length;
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
