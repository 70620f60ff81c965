/**
 * Buffers a cluster's election events and inter-node messages for one operator (another process,
 * such as a CLI command) until it next polls.
 *
 * The buffer is limited so that the response stays small: it keeps the latest events and the
 * earliest messages, and abbreviates the fields of each message.
 */
import { isRaftError } from '../../base/errors.ts';
import type { ClusterUpdates } from '../../sharing/socket/operator-messages.ts';
import type { ClusterEvent } from '../../status/event.ts';
import type { SeenMessage } from '../../status/network-status.ts';
import type { Assembly } from '../assembly.ts';

const eventsMax = 16;
const messagesMax = 200;
/**
 * The maximum size of one message in the response. The whole response must be no larger than a log
 * entry.
 */
const messageBytes = 512;
/** Larger messages are not decoded, because the values in them could be large. */
const readBytesMax = 16_384;

export class UpdateBuffer implements Disposable {
  readonly #listeners = new DisposableStack();
  #events: ClusterEvent[] = [];
  #messages: ClusterUpdates['messages'][number][] = [];

  constructor({ events, networkFaults, options }: Assembly) {
    const most = Math.min(messagesMax, options.entryBytesMax / 2 / messageBytes);
    this.#listeners.use(
      events.onAny((event) => {
        if ('term' in event && this.#events.push(event) > eventsMax) this.#events.shift();
      }),
    );
    this.#listeners.use(
      networkFaults.onMessage((message) => {
        if (this.#messages.length < most) this.#messages.push(shortened(message));
      }),
    );
  }

  /** Returns the buffered updates and empties the buffer. */
  take(): Pick<ClusterUpdates, 'events' | 'messages'> {
    const updates = { events: this.#events, messages: this.#messages };
    this.#events = [];
    this.#messages = [];
    return updates;
  }

  [Symbol.dispose](): void {
    this.#listeners.dispose();
  }
}

function shortened(message: SeenMessage): ClusterUpdates['messages'][number] {
  const { source, destination, kind, byteLength, at, arrivesAt } = message;
  const envelope = { source, destination, kind, byteLength, at, arrivesAt };
  if (byteLength > readBytesMax) return envelope;
  try {
    const { type, fields } = message.record;
    const texts = Object.entries(fields).map(([name, value]) => {
      return [name, Array.isArray(value) ? `[${value.length}]` : String(value).slice(0, 64)];
    });
    return { ...envelope, record: { type, fields: Object.fromEntries(texts) } };
  } catch (error) {
    // The message cannot be decoded, because a fault has corrupted its bytes.
    if (!isRaftError(error)) throw error;
    return envelope;
  }
}
