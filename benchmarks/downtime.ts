/**
 * `balsa bench downtime` measures how long writes stall after each kind of fault, such as a leader
 * crash, a disk failure or a network partition.
 *
 * An on-disk cluster receives writes at a fixed rate. Each trial injects one fault, records the
 * longest gap between acknowledged writes, and then repairs the fault and waits for all nodes to
 * catch up. At the end, the writes are read back to check that none was lost.
 */

import { ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { createCluster } from '../src/cluster/create-cluster.ts';
import { killLeader, leaderOf } from '../src/lab/load/kill-leader.ts';
import { SteadyLoad, steadyKeys } from '../src/lab/load/steady-load.ts';
import { verifyRun } from '../src/lab/load/verdict.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import type { NodeId } from '../src/raft/index.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { Network, networkSettings } from './harness/network.ts';
import * as settings from './harness/settings.ts';
import { type Trial, waitForAllApplied } from './jobs/failovers.ts';

/** Injects a fault, and resolves to a function that undoes it. */
type InjectFault = (trial: Trial, leader: NodeId) => Promise<() => unknown>;

const faults: Readonly<Record<string, InjectFault>> = {
  'a follower crashes': async ({ cluster }) => {
    const crashed = await cluster.crash('random follower', { restart: false });
    return () => cluster.restart(crashed);
  },
  'the leader hands over': async ({ cluster }, leader) => {
    const successor = cluster.nodes.find((id) => id !== leader) ?? leader;
    await cluster.transferLeadership(successor);
    return () => {};
  },
  'the leader crashes': async ({ cluster, load, signal }) => {
    await killLeader(cluster, load, { signal });
    return () => {};
  },
  'the disk of the leader fails': async ({ cluster }, leader) => {
    const down = cluster.once('node-down', { when: ({ nodeId }) => nodeId === leader });
    await Promise.all([cluster.disk(leader, { errorChance: 1 }), down]);
    return () => cluster.restart(leader);
  },
  'the leader stands still': async ({ cluster }, leader) => {
    await cluster.pause(leader);
    return () => cluster.resume(leader);
  },
  'the leader is cut off': async ({ cluster }, leader) => {
    const cut = cluster.isolate(leader);
    return () => cut.release();
  },
  'the leader crashes unannounced': async ({ cluster, load, signal }) => {
    await killLeader(cluster, load, { signal, announce: false });
    return () => {};
  },
};

export const downtime: Benchmark = benchmark({
  name: 'downtime',
  summary: 'measure the downtime after each kind of fault',
  question: 'How long are writes unavailable after a fault?',
  method:
    'This benchmark runs a steady write load on a cluster on disk, and injects one fault at a ' +
    'time. `downtime` is the longest gap between acknowledged writes, measured until a write ' +
    'sent during the fault is acknowledged, and is the median over the trials. The fault is ' +
    'then repaired, so every trial starts with a healthy cluster. The other nodes are ' +
    'notified immediately of a crash or a disk failure, except in the unannounced crash. A ' +
    'leader that `stands still` has its thread paused.',
  options: {
    nodes: settings.faultTolerantNodes,
    trials: setting('number of trials per fault', integer({ min: 1, max: 1_000, default: 20 })),
    rate: { ...settings.rate, default: 5_000 },
    ...networkSettings,
    dataDir: settings.dataDir,
  },
  examples: { '3 nodes on disk': '' },
  tiny: '--trials 1',
  readsBack: true,
  run: async ({ trials, dataDir, ...flags }, { seed, signal, reportProgress }: Context) => {
    const { rate } = flags;
    const network = new Network(flags);
    using directory = new ScratchDirectory(dataDir);
    await using cluster = await createCluster({
      ...network.clusterOptions,
      seed,
      dataDir: directory.path,
    });
    await cluster.waitForLeader({ signal });
    network.emulateOn(cluster);
    using load = new SteadyLoad({ store: cluster, rate, keys: steadyKeys, signal });
    await load.nextAcknowledged();
    const cases = [];
    for (const [fault, inject] of Object.entries(faults)) {
      const silenceMs: number[] = [];
      while (silenceMs.length < trials) {
        const before = cases.length + silenceMs.length / trials;
        reportProgress(before / Object.keys(faults).length, fault);
        silenceMs.push(await measureDowntime(inject, { cluster, load, signal }));
      }
      cases.push({ fault, silenceMs, spread: spreadOf(silenceMs) });
    }
    const { writeRecord, errors } = await load.end();
    return { cases, errors, verified: await verifyRun(cluster, [writeRecord], signal) };
  },
  rows: ({ cases }) => cases,
  columns: [
    { head: 'fault', of: ({ fault }) => fault },
    { head: 'trials', of: ({ spread }) => spread.count },
    { head: 'downtime', show: ms, of: ({ spread }) => spread.median },
    { head: 'min', show: ms, of: ({ spread }) => spread.min },
    { head: 'max', show: ms, of: ({ spread }) => spread.max },
  ],
  drawings: [
    {
      ...{ name: 'downtime', title: 'Write downtime after a fault', scale: 'log', show: ms },
      label: ({ fault }) => fault,
      marks: ({ spread }) => ({ downtime: spread }),
    },
  ],
});

/**
 * Runs one trial, which starts and ends with a healthy cluster. Returns the longest gap between
 * acknowledged writes, in ms.
 */
async function measureDowntime(inject: InjectFault, trial: Trial): Promise<number> {
  const { cluster, load, signal } = trial;
  const { nodeId: leader } = await leaderOf(cluster, signal);
  // Reading the longest gap resets it.
  load.takeLongestGapMs();
  const end = await inject(trial, leader);
  await load.nextAcknowledged();
  const silenceMs = load.takeLongestGapMs();
  await end();
  await waitForAllApplied(trial);
  return silenceMs;
}
