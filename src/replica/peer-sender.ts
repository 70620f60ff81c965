/** Sends the messages of the core to the other nodes, with their entries and snapshot parts. */
import type { OutboundMessage } from '../raft/index.js';
import type { ReplicaOptions } from './parts.js';
import type { TransferPace } from './snapshots/transfer-pace.js';
import type { Wakes } from './wakes.js';
import { encodeMessage, type MessageSource } from './wire.js';

export class PeerSender {
  /** Messages that found no room, or whose bytes were gone. The core takes them for lost. */
  refused = 0;
  readonly #options: ReplicaOptions;
  readonly #wakes: Wakes;
  readonly #source: MessageSource;

  constructor(options: ReplicaOptions, wakes: Wakes, pace: TransferPace) {
    const { storage, limits } = options;
    this.#options = options;
    this.#wakes = wakes;
    this.#source = {
      payload: (index) => storage.log.payload(index),
      termAt: (index) => storage.log.termAt(index),
      snapshotPart: ({ to, snapshotIndex: index, snapshotTerm: term, offset }) => {
        const bytesMax = Math.min(pace.nextPartBytes(to), limits.entryBytesMax);
        return storage.snapshots.part({ index, term }, offset, bytesMax);
      },
    };
  }

  send(messages: readonly OutboundMessage[]): void {
    const { members, exchange } = this.#options;
    for (const message of messages) {
      const actor = members.withId(message.to)?.actor;
      const channel = actor === undefined ? undefined : exchange.channel(actor);
      if (channel && actor !== undefined) channel.isQuiet = this.#wakes.mayWait(message, actor);
      const isSent = channel && encodeMessage(channel, message, this.#source);
      // The answer to a forwarded write uses the same channel, and must wake the follower.
      if (channel) channel.isQuiet = false;
      if (!isSent) this.#reportLoss(message);
    }
  }

  #reportLoss(message: OutboundMessage): void {
    const { raft, storage } = this.#options;
    this.refused += 1;
    if (message.kind === 'append-entries') raft.reportUnreachable(message.to);
    if (message.kind === 'install-snapshot' && !this.#source.snapshotPart(message)) {
      // While the transfer lasts, a checkpoint replaces a partial snapshot by a whole one.
      if (storage.snapshots.partial === undefined) raft.snapshotGone(message.to);
    }
  }
}
