/**
 * Checks that replaying the log reproduces what the custom state machines acknowledged, even if
 * their code has changed without a new `version`. A restart rebuilds their state from the log, so
 * changed code could silently produce a different state from the one that clients were told about.
 *
 * Before a node responds to a batch, it stores a _receipt_ for each state machine that had commands
 * in it: checksums of the source code, of its configuration, of the results and, if it is small, of
 * the state. A node that replays the batch with different code or configuration compares its own
 * results and state with the receipt, and throws if they differ. Unchanged code is not checked,
 * because equal states need not give equal snapshots. Receipts are not replicated, and never affect
 * the state.
 */
import { RaftError } from '../base/errors.js';
import { describe } from '../base/options/options.js';
import { crc32 } from '../base/runtime/builtins.js';
import type { Receipt } from '../protocol/receipt.js';
import type { MachineHost, Machines } from './machine-host.js';
import type { StoreSettings } from './settings.js';

/** Identifies the code of a state machine. See `replica/node/machine-source.ts`. */
export interface MachineSource {
  readonly checksum: number;
  readonly configuration: number;
  /**
   * Whether the behaviour may depend on something that the checksums do not cover. The results of a
   * replay are then always compared.
   */
  readonly isPartial: boolean;
}

export interface ReceiptParts {
  /** The receipts of all nodes for the entries that this node has yet to apply. */
  readonly stored: Iterable<Receipt>;
  /** The source of each state machine, by the key under which it is registered. */
  readonly sources: ReadonlyMap<string, MachineSource>;
  readonly store: (receipt: Receipt) => void;
  readonly nowMs: () => number;
}

/** The position of a batch in the log. */
type BatchPosition = Pick<Receipt, 'index' | 'term' | 'commands'>;

/**
 * A state checksum needs a snapshot and delays the response, so it is taken only for a state of up
 * to `bytes`, and only for this `share` of the node's time, averaged over `windowMs`.
 */
const stateBudget = { bytes: 2 ** 18, share: 1 / 20, windowMs: 4_000 } as const;

export class Receipts {
  /** Whether this node is the leader. Only the leader takes checksums of the state. */
  isLeader: () => boolean = () => false;
  readonly #parts: ReceiptParts;
  /** The stored receipts that have yet to be checked, by `nameOf`. */
  readonly #ahead = new Map<string, Receipt>();
  /** The newest stored receipt of each state machine, by `Receipt.machine`. */
  readonly #newest = new Map<number, Receipt>();
  /** Like `#newest`, among the receipts that are checked. */
  readonly #lastToCheck = new Map<number, Receipt>();
  readonly #ids: ReadonlyMap<string, number>;
  /** The time before which the budget allows no state checksum. */
  #nextStateAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ReceiptParts) {
    this.#parts = parts;
    this.#ids = new Map(Array.from(parts.sources.keys(), (slot) => [slot, crc32(slot)]));
    const sources = new Map(Array.from(parts.sources, ([slot, source]) => [crc32(slot), source]));
    for (const receipt of parts.stored) {
      const source = sources.get(receipt.machine);
      keepNewer(this.#newest, receipt);
      if (source === undefined || !(source.isPartial || hasChanged(source, receipt))) continue;
      keepNewer(this.#lastToCheck, receipt);
      // Several nodes have a receipt for the same batch. Prefer the one with a state checksum.
      const name = nameOf(receipt, receipt.machine);
      if (!this.#ahead.get(name)?.state) this.#ahead.set(name, receipt);
    }
  }

  /** Whether a replay of this state machine's commands can be checked. */
  has(slot: string): boolean {
    return this.#newest.has(crc32(slot));
  }

  /** The last receipt that will be checked, for each state machine that has one. */
  get lastToCheck(): Receipt[] {
    return [...this.#lastToCheck.values()];
  }

  /**
   * Stores or checks the receipts of the batch that has just been applied. Throws
   * `RAFT_WRONG_MACHINE` if the batch had another effect when it was first applied.
   */
  endBatch(
    { machines, settings }: { machines: Machines; settings: StoreSettings },
    batch: BatchPosition,
  ): void {
    for (const [slot, host] of machines) {
      const results = host.takeResultsChecksum();
      if (results === undefined) continue;
      const source = this.#parts.sources.get(slot) as MachineSource;
      const machine = this.#ids.get(slot) as number;
      const stored = this.#ahead.size > 0 ? this.#take(nameOf(batch, machine)) : undefined;
      if (stored !== undefined) {
        const version = settings.machines?.find(([name]) => name === slot)?.[2] ?? '';
        if (host.vouchesFor(version)) continue;
        const problem = this.#problemWith(stored, { host, source, results });
        if (problem === undefined) continue;
        const isKnown = hasChanged(source, stored);
        throw changedCode({ slot, version, index: batch.index, isKnown }, problem);
      }
      const newest = this.#newest.get(machine);
      if (newest !== undefined && compare(batch, newest) <= 0) continue;
      this.#parts.store({
        index: batch.index,
        term: batch.term,
        commands: batch.commands,
        machine,
        source: source.checksum,
        configuration: source.configuration,
        results,
        state: this.#stateChecksumIfCheap(host),
      });
    }
  }

  #take(name: string): Receipt | undefined {
    const receipt = this.#ahead.get(name);
    this.#ahead.delete(name);
    return receipt;
  }

  #problemWith(
    stored: Receipt,
    { host, source, results }: { host: MachineHost; source: MachineSource; results: number },
  ): string | undefined {
    if (results !== stored.results) return 'gives a different result than it originally did';
    if (!hasChanged(source, stored)) return undefined;
    // There is no size limit here, so that a state that has become larger counts as different.
    const state = stored.state && host.checksumAtOnce(Number.POSITIVE_INFINITY);
    if (state && state !== stored.state) return 'gives a different snapshot than it originally did';
    // The snapshots could not be compared. That is acceptable if the state machine has a version,
    // because keeping it declares that commands have the same effect. Changed code without a
    // version must have its state verified at least at the last receipt.
    const isLast = compare(stored, this.#lastToCheck.get(stored.machine) as Receipt) === 0;
    if (state || !isLast || host.version !== '' || source.checksum === stored.source) return;
    return 'may give a different state, which cannot be checked';
  }

  #stateChecksumIfCheap(host: MachineHost): number {
    if (host.measuredBytes > stateBudget.bytes || !this.isLeader()) return 0;
    const beganMs = this.#parts.nowMs();
    if (beganMs < this.#nextStateAtMs) return 0;
    const checksum = host.checksumAtOnce(stateBudget.bytes);
    const costMs = (this.#parts.nowMs() - beganMs) / stateBudget.share;
    this.#nextStateAtMs = Math.max(this.#nextStateAtMs, beganMs - stateBudget.windowMs) + costMs;
    return checksum;
  }
}

/** Whether a receipt was stored for other code or another configuration. */
function hasChanged(source: MachineSource, receipt: Receipt): boolean {
  return source.checksum !== receipt.source || source.configuration !== receipt.configuration;
}

/** Orders batches by age. The term comes first, because a power failure can undo entries. */
function compare(a: BatchPosition, b: BatchPosition): number {
  return a.term - b.term || a.index - b.index || a.commands - b.commands;
}

function keepNewer(byMachine: Map<number, Receipt>, receipt: Receipt): void {
  const kept = byMachine.get(receipt.machine);
  if (kept === undefined || compare(receipt, kept) > 0) byMachine.set(receipt.machine, receipt);
}

function nameOf({ index, term, commands }: BatchPosition, machine: number): string {
  return `${index} ${term} ${commands} ${machine}`;
}

/**
 * Creates the error for a replay that differs from its receipt. `isKnown` is true if the checksums
 * confirm that the code or configuration has changed.
 */
function changedCode(
  facts: { slot: string; version: string; index: number; isKnown: boolean },
  problem: string,
): RaftError {
  const { slot, version, index, isKnown } = facts;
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
