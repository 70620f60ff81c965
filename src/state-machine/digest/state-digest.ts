/** The digest of the whole state: its settings, its time, its sessions and its contents. */
import { pieceBytes as usualBytes } from '../../protocol/snapshot-format.js';
import type { SessionTable } from '../sessions/session-table.js';
import type { State } from '../state.js';
import type { Work } from '../work.js';
import { digestContents } from './contents-digest.js';
import { Digest } from './digest.js';

/** Bytes that are read in one turn. */
const turnBytes = 2 ** 17;

/** See `StateMachine.digesting`. */
export function digestState(state: State): Work<string | undefined> {
  return digestParts(state, { hasMachines: true, pieceBytes: usualBytes });
}

/**
 * A digest that reads custom machines in pieces, too. It leaves out the answers that sessions keep:
 * the message of a machine's error may differ between two versions of Node.js. `undefined` if a
 * snapshot came in between.
 */
export function* backgroundDigest(state: State, pieceBytes: number): Work<string | undefined> {
  const machines = [...state.machines].sort(([a], [b]) => (a < b ? -1 : 1));
  const parts: Work<string | number | undefined>[] = [
    digestParts(state, { hasMachines: false, pieceBytes }),
    ...machines.map(([, machine]) => machine.checksum()),
  ];
  try {
    // Each part shows the moment of its first step.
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
  /** Whether a digest has the states of custom machines, and the answers with their results. */
  readonly hasMachines: boolean;
  /** Bytes of keys and values that are read in one step. */
  readonly pieceBytes: number;
}

function* digestParts(state: State, scope: Scope): Work<string | undefined> {
  const { time } = state;
  const { records } = state.contents;
  const digest = new Digest();
  digest.text(JSON.stringify(state.settings));
  for (const ms of [time.nowMs, time.sessionMs, time.calendarMs]) digest.number(Math.floor(ms));
  const sessions = digestSessions(state.sessions, digest, scope);
  const machines = scope.hasMachines ? state.machines : new Map();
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
 * Returns the work of adding the sessions of this moment. The order counts: they are evicted in it.
 */
function digestSessions(sessions: SessionTable, digest: Digest, { hasMachines }: Scope): Work {
  const { snapshot, evicted } = sessions;
  const shards = evicted.snapshot;
  digest.number(sessions.lastClientId);
  return (function* () {
    let bytes = 0;
    for (const { clientId, owner, usedAtMs, floor, highest, answers } of snapshot) {
      for (const number of [clientId, Math.floor(usedAtMs), floor, highest]) digest.number(number);
      if (owner) digest.text(owner);
      for (const [firstSerial, answer] of answers) {
        digest.number(firstSerial);
        if (hasMachines) digest.all(answer);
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
