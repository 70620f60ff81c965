/**
 * Records what the custom state machines have acknowledged, and has a replay checked against those
 * records (`replay-check.ts`).
 *
 * Before a node responds to the batches of an entry, it stores a _receipt_ for each batch and each
 * state machine that had commands in it. A receipt has a checksum of the results. On the leader,
 * the last one of an entry also has a checksum of the state, if that is small. Receipts are not
 * replicated or synced, and never affect the state.
 */
import { crc32 } from '../base/runtime/builtins.ts';
import type { LogPosition, PendingEntries, Receipt } from '../protocol/receipt.ts';
import type { MachineHost, Machines } from './machine-host.ts';
import { type MachineIdentity, ReplayCheck, type ReplayEvidence } from './replay-check.ts';
import type { MachineStamp, StoreSettings } from './settings.ts';
import type { StoreTime } from './store-time.ts';

/** The receipts of the custom state machines on disk, and the code that this node has loaded. */
export interface ReceiptStore {
  /** The identity of each state machine, by the key under which it is registered. */
  readonly identities: ReadonlyMap<string, MachineIdentity>;
  /** Reads what all nodes have stored about the entries after this node's snapshot. */
  read(): { receipts: readonly Receipt[]; pending: PendingEntries | undefined };
  /** Appends receipts, and replaces the node's note of its pending entries. */
  write(receipts: readonly Receipt[], pending: PendingEntries | undefined): void;
}

/** The node's log at startup. */
export interface ReplayStart extends Omit<ReplayEvidence, 'receipts' | 'pending'> {
  readonly snapshotIndex: number;
  readonly currentTerm: number;
  /** Identifies this run of the cluster. */
  readonly run: string;
}

interface Tracked {
  readonly id: number;
  readonly host: MachineHost;
  readonly identity: MachineIdentity;
  readonly check: ReplayCheck;
  /** Whether any receipt was found at startup. */
  readonly hasReceipts: boolean;
  /** The receipt of the last batch, if no leader has added a checksum of the state to it. */
  stateless: Receipt | undefined;
}

/** A state checksum needs a snapshot and delays the response, so a larger state gets none. */
const stateBytesMax = 2 ** 18;

export class Receipts {
  /** The index of the last entry that had a command for a state machine, or 0. */
  lastCommandIndex = 0;
  readonly #store: ReceiptStore;
  readonly #start: ReplayStart;
  readonly #machines = new Map<string, Tracked>();
  #unstored: Receipt[] = [];
  #pending: PendingEntries | undefined;
  #settledIndex = 0;
  /** The index of the snapshot from which this node's code has built its state. */
  #since: number;
  /** Whether the node has yet to apply the log that it started with. */
  #isReplaying: boolean;
  /** Whether the node has applied an entry in the term in which it was logged. */
  #hasCaughtUp = false;
  #isOfThisRun = false;

  constructor(store: ReceiptStore, machines: Machines, start: ReplayStart) {
    this.#store = store;
    this.#start = start;
    this.#since = start.snapshotIndex;
    this.#isReplaying = start.lastIndex > start.snapshotIndex;
    const stored = store.read();
    for (const [slot, host] of machines) {
      const id = crc32(slot);
      const identity = store.identities.get(slot) as MachineIdentity;
      const receipts = stored.receipts.filter(({ machine }) => machine === id);
      const check = new ReplayCheck({ slot, host, identity }, { ...start, ...stored, receipts });
      const hasReceipts = receipts.length > 0;
      this.#machines.set(slot, { id, host, identity, check, hasReceipts, stateless: undefined });
    }
  }

  /** Whether a replay of this state machine's commands can be compared with anything. */
  has(slot: string): boolean {
    return this.#machines.get(slot)?.hasReceipts === true;
  }

  /**
   * Whether the replay may still be rejected. Until it is accepted, the node saves no snapshot and
   * stores no receipt, so that the previous code finds the directory as it left it.
   */
  get isChecking(): boolean {
    if (this.#isReplaying) return true;
    for (const { check } of this.#machines.values()) if (check.isUnproven) return true;
    return false;
  }

  /** Whether this node, as the leader, may take responsibility for the log with `stamped`. */
  get mayLead(): boolean {
    return this.#hasCaughtUp && !this.isChecking;
  }

  /** Whether the node has replayed commands, and no leader has logged its code since the open. */
  get needsStamp(): boolean {
    return this.lastCommandIndex > 0 && !this.#isOfThisRun;
  }

  /** Returns the settings with the checksums of this node's code. */
  stamped(settings: StoreSettings): StoreSettings {
    const machines = (settings.machines ?? []).map(([slot, name, version]): MachineStamp => {
      const { identity } = this.#machines.get(slot) as Tracked;
      return [slot, name, version, identity.code, this.#since];
    });
    return { ...settings, machines };
  }

  /** Notes that this node has proposed an entry. Call it before the entry is stored or sent. */
  recordProposal({ index, term }: LogPosition): void {
    const firstIndex = this.#pending?.term === term ? this.#pending.firstIndex : index;
    this.#pending = { term, firstIndex, lastIndex: index, settledIndex: this.#settledIndex };
    this.#store.write([], this.#pending);
  }

  /** Notes that the leader's snapshot at `index` has replaced the state. */
  recordInstall(index: number): void {
    this.#since = index;
    this.#isReplaying = false;
    this.#unstored = [];
    for (const machine of this.#machines.values()) {
      machine.stateless = undefined;
      machine.check.skipTo(index);
    }
  }

  /** Call before any entry is applied. Throws `RAFT_WRONG_MACHINE`, as do the next two methods. */
  beginEntry(entry: LogPosition, settings: StoreSettings, currentTerm: number): void {
    this.#hasCaughtUp ||= entry.term === currentTerm;
    if (!this.isChecking) return;
    // The entries of a later term have replaced whatever is left of the node's own log.
    if (entry.term > this.#start.currentTerm && entry.term === currentTerm) this.#endReplay();
    const applied = { index: entry.index, term: entry.term, settings };
    for (const { check } of this.#machines.values()) check.beginEntry(applied);
  }

  /** Makes and checks the receipts of the batch that has just been applied. */
  endBatch(
    { settings, time }: { readonly settings: StoreSettings; readonly time: StoreTime },
    batch: Pick<Receipt, 'index' | 'term' | 'commands'>,
  ): void {
    const { index, term, commands } = batch;
    this.#isOfThisRun = time.run === this.#start.run;
    for (const machine of this.#machines.values()) {
      const { id, host, identity, check } = machine;
      const checksum = host.takeResultsChecksum();
      if (checksum === undefined) continue;
      const { sum: results, isComparable } = checksum;
      const { code } = identity;
      const configuration = identity.takeConfiguration();
      const made = { index, term, commands, machine: id, code, configuration, results, state: 0 };
      const stored = check.endBatch({ index, term, settings }, made, { isComparable });
      if (stored === undefined) this.#unstored.push(made);
      machine.stateless = stored?.state ? undefined : made;
      this.lastCommandIndex = index;
    }
  }

  /**
   * Stores the receipts of the entry, which its responses have to wait for. `isResponding` is true
   * if clients hear from this node. See `PendingEntries` for `settledIndex`.
   */
  endEntry(
    index: number,
    {
      isResponding,
      settledIndex,
    }: { readonly isResponding: boolean; readonly settledIndex: number },
  ): void {
    this.#settledIndex = settledIndex;
    for (const { check } of this.#machines.values()) check.endEntry(index);
    if (this.#isReplaying && index >= this.#start.lastIndex) this.#endReplay();
    if (this.isChecking) return;
    if (isResponding) this.#addStates();
    const [pending, hasReceipts] = [this.#pending, this.#unstored.length > 0];
    if (!hasReceipts && !(pending && isResponding && this.lastCommandIndex > 0)) return;
    if (pending !== undefined) {
      const firstIndex = Math.max(pending.firstIndex, hasReceipts ? index + 1 : 0);
      this.#pending = { ...pending, firstIndex, settledIndex };
    }
    this.#store.write(this.#unstored, this.#pending);
    this.#unstored = [];
  }

  #endReplay(): void {
    for (const { check } of this.#machines.values()) check.prove();
    this.#isReplaying = false;
  }

  /** The last batch may be in an earlier entry, which this node applied as a follower. */
  #addStates(): void {
    for (const machine of this.#machines.values()) {
      const { host, stateless } = machine;
      machine.stateless = undefined;
      if (stateless === undefined || host.measuredBytes > stateBytesMax) continue;
      const receipt = { ...stateless, state: host.checksumAtOnce(stateBytesMax) };
      const at = this.#unstored.lastIndexOf(stateless);
      this.#unstored[at === -1 ? this.#unstored.length : at] = receipt;
    }
  }
}
