/**
 * The replicated settings of the store's state machine: every input of `apply` that is neither a
 * command nor a constant.
 *
 *     a node's options ──> its first batch as leader ──> log ──> state of all nodes ──> snapshot
 *
 * Because settings travel through the log, a changed option takes effect at the same index on every
 * node, and a replay uses the settings that were in force at the time.
 *
 * The constants and the code in `state-machine/` affect results too. They are versioned by the
 * setting `rules`, the number of the data format whose behavior applies to the following entries.
 */
import { RaftError } from '../base/errors.ts';
import { checkOption, integer } from '../base/options/options.ts';
import type { BatchReader } from '../protocol/batch-reader.ts';
import { decodeValue } from '../protocol/value.ts';

export interface StoreLimits {
  /** The maximum number of client sessions. */
  readonly sessionsMax: number;
  /**
   * How many serial numbers a client may have in flight. A number this far below the newest is
   * treated as finished long ago, even if the client is still waiting for its response.
   */
  readonly serialWindowMax: number;
  /** A session expires after this long without a batch. */
  readonly sessionTtlMs: number;
  /**
   * The maximum number of evicted session names to remember. At this limit, new names are rejected.
   */
  readonly evictedNamesMax: number;
  /** The maximum number of keys. A `set` that would add another one has the outcome `full`. */
  readonly keysMax: number;
}

/**
 * Identifies the code of a custom state machine. `slot` is the name under which it is configured.
 * `name` and `version` are what it declares, or empty strings.
 *
 * From data format 9 on, a leader with a data directory adds `code`, the checksum of its code, and
 * `since`, the index after which that code has applied every entry (`replay-check.ts`).
 */
export type MachineStamp = readonly [
  slot: string,
  name: string,
  version: string,
  code?: number,
  since?: number,
];

export interface StoreSettings extends StoreLimits {
  /** The data format whose rules govern how entries are applied. Absent before data format 4. */
  readonly rules?: number;
  /** The custom state machines that the leader had. Absent before data format 4. */
  readonly machines?: readonly MachineStamp[];
}

/**
 * The rules version of this release. Increase it, along with the data format, when a command is
 * added or its result changes. Entries logged under earlier rules must keep their results, even
 * rejections, which `test/state-machine/rules.test.ts` checks.
 */
export const currentRules = 9;

/** Logs before data format 4 were written with these defaults, so they must never change. */
const limits = {
  sessionsMax: integer({ min: 1, default: 10_000 }),
  serialWindowMax: integer({ min: 1, default: 65_536 }),
  sessionTtlMs: integer({ min: 1, default: 86_400_000 }),
  evictedNamesMax: integer({ min: 1, default: 2 ** 23 }),
  keysMax: integer({ min: 1, max: 2 ** 23, default: 2 ** 23 }),
} as const;

/**
 * Validates the limits, fills in the defaults, and drops all other properties. Throws
 * `RAFT_INVALID_OPTION`.
 */
export function storeLimitsOf(given: Partial<StoreLimits> = {}): StoreLimits {
  const names = Object.keys(limits) as (keyof StoreLimits)[];
  const entries = names.map((name) => [name, checkOption(limits[name], name, given[name])]);
  return Object.fromEntries(entries) as StoreLimits;
}

/**
 * Returns the settings in an `op.clock` command, or `undefined` if it has none. Throws
 * `RAFT_STORAGE_NEWER` if they require newer rules than this release knows.
 */
export function settingsIn(command: BatchReader): StoreSettings | undefined {
  const settings = command.valueEnd > command.keyEnd ? decode(command) : undefined;
  if (settings === undefined || settings.rules <= currentRules) return settings;
  throw new RaftError(
    'RAFT_STORAGE_NEWER',
    `The log contains entries in data format ${settings.rules}, but this release of balsa supports ` +
      `formats only up to ${currentRules}. Use the release that wrote them, or a later one.`,
    { details: { version: settings.rules } },
  );
}

function decode({ bytes, keyEnd, valueEnd }: BatchReader): Required<StoreSettings> | undefined {
  try {
    const found = decodeValue(bytes, keyEnd, valueEnd) as Required<StoreSettings>;
    const { rules, machines } = found;
    const isSound = Number.isInteger(rules) && machines.every(Array.isArray);
    return isSound ? { ...storeLimitsOf(found), rules, machines } : undefined;
  } catch {
    // No leader wrote these bytes. Throwing would stop every node at this entry permanently.
    return undefined;
  }
}
