/**
 * `balsa bench reelection` measures how many terms and how much time it takes to elect a new leader
 * when several nodes fail together.
 *
 * The benchmark repeats an experiment from a student project in a distributed systems course, and
 * shows that project's results for comparison. By default, one, two or three of eight nodes fail,
 * always including the leader. Needing more than one term means that the vote was split.
 */

import { count, counted, ms, percent } from '../src/base/format/figures.ts';
import type { PlotMark } from '../src/base/format/plot/plot.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer, oneOf, optionError } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { Prng } from '../src/base/prng.ts';
import { systemClock } from '../src/base/time/clock.ts';
import type { Cluster } from '../src/cluster/cluster.ts';
import { leaderOf, statusOf } from '../src/lab/load/kill-leader.ts';
import { pause } from '../src/lab/measure/stopwatch.ts';
import type { NodeId } from '../src/raft/index.ts';
import { minorityOf } from '../src/raft/quorum.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import { Network, networkSettings } from './harness/network.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

/**
 * How the nodes fail. `cut` isolates them from the other nodes, like the `fail_node` command of the
 * course's simulator, chistributed. `crash` kills their threads.
 */
type Fault = 'cut' | 'crash';

/**
 * The number of terms that the course project reported for its own implementation, indexed by the
 * number of failed nodes.
 */
const courseTerms: readonly (PlotMark | undefined)[] = [
  undefined,
  { min: 3, median: 3.5, max: 4, text: '3 to 4' },
  { min: 6, median: 6.5, max: 7, text: '6 to 7' },
  { min: 13, median: 13, max: 13, text: 'about 13' },
];

export const reelection: Benchmark = benchmark({
  name: 'reelection',
  summary: 'count the terms needed to elect a new leader',
  question: 'How many terms does it take to elect a new leader?',
  method:
    'This benchmark makes several nodes fail, always including the leader, and counts the ' +
    'terms until another node is elected. More than one term means that the vote was split. ' +
    'The next trial starts when all nodes are back and have the same log. The remaining nodes ' +
    'detect a `cut` (network partition) by their election timeout, but are notified of a ' +
    '`crash` immediately. For comparison, `course` is the number of terms that a student ' +
    'project in a distributed systems course reported for its own Raft implementation.',
  options: {
    nodes: { ...settings.faultTolerantNodes, default: 8 },
    failed: {
      help: 'number of nodes that fail together',
      ...settings.listOf(integer({ min: 1, max: 4 })),
      default: [1, 2, 3],
    },
    trials: setting(
      'number of trials per --failed value',
      integer({ min: 1, max: 100_000, default: 100 }),
    ),
    fault: {
      help: 'whether the failing nodes are cut off from the others or crash',
      ...oneOf<Fault>(['cut', 'crash']),
      default: 'cut' as const,
    },
    ...networkSettings,
  },
  examples: { 'cut off': '', crashed: '--fault crash' },
  tiny: '--nodes 4 --failed 1 --trials 1',
  run: async ({ failed, trials, fault, ...flags }, context) => {
    const size = flags.nodes;
    const network = new Network(flags);
    const most = minorityOf(size);
    if (failed.some((count) => count > most)) {
      throw optionError(
        '--failed',
        `--failed is ${failed.join()}, but a cluster of ${size} nodes cannot elect a leader if ` +
          `more than ${counted(most, 'node')} ${most === 1 ? 'fails' : 'fail'}. Lower --failed ` +
          'or raise --nodes.',
      );
    }
    using subject = new Subject({}, context);
    await using cluster = await subject.open(network.clusterOptions);
    network.emulateOn(cluster);
    const prng = new Prng(context.seed).fork('who fails beside the leader');
    const cases = [];
    for (const count of failed) {
      const elected = [];
      for (let trial = 0; trial < trials; trial += 1) {
        const done = (cases.length + trial / trials) / failed.length;
        context.reportProgress(done, `${count} of ${size} fail, trial ${trial + 1}`);
        elected.push(await runTrial(cluster, { count, fault, prng, signal: subject.signal }));
      }
      const terms = elected.map((one) => one.terms);
      const times = elected.map((one) => one.ms);
      const spreads = { termSpread: spreadOf(terms), msSpread: spreadOf(times) };
      cases.push({ failed: count, terms, ms: times, ...spreads });
    }
    await waitUntilHealthy(cluster, subject.signal);
    return { cases, electionTimeoutMs: cluster.options.electionTimeout };
  },
  rows: ({ cases }) => cases,
  columns: [
    { head: 'failed nodes', of: ({ failed }) => failed },
    { head: 'trials', of: ({ terms }) => terms.length },
    { head: '1 term', show: percent, of: ({ terms }) => shareOf(terms, (term) => term === 1) },
    { head: '2 terms', show: percent, of: ({ terms }) => shareOf(terms, (term) => term === 2) },
    { head: '3+ terms', show: percent, of: ({ terms }) => shareOf(terms, (term) => term > 2) },
    { head: 'max terms', of: ({ termSpread }) => termSpread.max },
    { head: 'time', show: ms, hasRange: true, of: ({ msSpread }) => msSpread.median },
    { head: 'p99', show: ms, of: ({ msSpread }) => msSpread.p99 },
    { head: 'max', show: ms, of: ({ msSpread }) => msSpread.max },
    { head: 'course', of: ({ failed }) => courseTerms[failed]?.text },
  ],
  drawings: [
    {
      ...{
        name: 'reelection',
        title: 'Terms until a new leader is elected',
        scale: 'linear',
        show: count,
      },
      label: ({ failed }, example) => `${counted(failed, 'node')} failed, ${example}`,
      marks: ({ failed, termSpread }) => ({
        'this cluster': termSpread,
        'course project': courseTerms[failed],
      }),
    },
  ],
});

function shareOf(terms: readonly number[], matches: (term: number) => boolean): number {
  return terms.filter(matches).length / terms.length;
}

interface Trial {
  readonly count: number;
  readonly fault: Fault;
  readonly prng: Prng;
  readonly signal: AbortSignal;
}

/**
 * Runs one trial: fails `count` nodes including the leader, waits for a new leader, and restores
 * the failed nodes. Returns how many terms and how many ms the election took.
 */
async function runTrial(cluster: Cluster, { count, fault, prng, signal }: Trial) {
  // Wait a random time, because failing always right after a heartbeat would bias the result.
  const waitMs = prng.int(0, cluster.options.heartbeatMs);
  const { nodeId: leader, term } = await steadyLeader(cluster, { waitMs, signal });
  const others = prng.shuffle(cluster.nodes.filter((id) => id !== leader));
  const failed = [leader, ...others.slice(0, count - 1)];
  const elected = cluster.once('leader-elected', {
    signal,
    when: (event) => event.term > term && !failed.includes(event.nodeId),
  });
  const beganMs = systemClock.nowMs();
  const recover = await injectFault(cluster, failed, fault);
  const { term: newTerm, at } = await elected;
  await recover();
  return { terms: newTerm - term, ms: at - beganMs };
}

/**
 * Waits until the cluster is healthy and has kept the same leader for `waitMs`, and returns that
 * leader.
 */
async function steadyLeader(
  cluster: Cluster,
  { waitMs, signal }: { waitMs: number; signal: AbortSignal },
): Promise<{ readonly nodeId: NodeId; readonly term: number }> {
  for (;;) {
    const nodeId = await waitUntilHealthy(cluster, signal);
    const term = statusOf(cluster, nodeId).currentTerm;
    await pause(waitMs, signal);
    // On a busy machine the node may have lost its leadership in the meantime, and then its failure
    // would not cause an election.
    const now = await leaderOf(cluster, signal);
    if (now.nodeId === nodeId && now.term === term) return now;
  }
}

/**
 * Resolves to the leader once all nodes are running, follow it, and have applied the same entries.
 */
async function waitUntilHealthy(cluster: Cluster, signal: AbortSignal): Promise<NodeId> {
  for (;;) {
    await cluster.waitForConverged({ signal, timeoutMs: 30_000 });
    const leader = await cluster.waitForLeader({ signal });
    if (cluster.status().nodes.every(({ leaderId }) => leaderId === leader)) return leader;
    await pause(cluster.options.heartbeatMs, signal);
  }
}

/** Makes the given nodes fail, and returns a function that restores them. */
async function injectFault(
  cluster: Cluster,
  failed: readonly NodeId[],
  fault: Fault,
): Promise<() => Promise<unknown>> {
  if (fault === 'crash') {
    await cluster.crash(failed, { restart: false });
    return () => cluster.restart(failed);
  }
  const cut = cluster.isolate(failed, { mode: 'hold' });
  return () => Promise.resolve(cut.release({ deliver: false }));
}
