/**
 * Ensures that changed code of a custom state machine never replays commands unchecked. A restart
 * rebuilds the state from the log, so changed code could otherwise produce a different state from
 * the one that clients were told about.
 *
 * The log says whose commands are whose. A leader's settings contain a checksum of its code
 * (`MachineStamp`), and it logs them only after it has checked its own replay. The code is
 * therefore responsible for the commands that follow, and also for those that it has replayed:
 *
 *     snapshot │ code A, commands │ code B since the snapshot, commands
 *              └────────── B replays all of these unchecked, A none ──┘
 *
 * A node replays the commands of any other code only if receipts (`receipts.ts`) prove that every
 * result and the final state are the same. Its own code needs no proof, because receipts can be
 * lost, and because equal states need not give equal snapshots.
 */
import { RaftError } from '../base/errors.ts';
import { describe } from '../base/options/options.ts';
import {
  isPending,
  type LogPosition,
  type PendingEntries,
  type Receipt,
} from '../protocol/receipt.ts';
import type { MachineHost } from './machine-host.ts';
import type { MachineStamp, StoreSettings } from './settings.ts';

/** Identifies the code of a state machine. See `replica/node/machine-identity.ts`. */
export interface MachineIdentity {
  /** The checksum of its modules, and of the files that they read. */
  readonly code: number;
  /** The checksum that receipts of data format 8 have for the same code, if that is known. */
  readonly format8Code?: number | undefined;
  /** Whether some modules may be missing from `code`. A replay is then always compared. */
  readonly isPartial: boolean;
  /** Returns a checksum of the variables read at startup, and by commands since the last call. */
  takeConfiguration(): number;
}

/** The settings that a leader has logged, and the position of their entry. */
export interface LoggedSettings extends LogPosition {
  readonly settings: StoreSettings;
}

/** What a node knows at startup about the entries that it has yet to apply. */
export interface ReplayEvidence {
  /** The last index of the node's log, and the term of any entry in it. */
  readonly lastIndex: number;
  readonly termAt: (index: number) => number | undefined;
  readonly logged: readonly LoggedSettings[];
  /** The receipts of all nodes for one state machine. */
  readonly receipts: readonly Receipt[];
  readonly pending: PendingEntries | undefined;
}

/** The entry that is being applied, and the settings that are in force. */
export interface AppliedEntry extends LogPosition {
  readonly settings: StoreSettings;
}

/**
 * How the commands of an entry are checked:
 *
 * - `declared`: not at all, because the code lists their version in `replays`.
 * - `own`: they belong to this code, and are compared only if its configuration has changed.
 * - `unknown`: an earlier release logged them, and nothing shows that the code has changed, so they
 *   are compared with any receipts that exist.
 * - `new`: other code logged them, but has not acknowledged them.
 * - `foreign`: other code may have acknowledged them, so receipts must prove the replay.
 */
type Standing = 'declared' | 'own' | 'unknown' | 'new' | 'foreign';

/** Checks the replay of one state machine. Its methods throw `RAFT_WRONG_MACHINE`. */
export class ReplayCheck {
  readonly #slot: string;
  readonly #host: MachineHost;
  readonly #identity: MachineIdentity;
  readonly #lastIndex: number;
  readonly #pending: PendingEntries | undefined;
  /** The stamps in the log that name their code, newest first. */
  readonly #claims: (LogPosition & { readonly code: number; readonly since: number })[] = [];
  /** The receipts that have yet to be used, by log index. */
  readonly #receipts = new Map<number, Receipt[]>();
  /** The last entry of this node's log whose receipt has a checksum of the state, or 0. */
  readonly #lastStateIndex: number = 0;
  /** The receipt of the last `foreign` batch, until the state has been compared with it. */
  #unproven: { readonly receipt: Receipt; readonly version: string } | undefined;
  /** Whether the receipts show that an earlier release ran other code. */
  readonly #hasChangedSinceFormat8: boolean;
  /** Whether `own` commands are compared too. */
  #isInDoubt: boolean;

  constructor(
    machine: { slot: string; host: MachineHost; identity: MachineIdentity },
    { lastIndex, termAt, logged, receipts, pending }: ReplayEvidence,
  ) {
    this.#slot = machine.slot;
    this.#host = machine.host;
    this.#identity = machine.identity;
    this.#isInDoubt = machine.identity.isPartial;
    this.#lastIndex = lastIndex;
    const { code: ownCode, format8Code } = machine.identity;
    this.#hasChangedSinceFormat8 =
      format8Code !== undefined &&
      receipts.length > 0 &&
      !receipts.some(({ code }) => code === format8Code || code === ownCode);
    for (const { index, term, settings } of logged.toReversed()) {
      const [, , , code, since = index] = this.#stampIn(settings) ?? [];
      if (code !== undefined) this.#claims.push({ index, term, code, since });
    }
    // A later leader may have responded to a retry of a pending command.
    const isOvertaken = (this.#claims[0]?.term ?? 0) > (pending?.term ?? 0);
    this.#pending = isOvertaken ? undefined : pending;
    for (const receipt of receipts) {
      const { index, term, state } = receipt;
      this.#receipts.getOrInsertComputed(index, () => []).push(receipt);
      const isNewer = index > this.#lastStateIndex && termAt(index) === term;
      if (state !== 0 && isNewer) this.#lastStateIndex = index;
    }
  }

  /** Whether the state is the result of a replay that may still be rejected. */
  get isUnproven(): boolean {
    return this.#unproven !== undefined;
  }

  /** Completes the proof before an entry that could change the state without a receipt. */
  beginEntry(entry: AppliedEntry): void {
    if (this.isUnproven && this.#standingOf(entry) !== 'foreign') this.prove();
  }

  /**
   * Checks the outcome of a batch. Returns the stored receipt if that makes a new one unnecessary.
   * Unless the results are comparable, only the state is compared.
   */
  endBatch(
    entry: AppliedEntry,
    made: Receipt,
    { isComparable }: { readonly isComparable: boolean },
  ): Receipt | undefined {
    const standing = this.#standingOf(entry);
    const version = this.#stampIn(entry.settings)?.[2] ?? '';
    const stored = this.#receiptFor(entry, made.commands);
    if (stored === undefined) {
      if (standing !== 'foreign') return undefined;
      throw this.#refusal({ index: made.index, version }, 'has no receipt to be checked against');
    }
    if (standing === 'own') this.#isInDoubt ||= stored.configuration !== made.configuration;
    if (standing === 'declared' || (standing === 'own' && !this.#isInDoubt)) {
      return stored.code === made.code ? stored : undefined;
    }
    const facts = { index: made.index, version, isKnown: standing === 'foreign' };
    if (isComparable && stored.results !== made.results)
      throw this.#refusal(facts, differentResult);
    if (standing === 'foreign') this.#unproven = { receipt: stored, version };
    else if (this.#hasOtherState(stored)) throw this.#refusal(facts, differentState);
    return standing === 'foreign' || stored.code === made.code ? stored : undefined;
  }

  endEntry(index: number): void {
    if (this.#receipts.size > 0) this.#receipts.delete(index);
  }

  /** Forgets the replay, because the leader's snapshot at `index` has replaced the state. */
  skipTo(index: number): void {
    this.#unproven = undefined;
    for (const at of this.#receipts.keys()) if (at <= index) this.#receipts.delete(at);
  }

  /** Compares the state with the receipt of the last `foreign` batch, if there was one. */
  prove(): void {
    if (this.#unproven === undefined) return;
    const { receipt, version } = this.#unproven;
    const facts = { index: receipt.index, version };
    if (receipt.state === 0) {
      throw this.#refusal(facts, 'may give a different state, which cannot be checked');
    }
    if (this.#stateChecksum() !== receipt.state) throw this.#refusal(facts, differentState);
    this.#unproven = undefined;
  }

  #standingOf(entry: AppliedEntry): Standing {
    const { index, term } = entry;
    const [, , version = '', logged] = this.#stampIn(entry.settings) ?? [];
    if (this.#host.vouchesFor(version)) return 'declared';
    const { code } = this.#identity;
    const claimed = this.#claimOf(index);
    if ((claimed ?? logged) === code) return 'own';
    if ((claimed ?? logged) === undefined)
      return this.#hasChangedSinceFormat8 ? 'foreign' : 'unknown';
    const receipts = this.#receipts.get(index)?.filter((one) => one.term === term) ?? [];
    // This node's log may end before the stamp of the leader that first applied the entry.
    const isAppliedByOwnCode = receipts.length > 0 && receipts.every((one) => one.code === code);
    if (claimed === undefined && isAppliedByOwnCode) return 'own';
    return isPending(this.#pending, entry) ? 'new' : 'foreign';
  }

  /** Returns the code of the last leader that has replayed this entry, if any has. */
  #claimOf(index: number): number | undefined {
    if (index > this.#lastIndex) return undefined;
    return this.#claims.find((claim) => claim.since < index && index <= claim.index)?.code;
  }

  /** Prefers a receipt of the code that is responsible for the entry, and one with a state. */
  #receiptFor({ index, term, settings }: AppliedEntry, commands: number): Receipt | undefined {
    const receipts = this.#receipts.get(index);
    if (receipts === undefined) return undefined;
    const owner = this.#claimOf(index) ?? this.#stampIn(settings)?.[3];
    const rankOf = ({ code, state }: Receipt): number =>
      (code === owner ? 2 : 0) + Math.sign(state);
    return receipts
      .filter((one) => one.term === term && one.commands === commands)
      .sort((a, b) => rankOf(b) - rankOf(a))[0];
  }

  /**
   * Compares the state without insisting on proof, since the code itself may be unchanged. A node
   * that lagged receives the later entries from the leader, and compares each of them.
   */
  #hasOtherState(stored: Receipt): boolean {
    if (stored.state === 0 || stored.index < this.#lastStateIndex) return false;
    const state = this.#stateChecksum();
    // Snapshots that differ on every call say nothing about the state.
    return state !== stored.state && state === this.#stateChecksum();
  }

  /** There is no size limit here, so that a state that has become larger counts as different. */
  #stateChecksum(): number {
    return this.#host.checksumAtOnce(Number.POSITIVE_INFINITY);
  }

  #stampIn({ machines }: StoreSettings): MachineStamp | undefined {
    return machines?.find((stamp) => stamp[0] === this.#slot);
  }

  /** `isKnown` is false if the checksums do not confirm that the code has changed. */
  #refusal(
    { index, version, isKnown = true }: { index: number; version: string; isKnown?: boolean },
    problem: string,
  ): RaftError {
    const slot = this.#slot;
    const which = slot === '' ? "the 'stateMachine'" : `the state machine ${describe(slot)}`;
    const message =
      `The code or configuration of ${which} has changed since its last snapshot` +
      `${isKnown ? '' : ', or its apply() is not deterministic'}: replaying log entry ${index} ` +
      `${problem}. To keep the acknowledged state, open the store once with the previous code and ` +
      'configuration, call close(), and then start the new code. To apply the old commands with the ' +
      `current code instead, give it a new 'version' and add ${describe(version)} to its 'replays' ` +
      'list. If the other nodes are running, replace this node instead.';
    return new RaftError('RAFT_WRONG_MACHINE', message, { details: { index, machine: slot } });
  }
}

const differentResult = 'gives a different result than it originally did';
const differentState = 'gives a different snapshot than it originally did';
