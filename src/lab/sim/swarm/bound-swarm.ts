/**
 * Generates the simulator scenarios in which a random subset of the database's internal limits is
 * tiny, so that a few calls are enough to reach them. This file lists the tiny values of every
 * limit, and keeps the chosen ones consistent with each other.
 */
import type { Prng } from '../../../base/prng.ts';
import { type SimBounds, simBounds } from '../bounds.ts';
import { isJump } from '../checks/lost-calls.ts';
import type { Scenario } from '../scenario.ts';
import { drawLimits, type SmallValues } from './draw-limits.ts';

/** The tiny values that a seed may choose for each limit. */
export const smallBounds: SmallValues<SimBounds> = {
  // The responses that client sessions cache.
  sessionBytes: [1, 100, 2_000],
  allBytes: [64, 200, 1_000],
  namedBytes: [64, 200, 1_000],
  keptBytes: [0, 300],
  reserveEndBytes: [200, 1_000],
  leastBytes: [1, 200],
  uncountedBytes: [0, 64],
  silenceMs: [1_000, 2_500],
  // The state machine.
  rowResponsesMax: [1, 3],
  evictedAtOnce: [1, 2],
  pageLooksMax: [1, 3, 20],
  pageBytesMax: [1, 200, 2_000],
  dueKeysMax: [0, 2],
  leaseRowsWanted: [1, 3],
  publishedPerStep: [1, 2],
  forgottenMin: [1, 4],
  unforgottenMax: [0, 8],
  blockKeysMax: [2, 4, 8],
  prefetchedMax: [1, 3],
  staleEndsMax: [0, 2],
  // The node.
  applyStepsMax: [1, 3],
  entryBytesWanted: [1, 300],
  windowIds: [32],
  orderedClientsMax: [1, 2],
  readBytesWanted: [64, 500],
  turnReadBytesMax: [1, 500],
  responsePartBytesMax: [16, 100, 1_000],
  controlResponseBytesMax: [0, 40],
  watchLooksMax: [1, 10],
  watchRemovalsMax: [1, 2],
  reportBytesWanted: [1, 500],
  reportWindowBytes: [200, 4_000],
  confirmBytes: [0, 300],
  milestoneBytes: [1, 500],
  lockUpdatesMax: [1, 2],
  endedOwnersMax: [1, 2],
  silentBatchesMax: [1, 2],
  silentLeasesMax: [1, 2],
  knownOwnersMax: [1, 3],
  pieceBytes: [1, 300],
  pieceLooksMax: [1, 5],
  snapshotPartBytesMin: [100, 1_000],
  restoreBytes: [7, 300],
  digestPieceBytes: [64, 500],
  turnBytesMax: [500, 20_000],
  busyTurnBytes: [100, 2_000],
  // The log on disk.
  firstStagingBytes: [64, 1_000],
  stagingBytes: [64, 2_000],
  cacheBytesMax: [64, 500],
  readWindowBytes: [1, 300],
  // The methods of the store.
  pageEntriesMax: [1, 2, 5],
  parallelReadsMax: [1, 2],
  contendedKeysMax: [1, 4],
  // The client.
  batchMax: [1, 2, 5],
  storedBytesMax: [1, 5_000],
  unconfirmedBytesMax: [1, 200],
  movedBytesMax: [1],
  underWayMax: [1, 3],
  earlierAttemptsMax: [1, 2],
  registrationsMax: [1, 2],
  namedRoutesMax: [1, 2],
  pooledBytes: [4_096],
  freeBuffersMax: [0, 1],
  unmovedBuffersMax: [0, 1],
  partKeysMax: [1, 3],
  shortListMax: [0, 2],
  listTriesMax: [1],
  versionsMax: [1, 3],
  waitingReadsMax: [0, 2],
  askedTicketsMax: [1, 2],
  heldRevisionsMax: [0, 1],
  watchRequestBytesMax: [32, 128],
  arrivalBytesMax: [100, 5_000],
  unsentBytesMax: [1, 300],
  // The gateway.
  relayedMax: [1, 4],
  relayedReadsMax: [1, 2],
  openCallsMax: [1],
  unsentBytesWanted: [0, 200],
  bufferedBytesMax: [500, 4_000],
  memoryBytesWanted: [40, 200],
  memoryKeysMax: [0, 1],
  ownerEndsMax: [1, 2],
  sharedRevisionsMax: [0, 1],
};

/**
 * Returns the limits that this seed makes tiny. Only forks of `prng` are used, so its own sequence
 * is not affected.
 */
export function drawBounds(prng: Prng): Partial<SimBounds> {
  return changedOf(drawLimits(prng, simBounds, smallBounds));
}

/**
 * Returns `bounds` with one limit restored to its default, unless the others require it to be tiny.
 */
export function withoutBound(
  bounds: Partial<SimBounds>,
  name: keyof SimBounds,
): Partial<SimBounds> {
  return changedOf({ ...simBounds, ...bounds, [name]: simBounds[name] });
}

function changedOf(wanted: SimBounds): Partial<SimBounds> {
  const bounds = makeConsistent(wanted);
  const names = Object.keys(bounds) as (keyof SimBounds)[];
  const changed = names.filter((name) => bounds[name] !== simBounds[name]);
  return Object.fromEntries(changed.map((name) => [name, bounds[name]]));
}

/**
 * Makes a tiny `allBytes`, the limit on all cached responses, take effect. When the cache is over
 * that limit, a node postpones the rest of a client's batch of writes, but only if the client's
 * session has used up its share. A session with only a few bytes of responses is normally not
 * counted at all. The share (`sessionBytes`) and the exemption (`uncountedBytes`) are therefore
 * lowered too.
 */
function withCrowding(bounds: Partial<SimBounds>): Partial<SimBounds> {
  if (bounds.allBytes === undefined) return bounds;
  return changedOf({ ...simBounds, uncountedBytes: 0, sessionBytes: 100, ...bounds });
}

/**
 * Adjusts the limits to preserve the relationships between their defaults that the code relies on.
 */
function makeConsistent(bounds: SimBounds): SimBounds {
  const { allBytes, namedBytes, sessionBytes, leastBytes } = bounds;
  // With these values, the cache of responses has no space for the response to a failed condition.
  // The call then waits until other clients have acknowledged their responses or are considered
  // silent, so make both happen sooner.
  const waitsForCapacity =
    allBytes < simBounds.allBytes && Math.min(sessionBytes, leastBytes) < simBounds.leastBytes;
  return {
    ...bounds,
    keptBytes: Math.min(bounds.keptBytes, (3 * Math.min(allBytes, namedBytes)) / 4),
    ...(waitsForCapacity && {
      unconfirmedBytesMax: 1,
      silenceMs: Math.min(bounds.silenceMs, 2_500),
    }),
    confirmBytes: Math.min(bounds.confirmBytes, bounds.reportWindowBytes / 4),
  };
}

/**
 * Adds tiny limits to a scenario.
 *
 * Ordinary scenarios may lose sessions because the session table is small, and calls because their
 * timeouts are short. Most scenarios returned here get a large table and long timeouts instead, so
 * that `checks/lost-calls.ts` can attribute any lost outcome to the limits.
 */
export function withSmallBounds(prng: Prng, scenario: Scenario): Scenario {
  const { applyStepsMax, ...bounds } = withCrowding(drawBounds(prng));
  const options = { ...scenario.options, bounds, ...(applyStepsMax && { applyStepsMax }) };
  if (prng.chance(0.2)) return { ...scenario, options };
  const restarts = (options.restarts ?? []).map(({ sessionsMax: _, store: __, ...rest }) => rest);
  const hasChanges = scenario.faults.some(({ fault }) => fault.kind === 'change');
  const requestTimeoutMs = Math.max(options.requestTimeoutMs, 3_000);
  return {
    ...scenario,
    options: { ...options, restarts, sessionsMax: 1_000, requestTimeoutMs },
    faults: prng.chance(0.25) && !hasChanges ? [] : scenario.faults.filter((one) => !isJump(one)),
    livenessMs: Math.max(scenario.livenessMs, 20_000 + 4 * requestTimeoutMs),
  };
}
