/**
 * A `Channel` that passes each frame to a callback as soon as the replica has written it. A replica
 * (the Raft logic and store of one node) normally writes frames to ring buffers in shared memory.
 * Under chistributed, a course simulator, each node is a separate process, and a central broker
 * relays the messages. `BrokerNode` therefore uses this class to forward each frame to the broker
 * or to the node's own client.
 */
import type { Lane, Refusal } from '../../../actor/mailbox/link.ts';
import type { Frame } from '../../../actor/mailbox/mailbox.ts';
import type { Channel } from '../../../replica/channel.ts';

export interface SentFrame extends Frame {
  /** The incarnation (process lifetime) of the receiver that the frame is for, or 0 for any. */
  readonly destinationIncarnation: number;
}

export interface FrameChannelOptions
  extends Pick<SentFrame, 'source' | 'sourceIncarnation' | 'destination'> {
  /** If this returns false, the frame is rejected and the message is lost. */
  readonly hasSpace: () => boolean;
  /** Called with each completed frame. The receiver takes ownership of its bytes. */
  readonly deliver: (frame: SentFrame) => void;
}

type Head = Pick<SentFrame, 'lane' | 'kind' | 'correlationId' | 'destinationIncarnation'>;

export class FrameChannel implements Channel {
  readonly offset = 0;
  readonly refusal: Refusal = 'full';
  bytes: Buffer = Buffer.alloc(0);
  readonly #options: FrameChannelOptions;
  #head: Head = { lane: 'control', kind: 0, correlationId: 0, destinationIncarnation: 0 };

  constructor(options: FrameChannelOptions) {
    this.#options = options;
  }

  begin(
    lane: Lane,
    kind: number,
    bodyBytesMax: number,
    correlationId = 0,
    destinationIncarnation = 0,
  ): boolean {
    if (!this.#options.hasSpace()) return false;
    this.bytes = Buffer.allocUnsafe(bodyBytesMax);
    this.#head = { lane, kind, correlationId, destinationIncarnation };
    return true;
  }

  end(bodyBytes: number): void {
    const { source, sourceIncarnation, destination, deliver } = this.#options;
    const way = { source, sourceIncarnation, destination };
    deliver({ ...way, ...this.#head, bytes: this.bytes, start: 0, end: bodyBytes });
  }
}
