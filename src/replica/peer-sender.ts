/** Sends the messages of the core to the other nodes, with their entries and snapshot parts. */
import type { Entry, NodeId, OutboundMessage } from '../raft/index.js';
import type { ReplicaOptions } from './parts.js';
import { costOf, type Pace } from './snapshots/pace.js';
import type { Wakes } from './wakes.js';
import { encodeMessage, type MessageSource, type Outbound } from './wire.js';

export class PeerSender {
  /** Messages that found no room, or whose bytes were gone. The core takes them for lost. */
  refused = 0;
  /**
   * Parts of snapshots that wait for the budget, for room on the link, or until the snapshot is
   * whole. To the core they are on their way.
   */
  readonly waitingParts: Map<NodeId, Outbound<'install-snapshot'>> = new Map();
  readonly #options: ReplicaOptions;
  readonly #wakes: Wakes;
  readonly #pace: Pace;
  readonly #source: MessageSource;
  /** The length of the part that was read last. */
  #partBytes = 0;

  constructor(options: ReplicaOptions, wakes: Wakes, pace: Pace) {
    const { storage, limits, bounds } = options;
    this.#options = options;
    this.#wakes = wakes;
    this.#pace = pace;
    this.#source = {
      payload: (index) => storage.log.payload(index),
      termAt: (index) => storage.log.termAt(index),
      snapshotPart: ({ snapshotIndex: index, snapshotTerm: term, offset }) => {
        // One part is under way at a time. The budget grows meanwhile, so a slow link gets long ones.
        const wanted = Math.max(bounds.snapshotPartBytesMin, pace.leftBytes);
        const bytesMax = Math.min(wanted, limits.entryBytesMax);
        const part = storage.snapshots.part({ index, term }, offset, bytesMax);
        this.#partBytes = part?.bytes.length ?? 0;
        return part;
      },
    };
  }

  /** `unstored` is the end of the log, which the storage does not have yet. */
  send(messages: readonly OutboundMessage[], unstored?: readonly Entry[]): void {
    for (const message of messages) {
      if (message.kind === 'install-snapshot') this.waitingParts.set(message.to, message);
      else if (!this.#send(message, unstored)) this.#reportLoss(message);
    }
    if (this.waitingParts.size > 0) this.sendParts();
  }

  /** Sends the parts that the budget allows. Who has waited longest comes first. */
  sendParts(): void {
    for (const [to, message] of this.waitingParts) {
      if (this.#pace.leftBytes <= 0) return;
      this.#partBytes = 0;
      const isSent = this.#send(message);
      if (!isSent && this.#mayWait(message)) continue;
      this.waitingParts.delete(to);
      if (isSent) this.#pace.spend(this.#partBytes, costOf.snapshot);
      else this.#reportLoss(message);
    }
  }

  /**
   * The core sends a lost part again only after an election timeout, and meanwhile the log outruns
   * the snapshot. So the part waits, as long as its follower is heard and its bytes are not gone.
   */
  #mayWait({ snapshotIndex }: Outbound<'install-snapshot'>): boolean {
    const { raft, storage } = this.#options;
    if (raft.transfer?.index !== snapshotIndex) return false;
    return this.#partBytes > 0 || storage.snapshots.partial !== undefined;
  }

  #send(message: OutboundMessage, unstored?: readonly Entry[]): boolean {
    const { members, exchange } = this.#options;
    const actor = members.withId(message.to)?.actor;
    const channel = actor === undefined ? undefined : exchange.channel(actor);
    if (channel && actor !== undefined) channel.isQuiet = this.#wakes.mayWait(message, actor);
    const isSent = channel !== undefined && encodeMessage(channel, message, this.#source, unstored);
    // The answer to a forwarded write uses the same channel, and must wake the follower.
    if (channel) channel.isQuiet = false;
    return isSent;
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
