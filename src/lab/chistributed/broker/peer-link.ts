/**
 * Frames between nodes as messages of the broker, and back.
 *
 *     {"type": "preVote", "destination": "node-2", "source": "node-1", "term": 3, …, "frame": "…"}
 *
 * People read the fields, which are those of `replica/records/message-record.ts`. Nodes read the
 * frame: it also holds what the fields leave out, such as the session of a client. A message
 * without a frame was written by hand, and its fields count.
 */

import { envelopeBytes, readEnvelope, writeEnvelope } from '../../../actor/mailbox/envelope.js';
import type { Member, MemberTable } from '../../../base/memory/member-table.js';
import { type RecordFields, recordOf } from '../../../replica/records/message-record.js';
import { frameOfRecord } from '../../../replica/records/record-frame.js';
import type { SentFrame } from './frame-channel.js';

export interface PeerLinkOptions {
  readonly self: Member;
  readonly members: MemberTable;
  /** The incarnation of this node. */
  readonly incarnation: number;
}

export class PeerLink {
  readonly #options: PeerLinkOptions;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  /** What to send for a frame; `undefined` for one that is not for a peer. */
  messageOf(frame: SentFrame): RecordFields | undefined {
    const { self, members } = this.#options;
    const destination = members.withActor(frame.destination)?.id;
    const record = recordOf(frame);
    if (destination === undefined || record === undefined) return undefined;
    const { type, fields } = record;
    return { type, destination, source: self.id, ...fields, frame: packed(frame) };
  }

  /**
   * The frame that a message stands for; `undefined` for one of an unknown type or sender, or that
   * answers another incarnation. Throws `RAFT_INVALID_OPTION` for a field that is missing or wrong.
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

/** A frame as it would lie in a ring between two threads, in base64. */
function packed(frame: SentFrame): string {
  const bytes = Buffer.alloc(envelopeBytes + frame.end - frame.start);
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, envelopeBytes / 4);
  writeEnvelope(words, 0, frame);
  frame.bytes.copy(bytes, envelopeBytes, frame.start, frame.end);
  return bytes.toString('base64');
}
