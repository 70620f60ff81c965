/**
 * Provides a short recording with everything that the dashboard can show: two elections, a
 * partition, a log conflict and a crash.
 *
 * `n2` is the leader in term 4. It is cut off together with `n4`, and keeps appending entries that
 * never commit. Meanwhile `n1` wins term 5. After the partition heals, the two discard those
 * entries.
 */
import type {
  LogEntry,
  NodeEvent,
  RecordedEvent,
  Recording,
} from '../../src/lab/recording/recording.ts';

const names = ['n1', 'n2', 'n3', 'n4', 'n5'];
const hopMs = 400;

/** An event without `at`, which is filled in when the event is added. */
type Take = RecordedEvent extends infer Any
  ? Any extends RecordedEvent
    ? Omit<Any, 'at'>
    : never
  : never;

class Director {
  at = 0;
  readonly events: RecordedEvent[] = [];
  readonly #nodes = new Map<string, NodeEvent>();
  readonly #logs = new Map<string, readonly LogEntry[]>();

  take(...takes: readonly Take[]): void {
    for (const take of takes) this.events.push({ at: this.at, ...take } as RecordedEvent);
  }

  node(id: string, change: Partial<NodeEvent>): void {
    const before = this.#nodes.get(id) ?? newNode(id);
    const after = { ...before, ...change };
    this.#nodes.set(id, after);
    this.take(after);
  }

  logOf(id: string): readonly LogEntry[] {
    return this.#logs.get(id) ?? [];
  }

  log(id: string, entries: readonly LogEntry[], commitIndex: number): void {
    this.#logs.set(id, entries);
    this.take({ kind: 'log', id, first: 1, entries });
    this.node(id, { lastLogIndex: entries.length, commitIndex, lastApplied: commitIndex });
  }

  send(from: string, to: readonly string[], type: string, isLost = false): void {
    for (const other of to) {
      const until = isLost ? null : this.at + hopMs;
      this.take({ kind: 'message', from, to: other, type, text: '', until });
    }
  }
}

function newNode(id: string): NodeEvent {
  return {
    kind: 'node',
    id,
    state: 'running',
    role: 'follower',
    term: 3,
    votedFor: null,
    leaderId: null,
    commitIndex: 0,
    lastApplied: 0,
    firstLogIndex: 1,
    lastLogIndex: 0,
    failure: null,
  };
}

function elect(recording: Director, id: string, voters: readonly string[], term: number): void {
  recording.node(id, { role: 'candidate', term, votedFor: id, leaderId: null });
  recording.take({ kind: 'election', id, term, step: 'campaigned' });
  recording.send(id, voters, 'RequestVote');
  recording.at += hopMs;
  for (const voter of voters) {
    recording.node(voter, { role: 'follower', term, votedFor: id, leaderId: null });
    recording.send(voter, [id], 'RequestVoteResponse');
  }
  recording.at += hopMs;
  recording.node(id, { role: 'leader', leaderId: id });
  recording.take({ kind: 'election', id, term, step: 'won' });
}

interface Write {
  readonly leader: string;
  readonly followers: readonly string[];
  readonly term: number;
  readonly text: string;
  /** Whether the followers are a majority with the leader. */
  readonly commits: boolean;
}

function write(recording: Director, { leader, followers, term, text, commits }: Write): void {
  const begunAt = recording.at;
  const entries = [...recording.logOf(leader), { term, text }];
  const before = commits ? entries.length - 1 : 6;
  recording.log(leader, entries, before);
  recording.send(leader, followers, 'AppendEntries');
  recording.at += hopMs;
  for (const follower of followers) {
    recording.log(follower, entries, before);
    recording.node(follower, { leaderId: leader });
    recording.send(follower, [leader], 'AppendEntriesResponse');
  }
  recording.at += hopMs;
  if (commits) recording.log(leader, entries, entries.length);
  const outcome = commits ? 'ok' : 'info';
  recording.take(
    { kind: 'call', client: 'c1', text, begunAt, outcome },
    { kind: 'load', callsPerSecond: commits ? 900 + 40 * entries.length : 0, p50Ms: 2, p99Ms: 7 },
  );
}

/** Seats are sold while the leader changes twice. `text` is written by the last leader. */
export function sampleRecording(text = 'set seats/12 "Ada"'): Recording {
  const recording = new Director();
  recording.take({ kind: 'pace', hopMs });
  for (const name of names) recording.node(name, {});
  recording.at = 1_000;
  elect(recording, 'n2', ['n1', 'n3', 'n4', 'n5'], 4);
  const whole = { leader: 'n2', followers: ['n1', 'n3', 'n4', 'n5'], term: 4, commits: true };
  for (let seat = 1; seat <= 6; seat += 1)
    write(recording, { ...whole, text: `set seats/${seat}` });

  const cut = names.flatMap((a) => names.map((b) => [a, b] as const)).filter(isBetweenTheSides);
  const partition = {
    kind: 'fault',
    fault: 'partition-1',
    text: 'n2 and n4 are cut off from n1, n3 and n5',
    nodes: [],
    links: cut,
    isCut: true,
  } as const;
  recording.take({ ...partition, isOver: false });
  const minority = { leader: 'n2', followers: ['n4'], term: 4, commits: false };
  recording.send('n2', ['n1', 'n3', 'n5'], 'AppendEntries', true);
  write(recording, { ...minority, text: 'set seats/7 "Eve"' });
  write(recording, { ...minority, text: 'set seats/8 "Eve"' });
  elect(recording, 'n1', ['n3', 'n5'], 5);
  const majority = { leader: 'n1', followers: ['n3', 'n5'], term: 5, commits: true };
  for (const seat of [7, 9, 10]) write(recording, { ...majority, text: `set seats/${seat} "Bob"` });
  recording.take({ ...partition, isOver: true });
  for (const name of ['n2', 'n4'])
    recording.node(name, { role: 'follower', term: 5, votedFor: null });
  recording.take({ kind: 'election', id: 'n2', term: 5, step: 'stepped down' });
  write(recording, {
    ...majority,
    followers: ['n2', 'n3', 'n4', 'n5'],
    text: 'set seats/11 "Bob"',
  });

  recording.node('n1', { state: 'down', role: 'follower', leaderId: null });
  const crash = { kind: 'fault', fault: 'crash-1', text: 'n1 has crashed', isCut: false } as const;
  recording.take({ ...crash, nodes: ['n1'], links: [], isOver: false });
  elect(recording, 'n3', ['n2', 'n4', 'n5'], 6);
  write(recording, { leader: 'n3', followers: ['n2', 'n4', 'n5'], term: 6, text, commits: true });
  return { title: 'seats', nodes: names, events: recording.events };
}

function isBetweenTheSides([a, b]: readonly [string, string]): boolean {
  const isCutOff = (name: string): boolean => name === 'n2' || name === 'n4';
  return isCutOff(a) !== isCutOff(b);
}
