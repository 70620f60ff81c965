/**
 * The replicated settings: every input of `apply` that is neither a command nor a constant.
 *
 *     options of a node ──> its first batch as a leader ──> log ──> state of all nodes ──> snapshot
 *
 * So a changed option takes effect at one index, and a replay uses the settings of its time. The
 * constants and the code of `store/` belong to `rules`.
 */
import { RaftError } from '../base/errors.js';
import { checkOption, whole } from '../base/options/options.js';
import type { BatchReader } from '../protocol/command.js';
import { decodeValue } from '../protocol/value.js';

export interface StoreLimits {
  /** Clients that are remembered. */
  readonly sessionsMax: number;
  /**
   * Serial numbers that a client may have under way. A number this far below the newest counts as
   * answered long ago, even if the client still waits for it.
   */
  readonly serialWindowMax: number;
  /** A session ends after this time without a batch. */
  readonly sessionTtlMs: number;
  /** Evicted names that are remembered. No new name is accepted then. */
  readonly evictedNamesMax: number;
  /** The most keys. A `set` of one more ends as `full`. */
  readonly keysMax: number;
}

/** The code of a custom machine. A name or version that it does not state is empty. */
export type MachineStamp = readonly [slot: string, name: string, version: string];

export interface StoreSettings extends StoreLimits {
  /** The data format by whose rules entries are applied. Absent: one before 4. */
  readonly rules?: number;
  /** The machines that the leader had. Absent before data format 4. */
  readonly machines?: readonly MachineStamp[];
}

/**
 * Raise it, with the data format, when a command is added or gets another result. Entries of earlier
 * rules must keep theirs, even a refusal, as `test/state-machine/rules.test.ts` checks.
 */
export const presentRules = 7;

/** Logs before data format 4 were written with these defaults, so they must never change. */
const limits = {
  sessionsMax: whole({ min: 1, default: 10_000 }),
  serialWindowMax: whole({ min: 1, default: 65_536 }),
  sessionTtlMs: whole({ min: 1, default: 86_400_000 }),
  evictedNamesMax: whole({ min: 1, default: 2 ** 23 }),
  keysMax: whole({ min: 1, max: 2 ** 23, default: 2 ** 23 }),
} as const;

/** Fills in the defaults, and leaves all other members out. Throws `RAFT_INVALID_OPTION`. */
export function storeLimitsOf(given: Partial<StoreLimits> = {}): StoreLimits {
  const names = Object.keys(limits) as (keyof StoreLimits)[];
  const entries = names.map((name) => [name, checkOption(limits[name], name, given[name])]);
  return Object.fromEntries(entries) as StoreLimits;
}

/** The settings in an `op.clock`; `undefined` if it has none. Throws `RAFT_STORAGE_NEWER`. */
export function settingsIn(command: BatchReader): StoreSettings | undefined {
  const settings = command.valueEnd > command.keyEnd ? decode(command) : undefined;
  if (settings === undefined || settings.rules <= presentRules) return settings;
  throw new RaftError(
    'RAFT_STORAGE_NEWER',
    `the log has entries of data format ${settings.rules}; this release of balsa applies formats ` +
      `up to ${presentRules}. Use the release that wrote them, or a later one`,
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
    // No leader wrote these bytes. An error would stop every node at this entry, for ever.
    return undefined;
  }
}
