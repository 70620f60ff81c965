/**
 * The default runtime for `.chi` scripts: a real balsa cluster in this process, with one worker
 * thread per node, running in real time. A `.chi` script is a test script that starts nodes, sends
 * requests and injects faults, and its _runtime_ supplies the cluster and the clock.
 */

import { systemClock } from '../../base/time/clock.ts';
import { createCluster } from '../../cluster/create-cluster.ts';
import { resolveOptions } from '../../cluster/options.ts';
import { logEvent } from './event-log.ts';
import type { Printer } from './printer.ts';
import type { OpenCluster, Runtime } from './runtime.ts';

/** Scripts wait 2 to 5 s for a response, so a slower one would never be printed. */
const requestTimeoutMs = 2_500;

/**
 * Long compared with the 50 ms heartbeat. On a machine that is busy with other scripts, a thread
 * may not be scheduled for hundreds of milliseconds, and that should not trigger an election.
 */
const electionTimeout = { minMs: 500, maxMs: 1_000 };

/** Longer than a script waits for a node to start. */
const startTimeoutMs = 60_000;

export class ThreadRuntime implements Runtime {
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
