/**
 * Records a running cluster as a stream of timestamped events, which the dashboard and `balsa top`
 * display. The recorder polls about ten times per second and emits events only for what changed.
 * Its sources are:
 *
 *     members, status, traffic   shared memory, without involving the nodes
 *     logs                       requested from each node whose log has changed
 *     elections                  cluster events, and reports from the nodes (election-watch.ts)
 *     messages                   those on links with a fault, or all of them in slow motion
 *     calls                      the diagnostics channel `balsa:call` (calls.ts)
 *
 * All polling and subscriptions stop when the recorder is disposed, so a cluster that nobody
 * records pays nothing.
 */
import { setMaxListeners } from 'node:events';
import { isRaftError } from '../../base/errors.ts';
import { systemClock, type Timer } from '../../base/time/clock.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { SeenMessage } from '../../status/network-status.ts';
import type { NodeStatus } from '../../status/status.ts';
import { membersEvent } from '../recording/members.ts';
import type {
  ElectionEvent,
  LogEvent,
  MembersEvent,
  NodeEvent,
  PaceEvent,
  RecordedEvent,
} from '../recording/recording.ts';
import { type ActiveFault, absenceOf, faultsOf } from './active-faults.ts';
import { CallWatch } from './calls.ts';
import { ElectionWatch } from './election-watch.ts';
import type { ObservedCluster, ObservedStatus } from './live-cluster.ts';
import { summarizeMessage } from './message-summary.ts';

export interface RecordingOptions {
  /** Receives each batch of new events, sorted by `at`, the ms since the recording began. */
  readonly onEvents: (events: readonly RecordedEvent[]) => void;
}

export interface ActiveRecording extends Disposable {
  /** Samples the status and emits all buffered events now, instead of at the next poll. */
  flush(): void;
}

/** The polling interval. */
const pollEveryMs = 100;
/** Traffic and load are averaged over this many polls. A shorter period makes the charts noisy. */
const pollsPerMeasure = 5;
/** The maximum number of messages recorded per poll. More would be unreadable. */
const messagesMax = 200;
/** The timeout for a log request. A request that times out is retried on a later poll. */
const logTimeoutMs = 1_000;

/**
 * Records a cluster until the returned handle is disposed or the cluster closes. The first events
 * describe its complete state. Throws `RAFT_STOPPED` if the cluster is closed.
 *
 * @example
 * using recording = recordCluster(cluster, { onEvents: (events) => projector.add(events) });
 */
export function recordCluster(
  cluster: ObservedCluster,
  options: RecordingOptions,
): ActiveRecording {
  return new Recorder(cluster, options);
}

class Recorder implements ActiveRecording {
  readonly #cluster: ObservedCluster;
  readonly #onEvents: RecordingOptions['onEvents'];
  readonly #startedMs = systemClock.nowMs();
  readonly #listeners = new DisposableStack();
  readonly #calls: CallWatch;
  readonly #elections: ElectionWatch;
  readonly #ending = new AbortController();
  /**
   * The last state emitted for each subject (a node, a log, the members), to suppress duplicates.
   */
  readonly #lastEmitted = new Map<string, string>();
  #faults: ReadonlyMap<string, ActiveFault> = new Map();
  /** For each node, the log position for which its log tail was last requested. */
  readonly #requestedLogEnds = new Map<string, string>();
  /** Election steps that were reported but that the node status does not reflect yet. */
  readonly #steps: ElectionEvent[] = [];
  #nodes: readonly string[] = [];
  #pending: RecordedEvent[] = [];
  #lastEmittedAt = 0;
  #polls = 0;
  /** The number of messages seen since the last poll. */
  #messages = 0;
  #measured: Measure;
  #timer: Timer | undefined;

  constructor(cluster: ObservedCluster, { onEvents }: RecordingOptions) {
    this.#cluster = cluster;
    this.#onEvents = onEvents;
    // Each log request adds an abort listener, and there may be more than ten nodes.
    setMaxListeners(0, this.#ending.signal);
    this.#measured = measure(cluster);
    this.#listeners.use(cluster.onMessage((message) => this.#handleMessage(message)));
    this.#listeners.use(cluster.onAny((event) => this.#handleEvent(event)));
    this.#calls = this.#listeners.use(new CallWatch());
    this.#elections = new ElectionWatch(cluster, {
      nowMs: () => this.#now,
      add: (event) => this.#pending.push(event),
      signal: this.#ending.signal,
    });
    this.#poll();
  }

  [Symbol.dispose](): void {
    this.#ending.abort();
    this.#timer?.[Symbol.dispose]();
    this.#listeners.dispose();
  }

  flush(): void {
    if (this.#ending.signal.aborted) return;
    this.#sampleStatus();
    this.#emitPending();
  }

  readonly #poll = (): void => {
    this.#sampleStatus();
    const { nodes } = this.#cluster.status();
    for (const node of nodes) this.#requestLog(node);
    this.#elections.poll(nodes);
    this.#polls += 1;
    this.#messages = 0;
    if (this.#polls % pollsPerMeasure === 0) this.#measure();
    this.#pending.push(...this.#calls.take(this.#startedMs));
    this.#emitPending();
    if (this.#ending.signal.aborted) return;
    this.#timer = systemClock.setTimer(pollEveryMs, this.#poll, { keepsAlive: false });
  };

  /** Emits the buffered events in time order. Times never go backwards between batches. */
  #emitPending(): void {
    if (this.#pending.length === 0) return;
    const events = this.#pending.map((event) => {
      return { ...event, at: Math.max(inMicros(event.at), this.#lastEmittedAt) };
    });
    this.#pending = [];
    events.sort((a, b) => a.at - b.at);
    this.#lastEmittedAt = events.at(-1)?.at ?? this.#lastEmittedAt;
    this.#onEvents(events);
  }

  /**
   * Handles a cluster event by sampling the status immediately, because a fault or a term can begin
   * and end between two polls.
   */
  #handleEvent(event: ClusterEvent): void {
    if (event.kind === 'closed') {
      this[Symbol.dispose]();
      return;
    }
    const step = electionSteps.get(event.kind);
    if (step !== undefined && 'term' in event) {
      this.#steps.push({ kind: 'election', id: event.nodeId, term: event.term, step });
    }
    this.#sampleStatus();
  }

  /**
   * Emits each pending election step once the status reflects it, with the time of that status.
   * Jumping to the step in the dashboard then shows its effect too.
   */
  #emitSteps(at: number, { nodes }: ObservedStatus): void {
    for (const step of this.#steps.splice(0)) {
      if (nodes.some((node) => isBefore(node, step))) this.#steps.push(step);
      else this.#pending.push({ at, ...step });
    }
  }

  /**
   * Samples the members, node status and faults, and buffers an event for each change. One sample
   * can contain both a fault and the election that it caused, so election steps come last.
   */
  #sampleStatus(): void {
    const at = this.#now;
    const status = this.#cluster.status();
    this.#sampleMembers(at, status);
    const { hopMs } = this.#cluster;
    this.#emitIfChanged('pace', at, { kind: 'pace', hopMs });
    for (const node of status.nodes) this.#emitIfChanged(`node ${node.id}`, at, eventOf(node));
    const { absence } = this.#cluster;
    const faults = absence ? absenceOf(absence) : faultsOf(this.#cluster.faults, status);
    for (const [fault, event] of this.#faults) {
      if (!faults.has(fault))
        this.#pending.push({ kind: 'fault', at, fault, ...event, isOver: true });
    }
    for (const [fault, event] of faults) {
      // A fault on all links is emitted again when its links change, as nodes are added or removed.
      if (String(this.#faults.get(fault)?.links) === String(event.links)) continue;
      this.#pending.push({ kind: 'fault', at, fault, ...event, isOver: false });
    }
    this.#faults = faults;
    this.#emitSteps(at, status);
  }

  /**
   * Records membership changes, and forgets the state of nodes that are gone, because a later node
   * may reuse the name of a removed learner.
   */
  #sampleMembers(at: number, { nodes, configuration }: ObservedStatus): void {
    const ids = nodes.map(({ id }) => id);
    for (const id of this.#nodes.filter((before) => !ids.includes(before))) {
      this.#lastEmitted.delete(`node ${id}`);
      this.#lastEmitted.delete(`log ${id}`);
      this.#requestedLogEnds.delete(id);
    }
    this.#nodes = ids;
    this.#emitIfChanged('members', at, membersEvent(ids, configuration));
  }

  #handleMessage(message: SeenMessage): void {
    this.#messages += 1;
    if (this.#messages > messagesMax) return;
    const { source: from, destination: to, at, arrivesAt } = message;
    const until = arrivesAt === undefined ? null : inMicros(arrivesAt - this.#startedMs);
    const summary = summarizeMessage(message);
    this.#pending.push({ kind: 'message', at: at - this.#startedMs, from, to, ...summary, until });
  }

  #emitIfChanged(name: string, at: number, updates: Update): void {
    const text = JSON.stringify(updates);
    if (this.#lastEmitted.get(name) === text) return;
    this.#lastEmitted.set(name, text);
    this.#pending.push({ at, ...updates });
  }

  /** Requests the log tail of a running node if it may have changed since the last request. */
  #requestLog({ id, state, ...gauges }: NodeStatus): void {
    const { incarnation, firstLogIndex, lastLogIndex, lastLogTerm } = gauges;
    const end = `${incarnation} ${firstLogIndex} ${lastLogIndex} ${lastLogTerm}`;
    // Forget the position, because the next process that runs the cluster restarts incarnation
    // numbers.
    if (state === 'down') this.#requestedLogEnds.delete(id);
    if (state !== 'running' || this.#requestedLogEnds.get(id) === end) return;
    this.#requestedLogEnds.set(id, end);
    const limit = { timeoutMs: logTimeoutMs, signal: this.#ending.signal };
    this.#cluster.log(id, limit).then(
      (tail) => {
        if (!this.#nodes.includes(id)) return;
        this.#emitIfChanged(`log ${id}`, this.#now, { kind: 'log', id, ...tail });
      },
      (error: unknown) => {
        this.#requestedLogEnds.delete(id);
        if (!isRaftError(error) && !this.#ending.signal.aborted) throw error;
      },
    );
  }

  #measure(): void {
    const before = this.#measured;
    const now = measure(this.#cluster);
    this.#measured = now;
    const seconds = (now.atMs - before.atMs) / 1_000;
    if (seconds <= 0) return;
    const at = this.#now;
    const links = now.traffic.flatMap(({ source: from, destination: to, messages }) => {
      const link = before.traffic.find((one) => one.source === from && one.destination === to);
      // A newly seen link counts as idle, because its total accumulated over an unknown period.
      const sent = messages - (link?.messages ?? messages);
      return sent > 0 ? { from, to, perSecond: Math.round(sent / seconds) } : [];
    });
    this.#emitUnlessIdle('traffic', links.length > 0, { kind: 'traffic', at, links });
    const writesPerSecond = Math.round(writesOf(before, now) / seconds);
    const callsPerSecond =
      writesPerSecond + Math.round(growth('readsServed', before, now) / seconds);
    const [own, leaderLatency] = [this.#calls.takeLatency(), this.#cluster.latency];
    const latency =
      leaderLatency === undefined ? own : { ...leaderLatency, isOfLeader: true as const };
    const load: RecordedEvent = { kind: 'load', at, callsPerSecond, writesPerSecond, ...latency };
    this.#emitUnlessIdle('load', callsPerSecond > 0 || latency.p50Ms !== null, load);
  }

  /** Buffers an event, except that only the first of consecutive idle events is kept. */
  #emitUnlessIdle(name: string, isBusy: boolean, event: RecordedEvent): void {
    const before = this.#lastEmitted.get(name);
    this.#lastEmitted.set(name, isBusy ? 'busy' : 'idle');
    if (isBusy || before !== 'idle') this.#pending.push(event);
  }

  get #now(): number {
    return systemClock.nowMs() - this.#startedMs;
  }
}

/** Rounds a time in ms to whole microseconds. */
function inMicros(ms: number): number {
  return Math.round(ms * 1_000) / 1_000;
}

/** The events that are emitted only when they differ from the previous one for their subject. */
type Update = MembersEvent | NodeEvent | LogEvent | PaceEvent;

const electionSteps = new Map<ClusterEvent['kind'], 'campaigned' | 'won' | 'stepped down'>([
  ['campaign-started', 'campaigned'],
  ['leader-elected', 'won'],
  ['leader-stepped-down', 'stepped down'],
]);

/**
 * Whether a node's status still predates an election step. This happens because a node reports the
 * step before it updates its gauges in shared memory.
 */
function isBefore(node: NodeStatus, { id, term, step }: ElectionEvent): boolean {
  if (node.id !== id || node.state !== 'running') return false;
  if (node.currentTerm !== term) return node.currentTerm < term;
  return step !== 'campaigned' && node.role === (step === 'won' ? 'candidate' : 'leader');
}

function eventOf(node: NodeStatus): NodeEvent {
  const { id, state, currentTerm: term, votedFor = null } = node;
  // The gauges of a crashed node still show its last role and leader, so override them.
  const { role, leaderId = null } = state === 'down' ? { role: 'follower' as const } : node;
  const { commitIndex, lastApplied, firstLogIndex, lastLogIndex, failure } = node;
  const progress = { commitIndex, lastApplied, firstLogIndex, lastLogIndex };
  const why = failure?.message ?? null;
  return { kind: 'node', id, state, role, term, votedFor, leaderId, ...progress, failure: why };
}

interface Measure {
  readonly atMs: number;
  readonly traffic: ReturnType<ObservedCluster['traffic']>;
  readonly nodes: readonly NodeStatus[];
}

function measure(cluster: ObservedCluster): Measure {
  return { atMs: systemClock.nowMs(), traffic: cluster.traffic(), nodes: cluster.status().nodes };
}

/**
 * Counts the client writes between two measurements. It uses `writesServed` because exactly one
 * node responds to each write, whereas every node applies it, and again when replaying its log.
 */
function writesOf(before: Measure, now: Measure): number {
  return growth('writesServed', before, now);
}

/** Returns the total increase of a counter over the nodes that appear in both measurements. */
function growth(counter: 'writesServed' | 'readsServed', before: Measure, now: Measure): number {
  return before.nodes.reduce((sum, { id, [counter]: first }) => {
    const last = now.nodes.find((node) => node.id === id)?.[counter] ?? first;
    // A restarted node counts from 0 again.
    return sum + (last < first ? last : last - first);
  }, 0);
}
