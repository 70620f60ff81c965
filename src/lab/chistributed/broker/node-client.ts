/**
 * The client of the store that answers the gets and sets of the broker. It asks one node only, in
 * the same process: so the answer comes from the node that the broker asked.
 */

import type { Frame } from '../../../actor/mailbox/mailbox.js';
import type { ActorId } from '../../../actor/space.js';
import { isRaftError } from '../../../base/errors.js';
import { createMemberTable, type Member } from '../../../base/memory/member-table.js';
import type { Clock } from '../../../base/time/clock.js';
import type { ClientLink } from '../../../client/client-actor.js';
import { EmbeddedClient } from '../../../client/embedded-client.js';
import type { RecordFields, RecordValue } from '../../../replica/records/message-record.js';
import type { Replica } from '../../../replica/replica.js';

export interface NodeClientOptions {
  readonly actor: ActorId;
  readonly node: Member;
  /** The incarnation of the node. */
  readonly incarnation: number;
  /** What runs in the node; `undefined` until it begins. Until then requests wait. */
  readonly replica: () => Replica | undefined;
  readonly clock: Clock;
  /** Called when the replica was asked something: it wants its turn. */
  readonly onAsked: () => void;
}

/** Scripts look for an answer after 2.5 s at the earliest, and it has a way to go. */
const requestTimeoutMs = 2_000;

/** Texts for people who read a transcript. The first is that of the course project. */
const noQuorumText = 'request timed out: no quorum or no leader';
const inDoubtText = 'the leader was lost before it answered: the set may have been done or not';

export class NodeClient {
  readonly #store: EmbeddedClient;
  /** From the replica, not read yet. */
  #frames: Frame[] = [];

  constructor({ actor, node, incarnation, replica, clock, onAsked }: NodeClientOptions) {
    const way = { source: actor, sourceIncarnation: incarnation, destination: node.actor };
    const link: ClientLink = {
      destinationIncarnation: incarnation,
      isDetoured: false,
      refusal: 'full',
      send: (lane, kind, body, correlationId) => {
        const bytes = Buffer.from(body);
        const frame = { ...way, lane, kind, correlationId, bytes, start: 0, end: bytes.length };
        replica()?.receive(frame);
        return true;
      },
    };
    this.#store = new EmbeddedClient({
      actor: {
        id: actor,
        space: {
          setWaiting: () => {},
          incarnation: () => (replica() === undefined ? 0 : incarnation),
        },
        mailbox: { drain: (handler) => this.#drain(handler), release: () => {} },
        link: () => link,
      },
      // This client can reach no node but its own.
      members: createMemberTable([node]),
      options: { requestTimeoutMs },
      clock,
      whenTickEnds: (send) =>
        process.nextTick(() => {
          send();
          onAsked();
        }),
      leave: () => {},
    });
  }

  /** Takes a frame of the replica, for the next turn. */
  receive(frame: Frame): void {
    this.#frames.push(frame);
  }

  /** Reads what the replica has answered; true if that was something. */
  turn(): boolean {
    return this.#store.turn();
  }

  /** Resolves to what an answer to this `get` or `set` says: a key and its value, or an error. */
  async ask({ type, key = null, value = null }: RecordFields): Promise<RecordFields> {
    // The client refuses a key that is no string.
    const name = key as string;
    try {
      if (type === 'set') {
        await this.#store.set(name, value);
        return { key, value };
      }
      const found = (await this.#store.get(name)) as RecordValue | undefined;
      return found === undefined ? { error: `No such key: ${name}` } : { key, value: found };
    } catch (error) {
      return { error: textOf(error) };
    }
  }

  stop(): void {
    this.#store.stop();
  }

  #drain(handler: (frame: Frame) => void): number {
    const frames = this.#frames;
    this.#frames = [];
    for (const frame of frames) handler(frame);
    return frames.length;
  }
}

function textOf(error: unknown): string {
  if (!isRaftError(error)) throw error;
  if (error.code !== 'RAFT_TIMEOUT') return error.message;
  return error.details.outcome === 'unknown' ? inDoubtText : noQuorumText;
}
