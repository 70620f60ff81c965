/**
 * Records a live cluster: it looks about ten times a second, and tells what has changed.
 *
 *     members, status, traffic   shared memory: the nodes do not notice
 *     logs                       asked of the nodes whose log has changed
 *     elections                  events of the cluster, and reports of the nodes (election-watch.ts)
 *     messages                   those on links with a fault, and in slow motion all
 *     calls                      the diagnostics channel `balsa:call` (calls.ts)
 *
 * Nothing of this exists while nobody records.
 */
import { setMaxListeners } from 'node:events';
import { isRaftError } from '../../base/errors.js';
import { systemClock, type Timer } from '../../base/time/clock.js';
import type { ClusterEvent } from '../../status/event.js';
import type { SeenMessage } from '../../status/network-status.js';
import type { NodeStatus } from '../../status/status.js';
import { membersEvent } from '../recording/members.js';
import type {
  ElectionEvent,
  LogEvent,
  MembersEvent,
  NodeEvent,
  PaceEvent,
  RecordedEvent,
} from '../recording/recording.js';
import { CallWatch } from './calls.js';
import { ElectionWatch } from './election-watch.js';
import { absenceOf, type FaultInForce, faultsOf } from './faults-in-force.js';
import { isSettledLeader, type SeenCluster, type SeenStatus } from './live-cluster.js';
import { wordsOf } from './message-words.js';

export interface RecordingOptions {
  /** Hears what is new, in the order of `at`, which counts the ms since the recording began. */
  readonly onEvents: (events: readonly RecordedEvent[]) => void;
}

/** How often the cluster is looked at. */
const lookEveryMs = 100;
/** Traffic and load are measured over so many looks. A shorter time gives restless curves. */
const looksPerMeasure = 5;
/** So many messages are shown between two looks. More would be a blur. */
const messagesMax = 200;
/** A node that does not answer in this time is asked again later. */
const patienceMs = 1_000;

/**
 * Records a cluster until disposed, or until the cluster closes. The first events show all of it.
 * Throws `RAFT_STOPPED` for a closed cluster.
 *
 * @example
 * using recording = recordCluster(cluster, { onEvents: (events) => projector.add(events) });
 */
export function recordCluster(cluster: SeenCluster, options: RecordingOptions): Disposable {
  return new Recorder(cluster, options);
}

class Recorder implements Disposable {
  readonly #cluster: SeenCluster;
  readonly #onEvents: RecordingOptions['onEvents'];
  readonly #startedMs = systemClock.nowMs();
  readonly #listeners: readonly Disposable[];
  readonly #calls: CallWatch;
  readonly #elections: ElectionWatch;
  readonly #ending = new AbortController();
  /** What was last told of each node, log and link, as JSON. */
  readonly #told = new Map<string, string>();
  #faults: ReadonlyMap<string, FaultInForce> = new Map();
  /** The ends of the logs for which a node is being asked. */
  readonly #asked = new Map<string, string>();
  /** Steps of elections that the status does not show yet. */
  readonly #steps: ElectionEvent[] = [];
  #nodes: readonly string[] = [];
  #fresh: RecordedEvent[] = [];
  #toldAt = 0;
  #looks = 0;
  /** Seen since the last look. */
  #messages = 0;
  #measured: Measure;
  #timer: Timer | undefined;

  constructor(cluster: SeenCluster, { onEvents }: RecordingOptions) {
    this.#cluster = cluster;
    this.#onEvents = onEvents;
    // Each question for a log listens, and there may be more than ten nodes.
    setMaxListeners(0, this.#ending.signal);
    this.#measured = measure(cluster);
    this.#listeners = [
      cluster.onMessage((message) => this.#follow(message)),
      cluster.onAny((event) => this.#hear(event)),
    ];
    this.#calls = new CallWatch();
    this.#elections = new ElectionWatch(cluster, {
      nowMs: () => this.#now,
      add: (event) => this.#fresh.push(event),
      signal: this.#ending.signal,
    });
    this.#look();
  }

  [Symbol.dispose](): void {
    this.#ending.abort();
    this.#timer?.[Symbol.dispose]();
    for (const listener of this.#listeners) listener[Symbol.dispose]();
    this.#calls[Symbol.dispose]();
  }

  readonly #look = (): void => {
    this.#see();
    const { nodes } = this.#cluster.status();
    for (const node of nodes) this.#askForLog(node);
    this.#elections.look(nodes);
    this.#looks += 1;
    this.#messages = 0;
    if (this.#looks % looksPerMeasure === 0) this.#measure();
    this.#fresh.push(...this.#calls.take(this.#startedMs));
    this.#tell();
    if (this.#ending.signal.aborted) return;
    this.#timer = systemClock.setTimer(lookEveryMs, this.#look, { keepsAlive: false });
  };

  /** Hands out what was seen since the last time. */
  #tell(): void {
    if (this.#fresh.length === 0) return;
    const events = this.#fresh.map((event) => {
      return { ...event, at: Math.max(inMicros(event.at), this.#toldAt) };
    });
    this.#fresh = [];
    events.sort((a, b) => a.at - b.at);
    this.#toldAt = events.at(-1)?.at ?? this.#toldAt;
    this.#onEvents(events);
  }

  /** A fault may begin and end between two looks, and so may a term. */
  #hear(event: ClusterEvent): void {
    if (event.kind === 'closed') {
      this[Symbol.dispose]();
      return;
    }
    const step = electionSteps.get(event.kind);
    if (step !== undefined && 'term' in event) {
      this.#steps.push({ kind: 'election', id: event.nodeId, term: event.term, step });
    }
    this.#see();
  }

  /** A step gets the time of the first status that shows it, so a jump to the step shows it, too. */
  #seeSteps(at: number, { nodes }: SeenStatus): void {
    for (const step of this.#steps.splice(0)) {
      if (nodes.some((node) => isBefore(node, step))) this.#steps.push(step);
      else this.#fresh.push({ at, ...step });
    }
  }

  #see(): void {
    const at = this.#now;
    const status = this.#cluster.status();
    this.#seeMembers(at, status);
    const { hopMs } = this.#cluster;
    this.#tellIfNew('pace', at, { kind: 'pace', hopMs });
    for (const node of status.nodes) this.#tellIfNew(`node ${node.id}`, at, eventOf(node));
    this.#seeSteps(at, status);
    const { absence } = this.#cluster;
    const faults = absence ? absenceOf(absence) : faultsOf(this.#cluster.faults, status);
    for (const [fault, event] of this.#faults) {
      if (!faults.has(fault))
        this.#fresh.push({ kind: 'fault', at, fault, ...event, isOver: true });
    }
    for (const [fault, event] of faults) {
      // A fault of all links has other links when nodes come and go.
      if (String(this.#faults.get(fault)?.links) === String(event.links)) continue;
      this.#fresh.push({ kind: 'fault', at, fault, ...event, isOver: false });
    }
    this.#faults = faults;
  }

  /** Forgets nodes that are gone. A later node may have the name of a learner. */
  #seeMembers(at: number, { nodes, configuration }: SeenStatus): void {
    const ids = nodes.map(({ id }) => id);
    for (const id of this.#nodes.filter((before) => !ids.includes(before))) {
      this.#told.delete(`node ${id}`);
      this.#told.delete(`log ${id}`);
      this.#asked.delete(id);
    }
    this.#nodes = ids;
    this.#tellIfNew('members', at, membersEvent(ids, configuration));
  }

  #follow(message: SeenMessage): void {
    this.#messages += 1;
    if (this.#messages > messagesMax) return;
    const { source: from, destination: to, at, arrivesAt } = message;
    const until = arrivesAt === undefined ? null : inMicros(arrivesAt - this.#startedMs);
    const words = wordsOf(message);
    this.#fresh.push({ kind: 'message', at: at - this.#startedMs, from, to, ...words, until });
  }

  #tellIfNew(name: string, at: number, updates: Update): void {
    const text = JSON.stringify(updates);
    if (this.#told.get(name) === text) return;
    this.#told.set(name, text);
    this.#fresh.push({ at, ...updates });
  }

  /** Asks a running node for the end of its log if that may have changed since the last answer. */
  #askForLog({ id, state, ...gauges }: NodeStatus): void {
    const { incarnation, firstLogIndex, lastLogIndex, lastLogTerm } = gauges;
    const end = `${incarnation} ${firstLogIndex} ${lastLogIndex} ${lastLogTerm}`;
    // The next process that runs the cluster counts its incarnations anew.
    if (state === 'down') this.#asked.delete(id);
    if (state !== 'running' || this.#asked.get(id) === end) return;
    this.#asked.set(id, end);
    const limit = { timeoutMs: patienceMs, signal: this.#ending.signal };
    this.#cluster.log(id, limit).then(
      (tail) => {
        if (!this.#nodes.includes(id)) return;
        this.#tellIfNew(`log ${id}`, this.#now, { kind: 'log', id, ...tail });
      },
      (error: unknown) => {
        this.#asked.delete(id);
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
      // A link that comes into sight has carried its messages over an unknown time.
      const sent = messages - (link?.messages ?? messages);
      return sent > 0 ? { from, to, perSecond: Math.round(sent / seconds) } : [];
    });
    this.#tellUnlessIdle('traffic', links.length > 0, { kind: 'traffic', at, links });
    const writesPerSecond = Math.round(writesOf(before, now) / seconds);
    const callsPerSecond =
      writesPerSecond + Math.round(growth('readsServed', before, now) / seconds);
    const [own, ofLeader] = [this.#calls.takeLatency(), this.#cluster.latency];
    const latency = ofLeader === undefined ? own : { ...ofLeader, isOfLeader: true as const };
    const load: RecordedEvent = { kind: 'load', at, callsPerSecond, writesPerSecond, ...latency };
    this.#tellUnlessIdle('load', callsPerSecond > 0 || latency.p50Ms !== null, load);
  }

  /** One event says that there is nothing. Those that would follow say the same. */
  #tellUnlessIdle(name: string, isBusy: boolean, event: RecordedEvent): void {
    const before = this.#told.get(name);
    this.#told.set(name, isBusy ? 'busy' : 'idle');
    if (isBusy || before !== 'idle') this.#fresh.push(event);
  }

  get #now(): number {
    return systemClock.nowMs() - this.#startedMs;
  }
}

/** A time in ms without the digits that nobody can see. */
function inMicros(ms: number): number {
  return Math.round(ms * 1_000) / 1_000;
}

/** What is told when it differs from what was told before. */
type Update = MembersEvent | NodeEvent | LogEvent | PaceEvent;

const electionSteps = new Map<ClusterEvent['kind'], 'campaigned' | 'won' | 'stepped down'>([
  ['campaign-started', 'campaigned'],
  ['leader-elected', 'won'],
  ['leader-stepped-down', 'stepped down'],
]);

/** A node reports a step of an election before it updates its gauges. */
function isBefore(node: NodeStatus, { id, term, step }: ElectionEvent): boolean {
  if (node.id !== id || node.state !== 'running') return false;
  if (node.currentTerm !== term) return node.currentTerm < term;
  return step !== 'campaigned' && node.role === (step === 'won' ? 'candidate' : 'leader');
}

function eventOf(node: NodeStatus): NodeEvent {
  const { id, state, currentTerm: term, votedFor = null } = node;
  // The gauges of a dead node still show its last moment.
  const { role, leaderId = null } = state === 'down' ? { role: 'follower' as const } : node;
  const { commitIndex, lastApplied, firstLogIndex, lastLogIndex, failure } = node;
  const progress = { commitIndex, lastApplied, firstLogIndex, lastLogIndex };
  const why = failure?.message ?? null;
  return { kind: 'node', id, state, role, term, votedFor, leaderId, ...progress, failure: why };
}

interface Measure {
  readonly atMs: number;
  readonly traffic: ReturnType<SeenCluster['traffic']>;
  readonly nodes: readonly NodeStatus[];
}

function measure(cluster: SeenCluster): Measure {
  return { atMs: systemClock.nowMs(), traffic: cluster.traffic(), nodes: cluster.status().nodes };
}

/** One node answers each write. The others only apply it, and so does the replay of a log. */
function writesOf(before: Measure, now: Measure): number {
  if (now.nodes.some((node) => 'writesServed' in node)) return growth('writesServed', before, now);
  // A host of 0.3.0 or earlier counts only what is applied. So only a settled leader can tell.
  const nodes = before.nodes.filter((first) => {
    const last = now.nodes.find(({ id }) => id === first.id);
    return isSettledLeader(first) && last?.currentTerm === first.currentTerm;
  });
  return growth('commandsApplied', { ...before, nodes }, now);
}

/** By how much a counter has risen, on the nodes that both measures have. */
function growth(
  counter: 'writesServed' | 'readsServed' | 'commandsApplied',
  before: Measure,
  now: Measure,
): number {
  return before.nodes.reduce((sum, { id, [counter]: first = 0 }) => {
    const last = now.nodes.find((node) => node.id === id)?.[counter] ?? first;
    // A node that has started again counts from 0.
    return sum + (last < first ? last : last - first);
  }, 0);
}
