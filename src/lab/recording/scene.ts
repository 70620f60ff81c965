/** What was true of a cluster at a moment of its film. */
import type {
  CallShot,
  FaultShot,
  LoadShot,
  LogShot,
  MessageShot,
  NodeShot,
  Shot,
  TrafficShot,
  VerdictShot,
} from './recording.js';

export interface Scene {
  readonly at: number;
  readonly nodes: ReadonlyMap<string, NodeShot>;
  readonly logs: ReadonlyMap<string, LogShot & { readonly at: number }>;
  /** On their way at this moment. */
  readonly messages: readonly (MessageShot & { readonly at: number })[];
  /** In force at this moment. */
  readonly faults: ReadonlyMap<string, FaultShot>;
  readonly traffic: TrafficShot['links'];
  readonly load: LoadShot | undefined;
  readonly lastCall: CallShot | undefined;
  readonly verdict: VerdictShot | undefined;
  readonly hopMs: number;
}

type Mutable = {
  -readonly [Name in keyof Scene]: Scene[Name] extends ReadonlyMap<string, infer Value>
    ? Map<string, Value>
    : Scene[Name];
};

const beginning: Scene = {
  at: 0,
  nodes: new Map(),
  logs: new Map(),
  messages: [],
  faults: new Map(),
  traffic: [],
  load: undefined,
  lastCall: undefined,
  verdict: undefined,
  hopMs: 0,
};

/** So many shots lie between two scenes that are kept. */
const shotsPerScene = 1_024;

/** Shows a film at any moment. Shots can be added while it is shown. */
export class Projector {
  readonly #shots: Shot[] = [];
  /** The scene before each `shotsPerScene`th shot. So going back costs no more than going on. */
  readonly #scenes: Scene[] = [beginning];

  constructor(shots: readonly Shot[] = []) {
    this.add(shots);
  }

  get shots(): readonly Shot[] {
    return this.#shots;
  }

  /** When the last shot was made. */
  get endsAt(): number {
    return this.#shots.at(-1)?.at ?? 0;
  }

  /** Adds shots that are not older than those before them. */
  add(shots: readonly Shot[]): void {
    for (const shot of shots) {
      this.#shots.push(shot);
      if (this.#shots.length % shotsPerScene !== 0) continue;
      const before = this.#scenes.at(-1) ?? beginning;
      this.#scenes.push(play(before, this.#shots.slice(-shotsPerScene), shot.at));
    }
  }

  /** The scene after all shots that were made until then. */
  sceneAt(at: number): Scene {
    const end = this.#countUntil(at);
    const kept = Math.floor(end / shotsPerScene);
    const scene = this.#scenes[kept] ?? beginning;
    return play(scene, this.#shots.slice(kept * shotsPerScene, end), at);
  }

  /** The film from then on. It begins with shots that say what is true at that moment. */
  shotsFrom(at: number): readonly Shot[] {
    const { messages, nodes, logs, faults, traffic, load, verdict, hopMs } = this.sceneAt(at);
    const states = [...nodes.values(), ...logs.values(), ...faults.values(), load, verdict]
      .filter((shot) => shot !== undefined)
      .map((shot): Shot => ({ ...shot, at }));
    const first: readonly Shot[] = [
      { at, kind: 'pace', hopMs },
      { at, kind: 'traffic', links: traffic },
    ];
    return [...messages, ...first, ...states, ...this.#shots.slice(this.#countUntil(at))];
  }

  #countUntil(at: number): number {
    let [low, high] = [0, this.#shots.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#shots[middle]?.at ?? 0) <= at) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function play(before: Scene, shots: readonly Shot[], at: number): Scene {
  const scene: Mutable = {
    ...before,
    at,
    nodes: new Map(before.nodes),
    logs: new Map(before.logs),
    faults: new Map(before.faults),
  };
  let messages = [...before.messages];
  for (const shot of shots) {
    if (shot.kind === 'message') messages.push(shot);
    else apply(scene, shot);
    // A cut also catches what is on its way.
    if (shot.kind === 'fault' && shot.isCut && !shot.isOver) {
      messages = messages.filter((message) => !isOnLink(message, shot.links));
    }
  }
  // A message that never arrives is lost half a hop after it was sent, where the page can show it.
  scene.messages = messages.filter((message) => (message.until ?? lostAt(message, scene)) > at);
  return scene;
}

function isOnLink({ from, to }: MessageShot, links: FaultShot['links']): boolean {
  return links.some(([source, destination]) => source === from && destination === to);
}

function lostAt(message: { readonly at: number }, { hopMs }: Pick<Scene, 'hopMs'>): number {
  return message.at + hopMs / 2;
}

function apply(scene: Mutable, shot: Exclude<Shot, { readonly kind: 'message' }>): void {
  switch (shot.kind) {
    case 'node':
      scene.nodes.set(shot.id, shot);
      break;
    case 'log':
      scene.logs.set(shot.id, shot);
      break;
    case 'traffic':
      scene.traffic = shot.links;
      break;
    case 'fault':
      if (shot.isOver) scene.faults.delete(shot.fault);
      else scene.faults.set(shot.fault, shot);
      break;
    case 'load':
      scene.load = shot;
      break;
    case 'call':
      scene.lastCall = shot;
      break;
    case 'verdict':
      scene.verdict = shot;
      break;
    case 'pace':
      scene.hopMs = shot.hopMs;
      break;
    case 'election':
      break;
  }
}
