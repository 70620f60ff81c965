/**
 * How many terms it takes to have a leader again: the experiment of a course on distributed
 * systems, with eight nodes of which one, two or three fail, the leader always among them.
 */

import { count, counted, ms, percent } from '../src/base/format/figures.js';
import type { PlotMark } from '../src/base/format/plot/plot.js';
import { spreadOf } from '../src/base/format/spread.js';
import { invalidOption, oneOf, whole } from '../src/base/options/options.js';
import { setting } from '../src/base/options/setting.js';
import { Prng } from '../src/base/prng.js';
import { systemClock } from '../src/base/time/clock.js';
import type { Cluster } from '../src/cluster/cluster.js';
import { leaderOf, statusOf } from '../src/lab/load/end-leader.js';
import { pause } from '../src/lab/measure/stopwatch.js';
import type { NodeId } from '../src/raft/index.js';
import { minorityOf } from '../src/raft/quorum.js';
import { type Benchmark, benchmark } from './harness/benchmark.js';
import * as settings from './harness/settings.js';
import { Subject } from './harness/subject.js';

/** `cut`: cut off from the other nodes, as `fail_node` does. `crash`: their threads are ended. */
type Fault = 'cut' | 'crash';

/** What the report of the course gives for its own nodes: terms by the number that failed. */
const courseTerms: readonly (PlotMark | undefined)[] = [
  undefined,
  { min: 3, median: 3.5, max: 4, text: '3 to 4' },
  { min: 6, median: 6.5, max: 7, text: '6 to 7' },
  { min: 13, median: 13, max: 13, text: 'about 13' },
];

export const reelection: Benchmark = benchmark({
  name: 'reelection',
  question: 'How many terms does it take to have a leader again?',
  method:
    'Lets some nodes fail, always with the leader among them, and counts the terms until ' +
    'another node leads. A term without a leader means that the votes were split. The next ' +
    'trial begins when all nodes are back and have the same log. `course` is the number of ' +
    'terms that a course project found with its own nodes. The others find a cut by their ' +
    'election timeout, and are told of a crash at once.',
  options: {
    nodes: { ...settings.survivors, default: 8 },
    failed: {
      help: 'how many fail at once',
      ...settings.listOf(whole({ min: 1, max: 4 })),
      default: [1, 2, 3],
    },
    trials: setting('how often each', whole({ min: 1, max: 100_000, default: 100 })),
    fault: {
      help: 'cut off from the others, or the thread ended',
      ...oneOf<Fault>(['cut', 'crash']),
      default: 'cut' as const,
    },
  },
  examples: { 'cut off': '', 'threads ended': '--fault crash' },
  tiny: '--nodes 4 --failed 1 --trials 1',
  run: async ({ nodes: size, failed, trials, fault }, context) => {
    const most = minorityOf(size);
    if (failed.some((count) => count > most)) {
      throw invalidOption('--failed', `is '${failed.join()}'`, `at most ${most} of ${size} nodes`);
    }
    using subject = new Subject({}, context);
    await using cluster = await subject.open({ size });
    const prng = new Prng(context.seed).fork('who fails beside the leader');
    const cases = [];
    for (const count of failed) {
      const elected = [];
      for (let trial = 0; trial < trials; trial += 1) {
        const done = (cases.length + trial / trials) / failed.length;
        context.tell(done, `${count} of ${size} fail, trial ${trial + 1}`);
        elected.push(await fail(cluster, { count, fault, prng, signal: subject.signal }));
      }
      const terms = elected.map((one) => one.terms);
      const times = elected.map((one) => one.ms);
      const spreads = { termSpread: spreadOf(terms), msSpread: spreadOf(times) };
      cases.push({ failed: count, terms, ms: times, ...spreads });
    }
    await settled(cluster, subject.signal);
    return { cases, electionTimeoutMs: cluster.options.electionTimeout };
  },
  rows: ({ cases }) => cases,
  columns: [
    { head: 'failed', of: ({ failed }) => failed },
    { head: 'trials', of: ({ terms }) => terms.length },
    { head: '1 term', show: percent, of: ({ terms }) => shareOf(terms, (term) => term === 1) },
    { head: '2 terms', show: percent, of: ({ terms }) => shareOf(terms, (term) => term === 2) },
    { head: 'more', show: percent, of: ({ terms }) => shareOf(terms, (term) => term > 2) },
    { head: 'most', of: ({ termSpread }) => termSpread.max },
    { head: 'time', show: ms, hasRange: true, of: ({ msSpread }) => msSpread.median },
    { head: 'p99', show: ms, of: ({ msSpread }) => msSpread.p99 },
    { head: 'max', show: ms, of: ({ msSpread }) => msSpread.max },
    { head: 'course', of: ({ failed }) => courseTerms[failed]?.text },
  ],
  drawings: [
    {
      ...{
        name: 'reelection',
        title: 'Terms until a node leads again',
        scale: 'linear',
        show: count,
      },
      label: ({ failed }, example) => `${counted(failed, 'node')} failed, ${example}`,
      marks: ({ failed, termSpread }) => ({
        'this cluster': termSpread,
        'nodes of the course': courseTerms[failed],
      }),
    },
  ],
});

function shareOf(terms: readonly number[], isMeant: (term: number) => boolean): number {
  return terms.filter(isMeant).length / terms.length;
}

interface Trial {
  readonly count: number;
  readonly fault: Fault;
  readonly prng: Prng;
  readonly signal: AbortSignal;
}

/**
 * One failure, from a whole cluster back to a whole cluster. Gives the terms from that of the
 * leader that failed to that of the next one, and the time between them.
 */
async function fail(cluster: Cluster, { count, fault, prng, signal }: Trial) {
  // Failures that always come right after a heartbeat would measure something else.
  const waitMs = prng.int(0, cluster.options.heartbeatMs);
  const { nodeId: leader, term } = await steadyLeader(cluster, { waitMs, signal });
  const others = prng.shuffle(cluster.nodes.filter((id) => id !== leader));
  const failed = [leader, ...others.slice(0, count - 1)];
  const elected = cluster.once('leader-elected', {
    signal,
    when: (event) => event.term > term && !failed.includes(event.nodeId),
  });
  const beganMs = systemClock.nowMs();
  const recover = await begin(cluster, failed, fault);
  const { term: newTerm, at } = await elected;
  await recover();
  return { terms: newTerm - term, ms: at - beganMs };
}

/** The leader of a whole cluster that has led it for so long. */
async function steadyLeader(
  cluster: Cluster,
  { waitMs, signal }: { waitMs: number; signal: AbortSignal },
): Promise<{ readonly nodeId: NodeId; readonly term: number }> {
  for (;;) {
    const nodeId = await settled(cluster, signal);
    const term = statusOf(cluster, nodeId).currentTerm;
    await pause(waitMs, signal);
    // On a busy machine it may have lost its leadership, and nobody would miss it.
    const now = await leaderOf(cluster, signal);
    if (now.nodeId === nodeId && now.term === term) return now;
  }
}

/** Resolves to the leader once all nodes run, follow it and have applied the same log. */
async function settled(cluster: Cluster, signal: AbortSignal): Promise<NodeId> {
  for (;;) {
    await cluster.waitForConverged({ signal, timeoutMs: 30_000 });
    const leader = await cluster.waitForLeader({ signal });
    if (cluster.status().nodes.every(({ leaderId }) => leaderId === leader)) return leader;
    await pause(cluster.options.heartbeatMs, signal);
  }
}

/** Lets nodes fail; gives what brings them back. */
async function begin(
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
