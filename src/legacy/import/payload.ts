/**
 * Converts the snapshot in a backup file into command batches for the deprecated `importSnapshot`,
 * which replicates them through the Raft log. `state-machine/commands/import-commands.ts` applies
 * them on the nodes.
 *
 * The snapshot is first loaded into a temporary in-memory store. The payload then consists of one
 * command with the state of each custom state machine, followed by one `set` for each live key.
 */

import { nextTurn, wallClockMs } from '../../base/time/clock.js';
import { BatchWriter } from '../../protocol/batch-writer.js';
import { anyRevision, op } from '../../protocol/command.js';
import { deadlineOf, firstDeadlineId } from '../../protocol/entry.js';
import { EncodedValue } from '../../protocol/value.js';
import { storeBounds } from '../../state-machine/bounds.js';
import { Contents } from '../../state-machine/contents.js';
import { isCommandRecordKey, isRecordKey } from '../../state-machine/keys/once-usage.js';
import { valueBytesOf, valueStartOf } from '../../state-machine/keys/version.js';
import { MachineHost, type Machines } from '../../state-machine/machine-host.js';
import { Pages, reserveStoreMemory } from '../../state-machine/memory/memory.js';
import { storeLimitsOf } from '../../state-machine/settings.js';
import { snapshotReaderOf } from '../../state-machine/snapshot/state-snapshot.js';
import { StoreTime } from '../../state-machine/store-time.js';

/** The contents of a backup file whose checksums have been verified. */
export interface ExportedState {
  /** The names of the custom state machines, keyed by slot (their key in the `machines` option). */
  readonly machines: Readonly<Record<string, string>>;
  readonly parts: Iterable<Uint8Array>;
}

export interface ImportPayload {
  readonly batches: readonly Buffer[];
  /** The total size of the custom state machines' states, in bytes. */
  readonly machineBytes: number;
  /** The total size of the batches that hold idempotency records for custom commands, in bytes. */
  readonly commandBytes: number;
}

interface Command {
  readonly code: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly args?: readonly number[] | undefined;
}

const batchBytes = 2 ** 18;
/** An upper bound for the bytes of headers and arguments in a batch with one command. */
const headerBytesMax = 128;

/**
 * Builds the payload. Yields to the event loop regularly and then calls `check`, which can throw to
 * cancel the work.
 */
export async function payloadOf(state: ExportedState, check: () => void): Promise<ImportPayload> {
  const commands: Command[] = [];
  const hosts = Object.entries(state.machines).map(([slot, name]) => {
    const host = capturingHost((value, version = '') => {
      const key = Buffer.from(JSON.stringify([slot, name, version]));
      commands.push({ code: op.command, key, value });
    });
    return [slot, host] as const;
  });
  const { contents, time } = await readState(state.parts, new Map(hosts), check);
  const batches = [...batchesOf(commands)];
  let commandBytes = 0;
  for (const ofCommands of contents.records.once.commandBytes > 0 ? [false, true] : [false]) {
    for (const batch of batchesOf(setsOf(contents, time, { ofCommands }))) {
      batches.push(batch);
      if (ofCommands) commandBytes += batch.length;
      await nextTurn();
      check();
    }
  }
  const machineBytes = commands.reduce((sum, { value }) => sum + value.length, 0);
  return { batches, machineBytes, commandBytes };
}

/**
 * Reads the snapshot of an export. This avoids `StateMachine`, which would add the code of all
 * commands to what every application parses at startup.
 */
async function readState(
  parts: Iterable<Uint8Array>,
  machines: Machines,
  check: () => void,
): Promise<{ contents: Contents; time: StoreTime }> {
  const settings = storeLimitsOf();
  const contents = new Contents(new Pages(reserveStoreMemory()), settings.keysMax, storeBounds);
  let time = new StoreTime();
  const empty = { settings, contents, machines, bounds: storeBounds };
  const reader = snapshotReaderOf(empty, (restored) => {
    time = restored.time;
  });
  for (const part of parts) {
    reader.write(part);
    await nextTurn();
    check();
  }
  reader.finish();
  return { contents, time };
}

/**
 * Creates a placeholder state machine that only captures its snapshot, because the real module is
 * loaded only by the nodes.
 */
function capturingHost(restore: (state: Uint8Array, version?: string) => void): MachineHost {
  const nothing = (): undefined => undefined;
  return new MachineHost({ apply: nothing, query: nothing, snapshot: () => [], restore });
}

/**
 * Yields a `set` command for each live key. `ofCommands` selects either the idempotency records of
 * custom commands, or all other keys.
 *
 * A key keeps its expiry time or, in an export of data format 2, its remaining time to live. Keys
 * whose lease is tied to a thread are omitted, because those threads no longer exist.
 */
function* setsOf(
  { records, leases }: Contents,
  time: StoreTime,
  { ofCommands }: { readonly ofCommands: boolean },
): Generator<Command> {
  const nowMs = time.run === undefined ? time.nowMs : time.atWallClock(wallClockMs());
  const { all, memory } = records;
  for (let key = records.next(all); key !== 0; key = records.next(all)) {
    const version = records.newest(key);
    if (version === 0) continue;
    const leaseId = records.leaseOf(version);
    const isCommandRecord =
      leaseId !== 0 && isRecordKey(memory, key) && isCommandRecordKey(memory, key);
    if (isCommandRecord !== ofCommands) continue;
    const endsAtMs =
      leaseId < firstDeadlineId ? leases.get(leaseId)?.endsAtMs : deadlineOf(leaseId);
    if (endsAtMs === Number.POSITIVE_INFINITY || (endsAtMs ?? Infinity) <= nowMs) continue;
    const start = valueStartOf(version);
    const value = memory.bytes.subarray(start, start + valueBytesOf(memory, version));
    const args = endsAtMs === undefined ? undefined : [anyRevision, 0, endsAtMs - nowMs];
    yield { code: op.set, key: records.textOf(key), value, args };
  }
}

function* batchesOf(commands: Iterable<Command>): Generator<Buffer> {
  const writer = new BatchWriter({ keyBytesMax: 0xffff, valueBytesMax: 0x7fff_ffff });
  let memory = Buffer.allocUnsafeSlow(batchBytes);
  const finish = (): Buffer =>
    memory.subarray(0, writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 }));
  writer.reset(memory);
  for (const { code, key, value, args } of commands) {
    while (!writer.add(code, key, new EncodedValue(value), args)) {
      yield finish();
      const needed = headerBytesMax + key.length + value.length;
      memory = Buffer.allocUnsafeSlow(Math.max(batchBytes, needed));
      writer.reset(memory);
    }
  }
  yield finish();
}
