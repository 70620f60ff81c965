/**
 * The part of `balsa bench processes` that measures the CPU use of an idle shared store, compared
 * with an unshared one. The figure for the shared store is the sum of its _host_, the process that
 * runs the nodes, and its _joiners_, the processes that are connected to the host.
 *
 * Opening and measuring are separate steps, so that the other parts can run in the meantime.
 */
import { join } from 'node:path';
import { systemClock } from '../../src/base/time/clock.ts';
import type { ParticipantGroup, ParticipantProcess } from '../harness/participant-process.ts';
import { type Run, startWithStore, sumOf } from './run.ts';

export const idleJoiners = 2;

/**
 * Starts the processes whose idle CPU use is measured: a host with its joiners, and one process
 * with an unshared store.
 */
export async function openIdle(
  group: ParticipantGroup,
  run: Run,
): Promise<Record<'shared' | 'plain', ParticipantProcess[]>> {
  const plain = [
    await startWithStore(group, {
      dataDir: join(run.dataDir, 'idle-plain'),
      shared: false,
      size: run.nodes,
    }),
  ];
  const shared: ParticipantProcess[] = [];
  while (shared.length <= idleJoiners) {
    shared.push(
      await startWithStore(group, {
        dataDir: join(run.dataDir, 'idle-shared'),
        shared: true,
        size: run.nodes,
      }),
    );
  }
  return { shared, plain };
}

/**
 * Starts measuring the combined CPU time of these processes. The returned function reports it in µs
 * per elapsed second.
 */
export async function cpuMeter(all: readonly ParticipantProcess[]): Promise<() => Promise<number>> {
  const cpuMs = async (): Promise<number> =>
    sumOf(await Promise.all(all.map((one) => one.call('cpuMs'))));
  const beforeMs = await cpuMs();
  const beganMs = systemClock.nowMs();
  return async () => (1e6 * ((await cpuMs()) - beforeMs)) / (systemClock.nowMs() - beganMs);
}
