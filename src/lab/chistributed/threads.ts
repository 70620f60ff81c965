/** Scripts on threads: a cluster in this process, by the clock of the machine. */

import { systemClock } from '../../base/time/clock.js';
import { createCluster } from '../../cluster/create-cluster.js';
import { resolveOptions } from '../../cluster/options.js';
import { logEvent } from './event-log.js';
import type { Printer } from './printer.js';
import type { OpenCluster, Runtime } from './runtime.js';

/** Scripts wait 2 to 5 s for an answer, so one that takes longer would never be printed. */
const requestTimeoutMs = 2_500;

/**
 * The heartbeat is 50 ms. On a machine that is busy with other scripts a thread may not run for
 * hundreds of ms, and its node should not campaign because of that.
 */
const electionTimeout = { minMs: 500, maxMs: 1_000 };

/** Longer than a script waits for a node to start. */
const startTimeoutMs = 60_000;

export class Threads implements Runtime {
  readonly clock: typeof systemClock = systemClock;
  elections = 0;

  prepare(nodes: readonly string[], printer: Printer): OpenCluster {
    const fixed = { nodes, autostart: false, requestTimeoutMs, electionTimeout, startTimeoutMs };
    resolveOptions(fixed);
    return async (seed) => {
      const cluster = await createCluster({ ...fixed, ...(seed === undefined ? {} : { seed }) });
      cluster.onAny((event) => {
        if (event.kind === 'leader-elected') this.elections += 1;
        logEvent(event, printer);
      });
      return cluster;
    };
  }
}
