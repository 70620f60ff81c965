/**
 * Executes the `get` and `set` requests that a `balsa-node` process receives from the broker, the
 * central process of the course simulator chistributed. This file wraps balsa's ordinary
 * `EmbeddedClient`, wired directly to the replica in the same process and to no other node. The
 * response therefore comes from the node that the broker addressed.
 */

import type { Frame } from '../../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../../actor/space.ts';
import { isRaftError } from '../../../base/errors.ts';
import { createMemberTable, type Member } from '../../../base/memory/member-table.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { ClientLink } from '../../../client/client-actor.ts';
import { EmbeddedClient } from '../../../client/embedded-client.ts';
import type { RecordFields, RecordValue } from '../../../replica/records/message-record.ts';
import type { Replica } from '../../../replica/replica.ts';

export interface NodeClientOptions {
  readonly actor: ActorId;
  readonly node: Member;
  /** The node's incarnation, which identifies this run of its process. */
  readonly incarnation: number;
  /** Returns the node's replica, or `undefined` before it has started. Requests wait until then. */
  readonly replica: () => Replica | undefined;
  readonly clock: Clock;
  /**
   * Called after requests were passed to the replica, which then needs a loop iteration to process
   * them.
   */
  readonly onRequest: () => void;
}

/** Scripts check for a response after 2.5 s at the earliest, and it needs time to reach them. */
const requestTimeoutMs = 2_000;

/**
 * Error texts that appear in transcripts. The first is the one that chistributed's course project
 * uses.
 */
const noQuorumText = 'request timed out: no quorum or no leader';
const inDoubtText =
  'the leader was lost before it responded: the set may or may not have been applied';

export class NodeClient {
  readonly #store: EmbeddedClient;
  /** Frames from the replica that have not been read yet. */
  #frames: Frame[] = [];

  constructor({ actor, node, incarnation, replica, clock, onRequest }: NodeClientOptions) {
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
      // The member table has only the local node, so the client cannot reach any other.
      members: createMemberTable([node]),
      options: { requestTimeoutMs },
      clock,
      whenTickEnds: (send) =>
        process.nextTick(() => {
          send();
          onRequest();
        }),
      leave: () => {},
    });
  }

  /** Queues a frame from the replica for the next `turn`. */
  receive(frame: Frame): void {
    this.#frames.push(frame);
  }

  /** Processes the replica's responses. Returns true if there were any. */
  turn(): boolean {
    return this.#store.turn();
  }

  /**
   * Executes a `get` or `set`. Resolves to the fields of its response: a key and value, or an
   * error.
   */
  async execute({ type, key = null, value = null }: RecordFields): Promise<RecordFields> {
    // The client itself rejects a key that is not a string.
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
