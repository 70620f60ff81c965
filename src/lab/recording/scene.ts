/**
 * Reconstructs a cluster's state at any moment from its recording, a time-ordered list of events.
 * The web dashboard and `balsa top` draw the result, which is called a `Scene`.
 *
 * `Projector` folds events into scenes. It keeps a checkpoint scene every `eventsPerCheckpoint`
 * events, so a seek is a binary search plus a short replay.
 */
import { allVoting } from './members.ts';
import type {
  CallEvent,
  FaultEvent,
  LoadEvent,
  LogEvent,
  MembersEvent,
  MessageEvent,
  NodeEvent,
  RecordedEvent,
  TimerEvent,
  TrafficEvent,
  VerdictEvent,
  WriteEvent,
} from './recording.ts';

/**
 * The state of a cluster at time `at`: mostly the latest event of each kind, per node where that
 * applies.
 */
export interface Scene {
  readonly at: number;
  readonly members: MembersEvent;
  readonly nodes: ReadonlyMap<string, NodeEvent>;
  readonly logs: ReadonlyMap<string, LogEvent & { readonly at: number }>;
  readonly timers: ReadonlyMap<string, TimerEvent>;
  /** The messages in flight. */
  readonly messages: readonly (MessageEvent & { readonly at: number })[];
  /** The active faults, by id. */
  readonly faults: ReadonlyMap<string, FaultEvent>;
  readonly traffic: TrafficEvent['links'];
  readonly load: LoadEvent | undefined;
  readonly lastCall: CallEvent | undefined;
  /** The latest console write, until `writeShownMs` after it ended. */
  readonly write: (WriteEvent & { readonly at: number }) | undefined;
  readonly verdict: VerdictEvent | undefined;
  readonly hopMs: number;
  /** Whether the live dashboard's demo clients are running. */
  readonly hasClients: boolean;
}

type Mutable = {
  -readonly [Name in keyof Scene]: Scene[Name] extends ReadonlyMap<string, infer Value>
    ? Map<string, Value>
    : Scene[Name];
};

const emptyScene: Scene = {
  at: 0,
  members: allVoting([]),
  nodes: new Map(),
  logs: new Map(),
  timers: new Map(),
  messages: [],
  faults: new Map(),
  traffic: [],
  load: undefined,
  lastCall: undefined,
  write: undefined,
  verdict: undefined,
  hopMs: 0,
  hasClients: false,
};

/** How long a console write stays in the scene after it has ended. */
const writeShownMs = 30_000;

/** The number of events between two checkpoint scenes. */
const eventsPerCheckpoint = 1_024;

/** Computes the scene at any moment of a recording. More events can be appended at any time. */
export class Projector {
  readonly #events: RecordedEvent[] = [];
  /**
   * Checkpoints: element n is the scene after `n * eventsPerCheckpoint` events. They make seeking
   * backwards as cheap as playing forwards.
   */
  readonly #checkpoints: Scene[];

  /** `nodes` are the initial nodes, as in `Recording`. */
  constructor(events: readonly RecordedEvent[] = [], nodes: readonly string[] = []) {
    this.#checkpoints = [{ ...emptyScene, members: allVoting(nodes) }];
    this.add(events);
  }

  get events(): readonly RecordedEvent[] {
    return this.#events;
  }

  /** The time of the last event. */
  get endsAt(): number {
    return this.#events.at(-1)?.at ?? 0;
  }

  /** Appends events, which must not be older than those already added. */
  add(events: readonly RecordedEvent[]): void {
    for (const event of events) {
      this.#events.push(event);
      if (this.#events.length % eventsPerCheckpoint !== 0) continue;
      const before = this.#checkpoints.at(-1) ?? emptyScene;
      this.#checkpoints.push(play(before, this.#events.slice(-eventsPerCheckpoint), event.at));
    }
  }

  /** Returns the scene that results from all events up to and including time `at`. */
  sceneAt(at: number): Scene {
    const end = this.#countUntil(at);
    const kept = Math.floor(end / eventsPerCheckpoint);
    const scene = this.#checkpoints[kept] ?? emptyScene;
    return play(scene, this.#events.slice(kept * eventsPerCheckpoint, end), at);
  }

  /**
   * Returns the recording with everything before `at` discarded. The result starts with synthetic
   * events that recreate the scene at that time.
   */
  eventsFrom(at: number): readonly RecordedEvent[] {
    const scene = this.sceneAt(at);
    const { messages, nodes, logs, timers, faults, traffic, load, verdict, hopMs } = scene;
    const ofNodes = [...nodes.values(), ...logs.values(), ...timers.values()];
    const states = [...ofNodes, ...faults.values(), load, scene.write, verdict]
      .filter((event) => event !== undefined)
      .map((event): RecordedEvent => ({ ...event, at }));
    const first: readonly RecordedEvent[] = [
      { at, kind: 'pace', hopMs },
      { at, kind: 'clients', areRunning: scene.hasClients },
      { at, kind: 'traffic', links: traffic },
    ];
    // The membership event must come first. Messages in flight were sent before `at`, possibly by
    // nodes that are not among the initial ones.
    const oldest = { ...scene.members, at: messages[0]?.at ?? at };
    return [oldest, ...messages, ...first, ...states, ...this.#events.slice(this.#countUntil(at))];
  }

  #countUntil(at: number): number {
    let [low, high] = [0, this.#events.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#events[middle]?.at ?? 0) <= at) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Applies `events` to a copy of `before`, and returns the scene at time `at`. */
function play(before: Scene, events: readonly RecordedEvent[], at: number): Scene {
  const scene: Mutable = {
    ...before,
    at,
    nodes: new Map(before.nodes),
    logs: new Map(before.logs),
    timers: new Map(before.timers),
    faults: new Map(before.faults),
  };
  let messages = [...before.messages];
  for (const event of events) {
    if (event.kind === 'message') messages.push(event);
    else apply(scene, event);
    // Cutting a link also drops the messages in flight on it.
    if (event.kind === 'fault' && event.isCut && !event.isOver) {
      messages = messages.filter((message) => !isOnLink(message, event.links));
    }
  }
  // A lost message disappears half a hop after it was sent, so that the dashboard can show its
  // loss.
  scene.messages = messages.filter((message) => (message.until ?? lostAt(message, scene)) > at);
  if (scene.write?.outcome && at - scene.write.at > writeShownMs) scene.write = undefined;
  return scene;
}

function isOnLink({ from, to }: MessageEvent, links: FaultEvent['links']): boolean {
  return links.some(([source, destination]) => source === from && destination === to);
}

function lostAt(message: { readonly at: number }, { hopMs }: Pick<Scene, 'hopMs'>): number {
  return message.at + hopMs / 2;
}

function apply(scene: Mutable, event: Exclude<RecordedEvent, { readonly kind: 'message' }>): void {
  switch (event.kind) {
    case 'members':
      scene.members = event;
      for (const byNode of [scene.nodes, scene.logs, scene.timers]) {
        for (const id of byNode.keys()) if (!event.nodes.includes(id)) byNode.delete(id);
      }
      break;
    case 'node':
      scene.nodes.set(event.id, event);
      break;
    case 'log':
      scene.logs.set(event.id, event);
      break;
    case 'timer':
      scene.timers.set(event.id, event);
      break;
    case 'traffic':
      scene.traffic = event.links;
      break;
    case 'fault':
      if (event.isOver) scene.faults.delete(event.fault);
      else scene.faults.set(event.fault, event);
      break;
    case 'load':
      scene.load = event;
      break;
    case 'call':
      scene.lastCall = event;
      break;
    case 'write':
      scene.write = event;
      break;
    case 'verdict':
      scene.verdict = event;
      break;
    case 'pace':
      scene.hopMs = event.hopMs;
      break;
    case 'clients':
      scene.hasClients = event.areRunning;
      break;
    case 'election':
    case 'refusal':
    case 'failure':
      break;
  }
}
