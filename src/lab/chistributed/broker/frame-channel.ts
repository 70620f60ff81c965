/** A channel into memory: whoever is at its end gets each frame as soon as it is finished. */
import type { Lane, Refusal } from '../../../actor/mailbox/link.js';
import type { Frame } from '../../../actor/mailbox/mailbox.js';
import type { Channel } from '../../../replica/channel.js';

export interface SentFrame extends Frame {
  /** The incarnation that the frame is for; 0 for any. */
  readonly destinationIncarnation: number;
}

export interface FrameChannelOptions
  extends Pick<SentFrame, 'source' | 'sourceIncarnation' | 'destination'> {
  /** A frame that finds no room is refused: a lost message. */
  readonly hasSpace: () => boolean;
  /** Called when a frame ends, which then belongs to the receiver. */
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
