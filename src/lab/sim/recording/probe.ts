/**
 * Films nodes that run on this thread, under virtual time or from tapes. After each turn of a node
 * it tells what has changed.
 */
import type { Frame } from '../../../actor/mailbox/mailbox.js';
import type { BootedReplica } from '../../../replica/boot.js';
import { tailOf } from '../../../replica/log-tail.js';
import { decodeMessage, frameName } from '../../../replica/wire.js';
import type { StoredLog } from '../../../storage/storage.js';
import { Reel } from '../../recording/buffer.js';
import type { Film, MessageShot, NodeShot, Shot } from '../../recording/recording.js';
import { describeMessage } from '../trace.js';

/** What a node is now. `life` is absent while it is down. */
export interface SeenNode {
  readonly id: string;
  readonly state: NodeShot['state'];
  readonly life: BootedReplica | undefined;
  readonly log: StoredLog | undefined;
  /** Why it cannot run. */
  readonly failure?: string | undefined;
}

/** So many last entries of a log are shown. */
const entriesMax = 12;

type Sent = MessageShot & { readonly at: number };

export class Camera {
  readonly #reel = new Reel();
  readonly #seen = new Map<string, NodeShot>();
  /** How the log of each node ended when it was seen last. */
  readonly #ends = new Map<string, string>();
  /** Messages on their way, by what names them. */
  readonly #underWay = new Map<unknown, Sent[]>();
  #endsAt = 0;

  /** When the last shot was made. */
  get endsAt(): number {
    return this.#endsAt;
  }

  add(shot: Shot): void {
    this.#endsAt = Math.max(this.#endsAt, shot.at);
    this.#reel.add(shot);
  }

  /** Tells what has changed since this node was seen last. */
  look(at: number, node: SeenNode): void {
    const before = this.#seen.get(node.id);
    const shot = nodeShot(node, before);
    if (!isEqual(shot, before)) {
      this.#seen.set(node.id, shot);
      this.add({ at, ...shot });
      this.#tellElection(at, shot, before);
    }
    const { log } = node;
    if (log === undefined) return;
    const end = `${log.firstIndex} ${log.lastIndex} ${log.termAt(log.lastIndex)}`;
    if (this.#ends.get(node.id) === end) return;
    this.#ends.set(node.id, end);
    this.add({ at, kind: 'log', id: node.id, ...tailOf(log, entriesMax) });
  }

  /** A frame leaves a node for another one. `name` names it until it arrives. */
  sent(at: number, name: unknown, frame: Frame, [from, to]: readonly [string, string]): void {
    const shot = {
      at,
      kind: 'message',
      from,
      to,
      ...wordsOf(frame, from, to),
      until: null,
    } as const;
    const others = this.#underWay.get(name);
    if (others === undefined) this.#underWay.set(name, [shot]);
    else others.push(shot);
  }

  arrived(at: number, name: unknown): void {
    const waiting = this.#underWay.get(name);
    const shot = waiting?.pop();
    if (waiting?.length === 0) this.#underWay.delete(name);
    if (shot !== undefined) this.add({ ...shot, until: Math.max(at, shot.at) });
  }

  /** Messages that are still on their way never arrive. */
  finish(title: string, nodes: readonly string[]): Film {
    for (const shots of this.#underWay.values()) for (const shot of shots) this.#reel.add(shot);
    return this.#reel.finish(title, nodes);
  }

  #tellElection(at: number, { id, role, term }: NodeShot, before: NodeShot | undefined): void {
    const isNew = role !== before?.role || term !== before.term;
    if (before?.role === 'leader' && isNew) {
      this.add({ at, kind: 'election', id, term: before.term, step: 'stepped down' });
    }
    if (role === 'candidate' && isNew) {
      this.add({ at, kind: 'election', id, term, step: 'campaigned' });
    }
    if (role === 'leader' && isNew) this.add({ at, kind: 'election', id, term, step: 'won' });
  }
}

/** `AppendEntries`, and its fields. Frames of clients that nodes pass on have none. */
export function wordsOf(
  frame: Frame,
  from: string,
  to: string,
): Pick<MessageShot, 'type' | 'text'> {
  const type = frameName(frame.kind).replace(/(?:^|-)([a-z])/g, (_, letter: string) => {
    return letter.toUpperCase();
  });
  const message = decodeMessage(frame, from, to);
  return { type, text: message === undefined ? '' : describeMessage(message) };
}

function nodeShot({ id, state, life, failure }: SeenNode, before?: NodeShot): NodeShot {
  const base = { kind: 'node', id, state, failure: failure ?? null } as const;
  if (life === undefined) {
    const { term = 0, votedFor = null, commitIndex = 0, lastApplied = 0 } = before ?? {};
    const { firstLogIndex = 1, lastLogIndex = 0 } = before ?? {};
    const last = { term, votedFor, commitIndex, lastApplied, firstLogIndex, lastLogIndex };
    return { ...base, role: 'follower', leaderId: null, ...last };
  }
  const status = life.raft.status();
  const { role, currentTerm: term, votedFor = null, leaderId = null, commitIndex } = status;
  const { firstLogIndex, lastLogIndex } = status;
  const { lastApplied } = life.replica;
  const log = { commitIndex, lastApplied, firstLogIndex, lastLogIndex };
  return { ...base, role, term, votedFor, leaderId, ...log };
}

function isEqual(one: NodeShot, other: NodeShot | undefined): boolean {
  if (other === undefined) return false;
  return (Object.keys(one) as (keyof NodeShot)[]).every((name) => one[name] === other[name]);
}
