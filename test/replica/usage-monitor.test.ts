/**
 * Tests when a leader warns that idempotency records are filling the store. The tests use stubs,
 * because real stores of this size are too large to build. An idempotency record is the stored
 * result of a write that had an idempotency key (`once`). The records of `submit()`, which sends a
 * command to a custom state machine, have a separate allowance of space.
 */
import test from 'ava';
import { UsageMonitor } from '../../src/replica/usage-monitor.ts';

const mebi = 2 ** 20;
const keysMax = 2 ** 23;
const recordBytes = 128;

/** Returns the reported number of records that fit, or `undefined` if there is no report. */
function reportOf({ writes = 0, commands = 0, otherKeys = 0, otherBytes = 0, machineBytes = 0 }) {
  const count = writes + commands;
  const once = { count, byteLength: count * recordBytes, commandBytes: commands * recordBytes };
  const size = count + otherKeys;
  const byteLength = once.byteLength + otherBytes;
  const records = {
    ...{ once, size, byteLength, countedBytes: byteLength - once.commandBytes },
    leased: { size: count },
    memory: { touchedCount: 0, usedBytes: 0, shared: { maxByteLength: 4_096 * mebi } },
    history: { limits: { historyBytesMax: 0 } },
  };
  const machine = { records, size, byteLength: byteLength + machineBytes, readableTerm: 1 };
  const notices = [];
  const options = {
    self: { id: 'n1' },
    members: { ids: ['n1'], slotCount: 1, slotOf: () => 0 },
    raft: { role: 'leader', ticks: 0 },
    storage: {},
    limits: { storeBytesMax: 1_792 * mebi },
    machine: { ...machine, settings: { keysMax } },
    usage: { onWarning: (notice) => notices.push(notice) },
  };
  new UsageMonitor(options, { requestMeasurement: () => false }).measure();
  return notices.find(({ kind }) => kind === 'once-records')?.countMax;
}

test('the warning is sent when idempotency records use half of the key limit that remains after other data', (t) => {
  t.is(reportOf({ writes: keysMax / 2 - 1 }), undefined);
  t.is(reportOf({ writes: keysMax / 2 }), keysMax);
  t.is(reportOf({ commands: keysMax / 4, otherKeys: keysMax / 2 }), keysMax / 2);
  t.is(reportOf({ writes: 1_000, otherKeys: keysMax - 1_000 }), undefined);
});

test('a large custom state machine reduces the space for idempotency records, so the warning comes earlier', (t) => {
  const writes = (256 * mebi) / recordBytes;

  t.is(reportOf({ writes: writes - 1, machineBytes: 1_280 * mebi }), undefined);
  t.is(reportOf({ writes, machineBytes: 1_280 * mebi }), 2 * writes);
});

test('in a full store, the warning is sent when the records of submit() use half of their separate allowance', (t) => {
  const commands = (32 * mebi) / recordBytes;

  t.is(reportOf({ commands: commands - 1, otherBytes: 1_792 * mebi }), undefined);
  t.is(reportOf({ commands, otherBytes: 1_792 * mebi }), 2 * commands);
});
