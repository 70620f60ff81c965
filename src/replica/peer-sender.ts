/**
 * Sends the messages of the Raft core (the algorithm in `src/raft/`, which does no I/O) to the
 * other nodes. The core only refers to entries and snapshots, so their bytes are read from storage
 * here.
 *
 * A message that cannot be sent is dropped, and Raft recovers as it would from network loss.
 * Snapshot parts are the exception: they are queued, and throttled by the node's budget for
 * background work (`Pace`).
 */
import type { Entry, NodeId, OutboundMessage } from '../raft/index.ts';
import type { ReplicaOptions } from './replica-options.ts';
import { costOf, type Pace } from './snapshots/pace.ts';
import { encodeMessage, type MessageSource, type Outbound } from './wire.ts';

export class PeerSender {
  /**
   * The number of messages dropped because the link could not take them or their data no longer
   * existed.
   */
  droppedCount = 0;
  /**
   * The snapshot part queued for each follower. A part waits for budget, for space on the link, or
   * for a partial snapshot (one that leaves the keys in this node's memory, and so cannot be sent)
   * to be replaced by a full one. The Raft core considers it in flight.
   */
  readonly waitingParts: Map<NodeId, Outbound<'install-snapshot'>> = new Map();
  readonly #options: ReplicaOptions;
  readonly #pace: Pace;
  readonly #source: MessageSource;
  /** The size of the snapshot part that was read last. */
  #partBytes = 0;

  constructor(options: ReplicaOptions, pace: Pace) {
    const { storage, limits, bounds } = options;
    this.#options = options;
    this.#pace = pace;
    this.#source = {
      payload: (index) => storage.log.payload(index),
      termAt: (index) => storage.log.termAt(index),
      snapshotPart: ({ snapshotIndex: index, snapshotTerm: term, offset }) => {
        // Only one part is in flight at a time, and the budget grows meanwhile, so a slow link gets
        // larger parts.
        const wanted = Math.max(bounds.snapshotPartBytesMin, pace.leftBytes);
        const bytesMax = Math.min(wanted, limits.entryBytesMax);
        const part = storage.snapshots.part({ index, term }, offset, bytesMax);
        this.#partBytes = part?.bytes.length ?? 0;
        return part;
      },
    };
  }

  /**
   * Sends the messages. `unstored` contains the newest log entries, which are not in storage yet.
   */
  send(messages: readonly OutboundMessage[], unstored?: readonly Entry[]): void {
    for (const message of messages) {
      if (message.kind === 'install-snapshot') this.waitingParts.set(message.to, message);
      else if (!this.#send(message, unstored)) this.#reportLoss(message);
    }
    if (this.waitingParts.size > 0) this.sendParts();
  }

  /** Sends as many queued snapshot parts as the budget allows, oldest first. */
  sendParts(): void {
    for (const [to, message] of this.waitingParts) {
      if (this.#pace.leftBytes <= 0) return;
      this.#partBytes = 0;
      const isSent = this.#send(message);
      if (!isSent && this.#shouldKeepQueued(message)) continue;
      this.waitingParts.delete(to);
      if (isSent) this.#pace.spend(this.#partBytes, costOf.snapshot);
      else this.#reportLoss(message);
    }
  }

  /**
   * Whether a part that could not be sent should stay queued: true while its follower is responsive
   * and its data still exists. The Raft core would resend a dropped part only after an election
   * timeout, during which the log could outrun the snapshot.
   */
  #shouldKeepQueued({ snapshotIndex }: Outbound<'install-snapshot'>): boolean {
    const { raft, storage } = this.#options;
    if (raft.transfer?.index !== snapshotIndex) return false;
    return this.#partBytes > 0 || storage.snapshots.partial !== undefined;
  }

  #send(message: OutboundMessage, unstored?: readonly Entry[]): boolean {
    const { members, exchange } = this.#options;
    const actor = members.withId(message.to)?.actor;
    const channel = actor === undefined ? undefined : exchange.channel(actor);
    return channel !== undefined && encodeMessage(channel, message, this.#source, unstored);
  }

  #reportLoss(message: OutboundMessage): void {
    const { raft, storage } = this.#options;
    this.droppedCount += 1;
    if (message.kind === 'append-entries') raft.reportUnreachable(message.to);
    if (message.kind === 'install-snapshot' && !this.#source.snapshotPart(message)) {
      // A partial snapshot does not count as gone, because a checkpoint will replace it with a full
      // one while the transfer is active.
      if (storage.snapshots.partial === undefined) raft.snapshotGone(message.to);
    }
  }
}
