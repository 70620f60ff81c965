/**
 * What has happened on a node since its last checkpoint, and how the last attempt to take one went.
 * These are the facts from which `checkpoint-policy.ts` decides when the next one is due.
 *
 * `Checkpoint` calls `recordApplied` for every entry. It brackets each attempt with `beginAttempt`,
 * and `recordSaved` or `recordFull`. An attempt that a newer snapshot overtakes ends with neither.
 * All times are Raft ticks.
 */
import type { CheckpointInputs } from './checkpoint-policy.ts';

/** An amount of applied log. */
export type Applied = CheckpointInputs['unsaved'];

/** How an attempt ended: with a checkpoint, or because the storage ran out of space. */
interface AttemptEnd {
  readonly result: 'saved' | 'full';
  readonly atTick: number;
}

export class CheckpointHistory {
  /** When an entry was last applied. */
  appliedAtTick = 0;
  /** What was applied after the last snapshot. It includes what an attempt in progress covers. */
  readonly #unsaved = { entries: 0, commands: 0, bytes: 0 };
  /** How many of the unsaved entries the last attempt covered. 0 after a successful one. */
  #attemptedEntries = 0;
  /** A node starts as if it had saved a checkpoint very long ago. */
  #lastEnd: AttemptEnd = { result: 'saved', atTick: Number.NEGATIVE_INFINITY };
  /** The last entry with a command for a custom state machine, and when it was applied. */
  #lastCommand = { index: 0, atTick: 0 };
  /** When the last attempt began that was due because the custom state machines were idle. */
  #idleSaveAtTick = Number.NEGATIVE_INFINITY;

  get unsaved(): Applied {
    return this.#unsaved;
  }

  /** When the last attempt ended. */
  get endedAtTick(): number {
    return this.#lastEnd.atTick;
  }

  /** Defined if the last attempt ran out of space. */
  get failure(): CheckpointInputs['failure'] {
    if (this.#lastEnd.result === 'saved') return undefined;
    return { isChanged: this.#unsaved.entries > this.#attemptedEntries };
  }

  /** Defined if a custom state machine has had a command after the snapshot at `snapshotIndex`. */
  unsavedMachines(snapshotIndex: number, nowTick: number): CheckpointInputs['machines'] {
    if (this.#lastCommand.index <= snapshotIndex) return undefined;
    return {
      idleTicks: nowTick - this.#lastCommand.atTick,
      ticksSinceIdleSave: nowTick - this.#idleSaveAtTick,
    };
  }

  recordApplied(bytes: number, commands: number, nowTick: number): void {
    this.appliedAtTick = nowTick;
    this.#unsaved.entries += 1;
    this.#unsaved.commands += commands;
    this.#unsaved.bytes += bytes;
  }

  /** Records the index of the last command for a custom state machine, which may be unchanged. */
  recordLastCommand(index: number, nowTick: number): void {
    if (index > this.#lastCommand.index) this.#lastCommand = { index, atTick: nowTick };
  }

  recordIdleSave(nowTick: number): void {
    this.#idleSaveAtTick = nowTick;
  }

  /** Returns what the attempt covers, for `recordSaved`. */
  beginAttempt(): Applied {
    this.#attemptedEntries = this.#unsaved.entries;
    return { ...this.#unsaved };
  }

  recordSaved(covered: Applied, nowTick: number): void {
    this.#lastEnd = { result: 'saved', atTick: nowTick };
    this.#subtract(covered);
  }

  recordFull(nowTick: number): void {
    this.#lastEnd = { result: 'full', atTick: nowTick };
  }

  /** Records that a snapshot from the leader has replaced the state, so that nothing is unsaved. */
  recordInstalled(): void {
    this.#subtract({ ...this.#unsaved });
  }

  #subtract({ entries, commands, bytes }: Applied): void {
    this.#unsaved.entries -= entries;
    this.#unsaved.commands -= commands;
    this.#unsaved.bytes -= bytes;
    this.#attemptedEntries = 0;
  }
}
