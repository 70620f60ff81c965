/**
 * Converts between the frames that balsa's nodes exchange and the JSON messages of chistributed, a
 * course simulator whose central process (the _broker_) relays all messages between nodes.
 *
 *     {"type": "preVote", "destination": "node-2", "source": "node-1", "term": 3, …, "frame": "…"}
 *
 * The named fields, defined in `replica/records/message-record.ts`, are for people to read. Nodes
 * read only `frame`, the base64-encoded original. It also contains what the named fields omit, such
 * as a client's session. A message without `frame` was written by hand, and is built from its
 * fields instead.
 */

import { envelopeBytes, readEnvelope, writeEnvelope } from '../../../actor/mailbox/envelope.ts';
import type { Member, MemberTable } from '../../../base/memory/member-table.ts';
import { type RecordFields, recordOf } from '../../../replica/records/message-record.ts';
import { frameOfRecord } from '../../../replica/records/record-frame.ts';
import type { SentFrame } from './frame-channel.ts';

export interface PeerLinkOptions {
  readonly self: Member;
  readonly members: MemberTable;
  /** This node's incarnation, which identifies this run of its process. */
  readonly incarnation: number;
}

export class PeerLink {
  readonly #options: PeerLinkOptions;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  /** Returns the broker message for a frame, or `undefined` if the frame is not for a peer. */
  messageOf(frame: SentFrame): RecordFields | undefined {
    const { self, members } = this.#options;
    const destination = members.withActor(frame.destination)?.id;
    const record = recordOf(frame);
    if (destination === undefined || record === undefined) return undefined;
    const { type, fields } = record;
    return { type, destination, source: self.id, ...fields, frame: packed(frame) };
  }

  /**
   * Returns the frame for a broker message. Returns `undefined` if the type or sender is unknown,
   * or if the message is for another incarnation of this node. Throws `RAFT_INVALID_OPTION` if a
   * field is missing or invalid.
   */
  frameOf({ type, source, frame, ...fields }: RecordFields): SentFrame | undefined {
    const { self, members, incarnation } = this.#options;
    const sender = typeof source === 'string' ? members.withId(source) : undefined;
    if (sender === undefined || sender.id === self.id) return undefined;
    const bytes = Buffer.from(String(frame ?? ''), 'base64');
    if (bytes.length >= envelopeBytes) {
      const envelope = readEnvelope(bytes);
      const isForUs = [0, incarnation].includes(envelope.destinationIncarnation);
      const body = { bytes, start: envelopeBytes, end: bytes.length };
      return isForUs ? { ...envelope, lane: 'bulk', ...body } : undefined;
    }
    const written = frameOfRecord({ type: String(type), fields });
    if (written === undefined) return undefined;
    const anyIncarnation = { sourceIncarnation: 0, destinationIncarnation: 0 };
    const body = { bytes: Buffer.from(written.body), start: 0, end: written.body.length };
    return {
      source: sender.actor,
      destination: self.actor,
      ...anyIncarnation,
      ...written,
      ...body,
    };
  }
}

/** Encodes a frame in base64, with the same layout as in a ring buffer between two threads. */
function packed(frame: SentFrame): string {
  const bytes = Buffer.alloc(envelopeBytes + frame.end - frame.start);
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, envelopeBytes / 4);
  writeEnvelope(words, 0, frame);
  frame.bytes.copy(bytes, envelopeBytes, frame.start, frame.end);
  return bytes.toString('base64');
}
