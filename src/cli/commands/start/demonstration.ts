/**
 * The demo that `balsa start` runs on a real in-memory cluster. Every number it prints is measured
 * live.
 *
 * The demo is a "story" in numbered chapters. The cluster elects a leader and serves writes and
 * reads. Under steady load its leader is killed, and then the current leader is partitioned from
 * the other nodes. After the partition heals, the demo verifies the writes and runs a short
 * benchmark.
 *
 * Verification looks for two kinds of violation. A "lost" write was acknowledged but is missing. An
 * "undead" or "ghost" write was reported as rejected but took effect.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type FailedOutcome, isRaftError, RaftError } from '../../../base/errors.ts';
import { count, counted, micros, ms, seconds } from '../../../base/format/figures.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import { createCluster } from '../../../cluster/create-cluster.ts';
import { clientOnThisThread } from '../../../lab/load/clients.ts';
import {
  type FailoverTimes,
  killLeader,
  leaderOf,
  statusOf,
} from '../../../lab/load/kill-leader.ts';
import { SteadyLoad } from '../../../lab/load/steady-load.ts';
import { verifyRun } from '../../../lab/load/verdict.ts';
import { Windows } from '../../../lab/load/windows.ts';
import { verifyLoad, type WriteRecord } from '../../../lab/load/write-record.ts';
import { stopwatch } from '../../../lab/measure/stopwatch.ts';
import type { NodeId } from '../../../raft/index.ts';
import { showLivePage, untilInterrupted } from '../../pages/live-page.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { Narrator } from './narrator.ts';

export interface DemonstrationOptions {
  /** The number of nodes, 3 to 9. */
  readonly size: number;
  /** The cluster's seed. Default: a random one. */
  readonly seed?: number | undefined;
  /** The duration of the final benchmark. */
  readonly benchSeconds: number;
  /**
   * Whether to show the cluster in a browser until the command is interrupted. The page records the
   * cluster's activity, which slows it down, so the benchmark is skipped.
   */
  readonly open: boolean;
  /** Whether to print JSON lines instead of text. */
  readonly json: boolean;
  readonly terminal: Terminal;
}

/** The rate of the background load during the faults, high enough to expose any loss of writes. */
const writesPerSecond = 5_000;
/** How long the load runs before and after a fault. */
const loadMs = 500;
/** The timeout of the write that is sent to the isolated leader and cannot succeed. */
const isolatedTimeoutMs = 1_000;
/**
 * The size of the load's key space. It exceeds the number of writes in the demo, so each write has
 * its own key and none can hide the loss of another.
 */
const storyKeys = 100_000;
const ghostKey = 'ghost';

/**
 * Runs the demo, and resolves to true if no acknowledged write was lost and no rejected write took
 * effect. If the signal aborts, it closes the cluster and rejects with the signal's reason.
 */
export async function demonstrate(options: DemonstrationOptions): Promise<boolean> {
  const { size, seed, open, json, terminal } = options;
  const { signal } = terminal;
  const narrator = new Narrator(terminal.stdout, { json });
  // With `--json`, standard output must contain only events, so other text goes to standard error.
  const forPeople = json ? { ...terminal, stdout: terminal.stderr } : terminal;
  const { bold, dim, green, red } = narrator.colours;
  const elapsed = stopwatch();
  await using cluster = await createCluster({ size, ...(seed === undefined ? {} : { seed }) });
  signal.throwIfAborted();
  const startedMs = systemClock.nowMs();
  const started = { nodes: cluster.nodes, seed: cluster.options.seed, tookMs: elapsed().ms };
  narrator.event('cluster-started', started);
  const how = dim(`(started in ${ms(started.tookMs)}, seed ${started.seed})`);
  narrator.line(`${bold(`${size} nodes`)} in one process, each in its own thread ${how}`);

  await using _page = open ? await showLivePage(cluster, { port: 0, open }, forPeople) : undefined;
  const story = new Story(cluster, narrator, signal);
  await story.elect(startedMs);
  await story.serve();
  const steady = { rate: writesPerSecond, keys: storyKeys, keyPrefix: 'story:' };
  using load = new SteadyLoad({ ...steady, store: cluster, signal });
  await story.loseLeader(load);
  await story.isolateLeader(load);
  const { writeRecord } = await load.end();
  await story.converge();
  const checked = await story.check(writeRecord);
  const measured = open ? nothing : await story.measure(options.benchSeconds);
  const lost = checked.lost + measured.lost;
  const { undead } = checked;
  const hasPassed = lost === 0 && undead === 0;
  const checkResult = hasPassed
    ? green('No writes were lost')
    : red(
        `FAILED (${counted(lost, 'acknowledged write')} lost, ` +
          `${counted(undead, 'rejected write')} applied)`,
      );
  const acknowledged = checked.acknowledged + measured.acknowledged;
  const { elections } = await cluster.metrics();
  const tookMs = elapsed().ms;
  narrator.event('summary', { acknowledged, lost, undead, elections, tookMs });
  const sums = `${count(acknowledged)} acknowledged writes, ${counted(elections, 'election')}`;
  narrator.line(`\n${checkResult}: ${sums}, ${seconds(tookMs / 1_000)}.`);
  if (open) await untilInterrupted(forPeople);
  return hasPassed;
}

const nothing = { acknowledged: 0, lost: 0 };

/**
 * The chapters of the demo, one per public method. Call each at most once, in the order declared.
 */
class Story {
  readonly #cluster: Cluster;
  readonly #signal: AbortSignal;
  readonly #narrator: Narrator;
  /** The example keys and values that `serve` wrote. `check` expects to find them at the end. */
  readonly #written: Map<string, string> = new Map();
  /** The reported outcome of the write to the isolated leader. */
  #ghostOutcome: FailedOutcome | undefined;
  #chapter = 0;

  constructor(cluster: Cluster, narrator: Narrator, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#signal = signal;
    this.#narrator = narrator;
  }

  async elect(startedMs: number): Promise<void> {
    this.#beginChapter('The nodes elect a leader');
    const leaderId = await this.#cluster.waitForLeader({ signal: this.#signal });
    this.#reportLeader(leaderId, startedMs, 'startup');
  }

  async serve(): Promise<void> {
    this.#beginChapter('Any node accepts writes and reads');
    const { nodes } = this.#cluster;
    for (const [at, word] of ['pear', 'plum'].entries()) {
      await this.#set(nodeAt(nodes, at), `fruit-${at + 1}`, word);
      await this.#get(nodeAt(nodes, at + 1), `fruit-${at + 1}`);
      await this.#get(nodeAt(nodes, at + 2), `fruit-${at + 1}`);
    }
  }

  async loseLeader(load: SteadyLoad): Promise<void> {
    this.#beginChapter('The leader crashes under load');
    this.#narrator.event('load-started', { writesPerSecond });
    this.#narrator.row('load', `${count(writesPerSecond)} writes per second from now on`);
    await pause(loadMs, undefined, { signal: this.#signal });
    const ended = await killLeader(this.#cluster, load, {
      signal: this.#signal,
      onDown: (nodeId) => {
        this.#narrator.event('leader-killed', { nodeId, acknowledged: load.acknowledged });
        this.#narrator.row('killed', `the thread of ${nodeId}, the leader`, soFar(load));
        this.#narrator.row(
          'notified',
          'the other nodes of the crash',
          'they skip the election timeout',
        );
      },
      onRestarted: (nodeId, afterMs) => {
        this.#narrator.event('node-restarted', { nodeId, afterMs });
        this.#narrator.row('restarted', `${nodeId} is running again`, since('the crash', afterMs));
      },
    });
    this.#reportElected(ended.successor, 'the crash');
    this.#reportResumed(ended.resumedAfterMs, 'the crash');
    await pause(loadMs, undefined, { signal: this.#signal });
  }

  async isolateLeader(load: SteadyLoad): Promise<void> {
    this.#beginChapter('A network partition isolates the leader');
    const signal = this.#signal;
    const { nodeId, term: afterTerm } = await leaderOf(this.#cluster, signal);
    const cutMs = systemClock.nowMs();
    {
      using _cut = this.#cluster.isolate([nodeId]);
      this.#narrator.event('leader-isolated', { nodeId, acknowledged: load.acknowledged });
      this.#narrator.row('isolated', `${nodeId} from all other nodes`, soFar(load));
      const succeeded = Promise.all([
        load.nextAcknowledged(),
        this.#cluster.waitForLeader({ signal, afterTerm }).then((leaderId) => {
          this.#reportLeader(leaderId, cutMs, 'the partition');
        }),
      ]).then(([atMs]) => this.#reportResumed(atMs - cutMs, 'the partition'));
      await Promise.all([this.#setWithoutQuorum(nodeId), succeeded]);
    }
    this.#narrator.event('healed');
    this.#narrator.row('healed', 'all nodes can reach each other again');
    await pause(loadMs, undefined, { signal });
  }

  async converge(): Promise<void> {
    this.#beginChapter('All nodes converge on the same state');
    const elapsed = stopwatch();
    const { lastApplied, digest } = await this.#cluster.waitForConverged({ signal: this.#signal });
    const { nodes } = this.#cluster;
    this.#narrator.event('converged', { nodes, lastApplied, digest, tookMs: elapsed().ms });
    // The first few digits are enough for a human reader.
    const same = `have the same state (digest ${digest.slice(0, 8)})`;
    this.#narrator.row('converged', `${nodes.join(', ')} ${same}`, ms(elapsed().ms));
  }

  /** Reads back every write, and counts the acknowledged, lost and undead ones. */
  async check(writeRecord: WriteRecord) {
    this.#beginChapter('Every acknowledged write is read back');
    const exampleValues = await this.#cluster.getMany(this.#written.keys());
    const expected = [...this.#written.values()];
    const isGhostThere = (await this.#cluster.get(ghostKey)) !== undefined;
    const load = await verifyLoad(this.#cluster, [writeRecord], this.#signal);
    const acknowledged = load.acknowledged + expected.length;
    const lost = load.lost + expected.filter((value, at) => exampleValues[at] !== value).length;
    const isRejected = this.#ghostOutcome === 'rejected';
    const rejected = load.rejected + Number(isRejected);
    const undead = load.ghosts + Number(isGhostThere && isRejected);
    const unknown = load.unknown + Number(!isRejected);
    const unknownDone = load.unknownDone + Number(isGhostThere && !isRejected);
    this.#narrator.event('checked', { acknowledged, lost, rejected, undead, unknown, unknownDone });
    const { red, yellow } = this.#narrator.colours;
    const verdict = lost === 0 ? 'all present' : red(`${count(lost)} LOST`);
    this.#narrator.row('read', `${count(acknowledged)} acknowledged writes`, verdict);
    const rejections =
      `${counted(rejected, 'rejected write')}, ` + `of which ${count(undead)} took effect`;
    if (rejected > 0) this.#narrator.row('', undead === 0 ? rejections : red(rejections));
    const open =
      `${counted(unknown, 'write')} with an unknown outcome, ` +
      `of which ${count(unknownDone)} took effect`;
    if (unknown > 0) this.#narrator.row('', yellow(open));
    return { acknowledged, lost, undead };
  }

  async measure(seconds: number): Promise<{ acknowledged: number; lost: number }> {
    this.#beginChapter('A short benchmark');
    const outstanding = 1_024;
    const valueBytes = 100;
    const environment = { seed: this.#cluster.options.seed, signal: this.#signal };
    const load = clientOnThisThread(this.#cluster, { outstanding, valueBytes }, environment);
    const windows = new Windows(load);
    await windows.warmUp(seconds / 3);
    await windows.measure(seconds);
    const verified = await verifyRun(this.#cluster, windows.writeRecords, this.#signal);
    const { opsPerSecond, latencyMicros } = windows.summary();
    const late = { p50Micros: latencyMicros.p50, p99Micros: latencyMicros.p99 };
    this.#narrator.event('benchmark', { opsPerSecond, seconds, outstanding, valueBytes, ...late });
    const sets = `${this.#narrator.colours.bold(count(opsPerSecond))} committed writes per second`;
    this.#narrator.row(
      'measured',
      sets,
      `${count(outstanding)} in flight, ${valueBytes}-byte values`,
    );
    this.#narrator.row(
      '',
      `latency p50 ${micros(latencyMicros.p50)}, p99 ${micros(latencyMicros.p99)}`,
    );
    return verified;
  }

  #beginChapter(title: string): void {
    this.#signal.throwIfAborted();
    this.#chapter += 1;
    this.#narrator.event('chapter', { number: this.#chapter, title });
    this.#narrator.line(`\n${this.#narrator.colours.bold(`${this.#chapter}  ${title}`)}`);
  }

  #reportLeader(nodeId: NodeId, sinceMs: number, cause: string): void {
    const term = statusOf(this.#cluster, nodeId).currentTerm;
    this.#reportElected({ nodeId, term, afterMs: systemClock.nowMs() - sinceMs }, cause);
  }

  #reportElected({ nodeId, term, afterMs }: FailoverTimes['successor'], cause: string): void {
    this.#narrator.event('leader-elected', { nodeId, term, afterMs });
    this.#narrator.row(
      'elected',
      `${nodeId} is the leader for term ${term}`,
      since(cause, afterMs),
    );
  }

  #reportResumed(afterMs: number, cause: string): void {
    this.#narrator.event('writes-resumed', { afterMs });
    this.#narrator.row('resumed', 'writes succeed again', since(cause, afterMs));
  }

  async #set(nodeId: NodeId, key: string, value: string): Promise<void> {
    const elapsed = stopwatch();
    await this.#cluster.set(key, value, { node: nodeId, signal: this.#signal });
    this.#written.set(key, value);
    this.#narrator.event('written', { nodeId, key, value, tookMs: elapsed().ms });
    this.#narrator.row('set', `on ${nodeId}  ${key} = ${JSON.stringify(value)}`, ms(elapsed().ms));
  }

  async #get(nodeId: NodeId, key: string): Promise<void> {
    const elapsed = stopwatch();
    const value = await this.#cluster.get(key, { node: nodeId, signal: this.#signal });
    this.#narrator.event('read', { nodeId, key, value, tookMs: elapsed().ms });
    const found = JSON.stringify(value) ?? '(not found)';
    this.#narrator.row('get', `on ${nodeId}  ${key} = ${found}`, ms(elapsed().ms));
  }

  /** Writes to a node that cannot reach a quorum, and throws unless that write fails. */
  async #setWithoutQuorum(nodeId: NodeId): Promise<void> {
    const elapsed = stopwatch();
    const options = { node: nodeId, timeoutMs: isolatedTimeoutMs, signal: this.#signal };
    const error = await this.#cluster.set(ghostKey, 'boo', options).then(
      () => undefined,
      (refused: unknown) => refused,
    );
    this.#signal.throwIfAborted();
    if (error === undefined) {
      throw new RaftError(
        'RAFT_BROKEN_INVARIANT',
        `${nodeId} acknowledged a write while it was isolated and had no quorum. ` +
          'This is a bug in balsa. Please report it.',
      );
    }
    if (!isRaftError(error)) throw error;
    const { code, details } = error;
    const outcome = details.outcome ?? 'unknown';
    this.#ghostOutcome = outcome;
    this.#narrator.event('write-refused', { nodeId, code, outcome, tookMs: elapsed().ms });
    this.#narrator.row(
      'set',
      `on ${nodeId}  failed with ${code} (outcome: ${outcome})`,
      `after ${ms(elapsed().ms)} without a quorum`,
    );
  }
}

function since(cause: string, afterMs: number): string {
  return `${ms(afterMs)} after ${cause}`;
}

function soFar({ acknowledged }: SteadyLoad): string {
  return `${count(acknowledged)} writes acknowledged so far`;
}

function nodeAt(nodes: readonly NodeId[], place: number): NodeId {
  return nodes[place % nodes.length] as NodeId;
}
