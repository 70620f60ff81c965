/**
 * Builds the settings that a node writes to the log when it becomes leader: the store's limits, and
 * the names and versions of its custom (user-defined) state machines. Logging them ensures that
 * every replica applies an entry by the same rules, whatever its own options are.
 *
 * Also checks at startup that the node's state machine versions are able to replay its stored log.
 */
import { optionError } from '../base/options/options.ts';
import { BatchReader } from '../protocol/batch-reader.ts';
import { op } from '../protocol/command.ts';
import { valueByteLength } from '../protocol/value.ts';
import { loggedMachine } from '../state-machine/commands/logged-machine.ts';
import type { Machines } from '../state-machine/machine-host.ts';
import type { LoggedSettings } from '../state-machine/replay-check.ts';
import {
  currentRules,
  type MachineStamp,
  type StoreLimits,
  type StoreSettings,
  settingsIn,
  storeLimitsOf,
} from '../state-machine/settings.ts';
import type { StateMachine } from '../state-machine/state-machine.ts';
import type { Storage, StoredLog } from '../storage/storage.ts';

/** The space that an entry needs for the rest of the batch that contains the settings. */
const batchOverheadBytes = 256;
/** The space for the two numbers that `Receipts.stamped` adds for each state machine. */
const stampBytes = 32;

/**
 * Returns the settings for this node to log. Throws `RAFT_INVALID_OPTION` if they do not fit into
 * one entry.
 */
export function leaderSettings(
  limits: Partial<StoreLimits>,
  hosts: Machines,
  entryBytesMax: number,
): StoreSettings {
  const machines = Array.from(
    hosts,
    ([slot, host]): MachineStamp => [slot, host.name, host.version],
  );
  const settings = { ...storeLimitsOf(limits), rules: currentRules, machines };
  const byteLength = batchOverheadBytes + stampBytes * hosts.size + valueByteLength(settings);
  if (byteLength <= entryBytesMax) return settings;
  throw optionError(
    'entryBytesMax',
    `'entryBytesMax' (${entryBytesMax}) is too small for the log entry that records the names ` +
      `and versions of the state machines. Set it to at least ${byteLength}.`,
  );
}

/**
 * Throws `RAFT_WRONG_MACHINE` if the log after the snapshot contains a command that the loaded
 * state machines are not allowed to replay. Applying it would throw too, but only after the cluster
 * has opened.
 *
 * Returns the slots (registration keys) of versioned state machines that will replay commands
 * which an earlier release logged without a version.
 */
export function checkReplay(log: StoredLog, machine: StateMachine): string[] {
  const { machines } = machine;
  if (machines.size === 0) return [];
  let { settings } = machine;
  const unversioned = new Set<string>();
  const reader = new BatchReader();
  const check = (slot: string, index: number): void => {
    const logged = loggedMachine({ settings, machines }, slot, index);
    const hasCode = settings.machines?.some((stamp) => stamp[0] === slot && stamp.length > 3);
    if (logged?.version === '' && logged.host.version !== '' && !hasCode) unversioned.add(slot);
  };
  // A term has one leader, so its settings are those of its first entry. Once they match the loaded
  // versions, the rest of the term can be skipped.
  let ownTerm = 0;
  for (const { index, term, kind } of log.headers()) {
    if (index <= log.snapshotIndex || kind !== 'command' || term === ownTerm) continue;
    reader.reset(log.payload(index));
    for (const code of opsOf(reader)) {
      if (code === op.clock) settings = settingsIn(reader) ?? settings;
      if (code === op.command) check(reader.key(), index);
      if (code === op.adopt) for (const slot of machines.keys()) check(slot, index);
    }
    if (hasVersionsOf(settings, machines)) ownTerm = term;
  }
  return [...unversioned];
}

/** Returns the settings after the snapshot. A leader's are in the first command of its term. */
export function loggedSettings(log: StoredLog): LoggedSettings[] {
  const found: LoggedSettings[] = [];
  const reader = new BatchReader();
  let lastTerm = 0;
  for (const { index, term, kind } of log.headers()) {
    if (index <= log.snapshotIndex || kind !== 'command' || term === lastTerm) continue;
    reader.reset(log.payload(index));
    const first = opsOf(reader).next().value;
    const settings = first === op.clock ? settingsIn(reader) : undefined;
    if (settings !== undefined) found.push({ index, term, settings });
    if (first !== undefined) lastTerm = term;
  }
  return found;
}

function* opsOf(reader: BatchReader): Generator<number> {
  while (reader.nextBatch()) while (reader.nextCommand()) yield reader.op;
}

/** Whether the settings name the loaded version of every state machine. `''` means no version. */
function hasVersionsOf({ machines: stamps = [] }: StoreSettings, machines: Machines): boolean {
  const logged = new Map(stamps.map(([slot, , version]) => [slot, version]));
  return [...machines].every(([slot, { version }]) => version === (logged.get(slot) ?? ''));
}

/**
 * Trims the entries that the snapshot covers if there are custom state machines, because they may
 * be meant for earlier code. A node that lags or joins then receives the snapshot instead.
 */
export function trimEarlierVersions(storage: Storage, machines: Machines): void {
  const { snapshotIndex, firstIndex } = storage.log;
  if (machines.size > 0 && snapshotIndex >= firstIndex) storage.trim(snapshotIndex);
}
