/** Refuses points that cannot be measured, before the first one runs. */
import { ms } from '../../src/format/figures.js';
import { invalidOption } from '../../src/options/options.js';
import { assertFits } from '../harness/settings.js';
import { resendIntervalOf } from './cluster-options.js';
import { faultPlanOf } from './fault-steps.js';
import { electionTimeoutOf, nodeIdsOf, type Point } from './point.js';
import { checkRaftFlags } from './raft-checks.js';
import { advisedTimeoutMs, slowCallMs, slowTripMs, timeoutAdvice } from './theory.js';
import { checkVirtualPoint } from './virtual/checks.js';

/** Throws `RAFT_INVALID_OPTION`. */
export function checkPoints(points: readonly Point[]): void {
  for (const point of points) checkPoint(point);
  const isTripSlow = (point: Point): boolean => slowTripMs(point) >= electionTimeoutOf(point);
  const slow = points.filter((one) => isTripSlow(one) || slowCallMs(one) >= resendIntervalOf(one));
  const [worst] = slow.sort((one, other) => advisedTimeoutMs(other) - advisedTimeoutMs(one));
  if (worst === undefined) return;
  const time = isTripSlow(worst)
    ? `${ms(slowTripMs(worst))} to a majority and back`
    : `${ms(slowCallMs(worst))} to answer a client`;
  throw invalidOption(
    worst.syncMs ? 'the network with --sync-ms' : 'the network',
    `needs up to ${time}, which is too slow for the election timeout of ${ms(electionTimeoutOf(worst))}`,
    `a longer one: ${timeoutAdvice(worst)}`,
  );
}

function checkPoint(point: Point): void {
  const { outstanding, clients, nodes, threads = 0, leader = 'n1', machine, workload } = point;
  const ids = nodeIdsOf(point);
  assertFits(point);
  checkRaftFlags(point);
  if (outstanding < clients) {
    throw invalidOption(
      '--outstanding',
      `is '${outstanding}'`,
      'at least one call for each client',
    );
  }
  if (threads > nodes)
    throw invalidOption('--threads', `is '${threads}'`, `at most ${nodes}, one for each node`);
  if (!ids.includes(leader))
    throw invalidOption('--leader', `is '${leader}'`, `one of ${ids.join(', ')}`);
  if (machine !== undefined && workload === undefined) {
    throw invalidOption('--machine', 'would get no command', '--workload beside it');
  }
  if (point.virtualTime) checkVirtualPoint(point);
  const hasCrash = faultPlanOf(point).some(({ fault }) => fault.kind === 'crash');
  if (point.announceCrashes && !hasCrash) {
    throw invalidOption('--announce-crashes', 'has no effect', 'a crash in --fault');
  }
}
