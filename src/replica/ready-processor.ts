/**
 * Carries out the output of the Raft core for a replica, one node of the cluster. The core does no
 * I/O. It returns `Ready` batches that say what to store and send, and each is processed in this
 * order:
 *
 * 1. Publish a membership change.
 * 2. Save the term and vote, send the messages that need no durability, and append the entries.
 * 3. Install the received parts of a snapshot.
 * 4. Sync the storage. Once that is done, send the messages that promise durability, such as votes.
 * 5. Confirm or abort the pending ReadIndex requests.
 * 6. Tell the replica's components about a change of leadership.
 *
 * Committed entries are applied separately, by `Applier`. Nothing here awaits, so no message can
 * arrive between two steps. Only the completion of a sync may come later.
 *
 * A sync can block the thread, so a leader postpones step 4 for its own new entries until it has
 * sent the responses that are ready (`processBeforeResponses`).
 */

import type { Raft, Ready } from '../raft/index.ts';
import type { Storage } from '../storage/storage.ts';
import type { Applier } from './applier.ts';
import type { ReplicaComponents } from './components.ts';
import type { Forwards } from './forwards.ts';
import type { KnownLeader } from './known-leader.ts';
import type { LeaderHints } from './leader-hint.ts';
import type { LeaderChanges } from './membership/leader-changes.ts';
import type { PeerSender } from './peer-sender.ts';
import type { Proposals } from './proposals.ts';
import type { Proposer } from './proposer.ts';
import type { ReadGate } from './read-gate.ts';
import type { Reads } from './reads.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { Responses } from './responses.ts';
import type { StorageMaintenance } from './storage-maintenance.ts';

export class ReadyProcessor {
  /** How often this node has become a candidate or pre-candidate since it last started. */
  campaigns = 0;
  /** How often this node has become the leader since it last started. */
  electionsWon = 0;
  readonly #options: ReplicaOptions;
  readonly #raft: Raft;
  readonly #storage: Storage;
  readonly #leader: KnownLeader;
  readonly #proposals: Proposals;
  readonly #responses: Responses;
  readonly #hints: LeaderHints;
  readonly #forwards: Forwards;
  readonly #reads: Reads;
  readonly #changes: LeaderChanges;
  readonly #storageMaintenance: StorageMaintenance;
  readonly #applier: Applier;
  readonly #proposer: Proposer;
  readonly #gate: ReadGate;
  readonly #sender: PeerSender;
  /** Makes the replica check its leases and reads. Called when leadership changes. */
  readonly #requestMaintenance: () => void;
  /** The batch whose entries are appended, but whose sync has been postponed. */
  #unsynced: Ready | undefined;

  constructor(
    options: ReplicaOptions,
    components: ReplicaComponents,
    requestMaintenance: () => void,
  ) {
    this.#options = options;
    this.#raft = options.raft;
    this.#storage = options.storage;
    this.#leader = components.leader;
    this.#proposals = components.proposals;
    this.#responses = components.responses;
    this.#hints = components.hints;
    this.#forwards = components.forwards;
    this.#reads = components.reads;
    this.#changes = components.changes;
    this.#storageMaintenance = components.storageMaintenance;
    this.#applier = components.applier;
    this.#proposer = components.proposer;
    this.#gate = components.gate;
    this.#sender = components.sender;
    this.#requestMaintenance = requestMaintenance;
  }

  /**
   * Processes the Raft core's `Ready` batches (state to store, messages to send) until none is
   * left. Also runs the sync that `processBeforeResponses` has postponed.
   */
  process(): void {
    if (this.#unsynced !== undefined) this.#sync(this.#unsynced);
    this.#process('now');
  }

  /**
   * Like `process`, but postpones the sync of a leader's new entries. If `hasPostponedSync` is true
   * afterwards, the caller must call `process` in the same loop iteration.
   */
  processBeforeResponses(): void {
    this.#process('later');
  }

  get hasPostponedSync(): boolean {
    return this.#unsynced !== undefined;
  }

  #process(leaderSyncs: 'now' | 'later'): void {
    while (this.#raft.hasOutput()) {
      const ready = this.#raft.ready();
      if (ready.membership) this.#changes.publish();
      this.#sendAndStore(ready);
      for (const part of ready.snapshotParts) this.#applier.install(part);
      if (ready.hardState || ready.entries.length > 0 || ready.messagesAfterDurable.length > 0) {
        if (leaderSyncs === 'later' && this.#canPostponeSync(ready)) this.#unsynced = ready;
        else this.#sync(ready);
      }
      for (const { readId, index } of ready.reads) this.#reads.confirm(readId, index);
      if (ready.readsAborted.length > 0) this.#reads.abort(ready.readsAborted);
      if (ready.leadership) this.#changeLeadership(ready.leadership);
    }
  }

  #sendAndStore({ hardState, entries, messages }: Ready): void {
    if (hardState || entries.length > 0) this.#storageMaintenance.isDue = true;
    if (hardState) {
      // Publish the term before any vote is sent. Clients that read the old leader's shared memory
      // must be able to see that it may have been deposed.
      this.#options.machine.promisedTerm = hardState.currentTerm;
      this.#storage.saveHardState(hardState);
    }
    // Send before appending, so that the followers store the entries in parallel with the leader
    // (dissertation §10.2.1).
    if (messages.length > 0) this.#sender.send(messages, entries);
    if (entries.length > 0 && this.#storage.append(entries) === 'full') {
      throw new Error(
        'The log rejected an append as full, although it had reported free space. This is a ' +
          'bug in balsa. Please report it.',
      );
    }
  }

  /**
   * Whether the sync can wait until the responses are sent. That is true if it covers only new
   * entries of an established leader, which has to wait for its followers anyway. A sole voter
   * commits by syncing, so it has no response to send before that.
   */
  #canPostponeSync({ hardState, leadership, membership, messagesAfterDurable }: Ready): boolean {
    if (hardState || leadership || membership || messagesAfterDurable.length > 0) return false;
    return this.#leader.isSelf && this.#raft.configuration.voters.length > 1;
  }

  /**
   * Syncs the storage, and then sends the messages that require durability. The storage may call
   * back synchronously or later. In the latter case, `onDurable` requests another flush.
   */
  #sync({ batch, messagesAfterDurable }: Ready): void {
    const { log } = this.#storage;
    const index = log.lastIndex;
    const term = log.termAt(index) ?? 0;
    // This sync also covers the entries of earlier batches.
    this.#unsynced = undefined;
    let isLate = false;
    this.#storage.sync(() => {
      if (messagesAfterDurable.length > 0) this.#sender.send(messagesAfterDurable);
      this.#raft.durable(index, term, batch);
      if (isLate) this.#options.onDurable();
    });
    isLate = true;
  }

  /**
   * Resets the components after a change of role, leader or term. A deposed leader cannot know
   * whether its proposals will be committed, so it rejects them as `in-doubt`.
   */
  #changeLeadership(leadership: NonNullable<Ready['leadership']>): void {
    const { role, leaderId } = leadership;
    if (role === 'candidate' || role === 'pre-candidate') this.campaigns += 1;
    if (role === 'leader' && !this.#leader.isSelf) this.electionsWon += 1;
    if (this.#leader.isSelf && role !== 'leader') {
      this.#responses.rejectAll(this.#proposals.takeAll(), 'in-doubt');
    }
    this.#leader.isSelf = role === 'leader';
    this.#requestMaintenance();
    this.#gate.reset({ leads: this.#leader.isSelf, isNewLeader: leaderId !== this.#leader.id });
    this.#proposer.reset();
    if (leaderId !== this.#leader.id) {
      this.#leader.id = leaderId;
      this.#forwards.failUnlessSentTo(this.#leader.actor);
      this.#hints.notifyAll();
    }
    this.#options.onLeadership(leadership);
  }
}
