/**
 * Validates all configurations ("points") of a `balsa bench` sweep before the first one runs, so
 * that a bad combination of flags does not fail midway. This file has the general checks, and calls
 * those for Raft parameters, the network, faults and virtual time.
 */
import { invalidOption } from '../../src/base/options/options.js';
import { assertFits } from '../harness/settings.js';
import { faultPlanOf } from './fault-steps.js';
import { checkNetworks } from './network-checks.js';
import { nodeIdsOf, type Point } from './point.js';
import { checkRaftFlags } from './raft-checks.js';
import { checkVirtualPoint } from './virtual/checks.js';

/** Throws `RAFT_INVALID_OPTION` if any of the points cannot be measured. */
export function checkPoints(points: readonly Point[]): void {
  for (const point of points) checkPoint(point);
  checkNetworks(points);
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
