/**
 * A short film with all that a page can show: two elections, a partition, a conflict, a crash.
 *
 * `n2` leads term 4. It is cut off together with `n4`, and goes on writing entries that never
 * commit. Meanwhile `n1` wins term 5. After the partition the two give up what they had written.
 */
import type { Film, LogEntry, NodeShot, Shot } from '../../src/lab/recording/recording.js';

const names = ['n1', 'n2', 'n3', 'n4', 'n5'];
const hopMs = 400;

/** Without `at`: the director knows it. */
type Take = Shot extends infer Any ? (Any extends Shot ? Omit<Any, 'at'> : never) : never;

class Director {
  at = 0;
  readonly shots: Shot[] = [];
  readonly #nodes = new Map<string, NodeShot>();
  readonly #logs = new Map<string, readonly LogEntry[]>();

  take(...takes: readonly Take[]): void {
    for (const take of takes) this.shots.push({ at: this.at, ...take } as Shot);
  }

  node(id: string, change: Partial<NodeShot>): void {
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

function newNode(id: string): NodeShot {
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

function elect(film: Director, id: string, voters: readonly string[], term: number): void {
  film.node(id, { role: 'candidate', term, votedFor: id, leaderId: null });
  film.take({ kind: 'election', id, term, step: 'campaigned' });
  film.send(id, voters, 'RequestVote');
  film.at += hopMs;
  for (const voter of voters) {
    film.node(voter, { role: 'follower', term, votedFor: id, leaderId: null });
    film.send(voter, [id], 'RequestVoteResponse');
  }
  film.at += hopMs;
  film.node(id, { role: 'leader', leaderId: id });
  film.take({ kind: 'election', id, term, step: 'won' });
}

interface Write {
  readonly leader: string;
  readonly followers: readonly string[];
  readonly term: number;
  readonly text: string;
  /** Whether the followers are a majority with the leader. */
  readonly commits: boolean;
}

function write(film: Director, { leader, followers, term, text, commits }: Write): void {
  const begunAt = film.at;
  const entries = [...film.logOf(leader), { term, text }];
  const before = commits ? entries.length - 1 : 6;
  film.log(leader, entries, before);
  film.send(leader, followers, 'AppendEntries');
  film.at += hopMs;
  for (const follower of followers) {
    film.log(follower, entries, before);
    film.node(follower, { leaderId: leader });
    film.send(follower, [leader], 'AppendEntriesResponse');
  }
  film.at += hopMs;
  if (commits) film.log(leader, entries, entries.length);
  const outcome = commits ? 'ok' : 'info';
  film.take(
    { kind: 'call', client: 'c1', text, begunAt, outcome },
    { kind: 'load', callsPerSecond: commits ? 900 + 40 * entries.length : 0, p50Ms: 2, p99Ms: 7 },
  );
}

/** Seats are sold while the leader changes twice. `text` is written by the last leader. */
export function sampleFilm(text = 'set seats/12 "Ada"'): Film {
  const film = new Director();
  film.take({ kind: 'pace', hopMs });
  for (const name of names) film.node(name, {});
  film.at = 1_000;
  elect(film, 'n2', ['n1', 'n3', 'n4', 'n5'], 4);
  const whole = { leader: 'n2', followers: ['n1', 'n3', 'n4', 'n5'], term: 4, commits: true };
  for (let seat = 1; seat <= 6; seat += 1) write(film, { ...whole, text: `set seats/${seat}` });

  const cut = names.flatMap((a) => names.map((b) => [a, b] as const)).filter(isBetweenTheSides);
  const partition = {
    kind: 'fault',
    fault: 'partition-1',
    text: 'n2 and n4 are cut off from n1, n3 and n5',
    nodes: [],
    links: cut,
    isCut: true,
  } as const;
  film.take({ ...partition, isOver: false });
  const minority = { leader: 'n2', followers: ['n4'], term: 4, commits: false };
  film.send('n2', ['n1', 'n3', 'n5'], 'AppendEntries', true);
  write(film, { ...minority, text: 'set seats/7 "Eve"' });
  write(film, { ...minority, text: 'set seats/8 "Eve"' });
  elect(film, 'n1', ['n3', 'n5'], 5);
  const majority = { leader: 'n1', followers: ['n3', 'n5'], term: 5, commits: true };
  for (const seat of [7, 9, 10]) write(film, { ...majority, text: `set seats/${seat} "Bob"` });
  film.take({ ...partition, isOver: true });
  for (const name of ['n2', 'n4']) film.node(name, { role: 'follower', term: 5, votedFor: null });
  film.take({ kind: 'election', id: 'n2', term: 5, step: 'stepped down' });
  write(film, { ...majority, followers: ['n2', 'n3', 'n4', 'n5'], text: 'set seats/11 "Bob"' });

  film.node('n1', { state: 'down', role: 'follower', leaderId: null });
  const crash = { kind: 'fault', fault: 'crash-1', text: 'n1 has crashed', isCut: false } as const;
  film.take({ ...crash, nodes: ['n1'], links: [], isOver: false });
  elect(film, 'n3', ['n2', 'n4', 'n5'], 6);
  write(film, { leader: 'n3', followers: ['n2', 'n4', 'n5'], term: 6, text, commits: true });
  return { title: 'seats', nodes: names, shots: film.shots };
}

function isBetweenTheSides([a, b]: readonly [string, string]): boolean {
  const isCutOff = (name: string): boolean => name === 'n2' || name === 'n4';
  return isCutOff(a) !== isCutOff(b);
}
