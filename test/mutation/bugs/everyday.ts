/** Bugs that ordinary applications trigger, with long scans, locks, TTLs or a full store. */
import type { FaultSpec, PlannedFault } from '../../../src/lab/faults/fault.ts';
import type { PlannedProgram, Scenario } from '../../../src/lab/sim/scenario.ts';
import type { Mutant } from '../mutant.ts';
import { base } from '../plan.ts';

const release = 'balsa, release 8a61e6b';

const weekMs = 7 * 86_400_000;

/** Runs one program for three seconds, on nodes that pause applying after every third key. */
function running(kind: PlannedProgram['kind'], ...faults: PlannedFault[]): Scenario {
  return {
    ...base,
    options: { ...base.options, applyStepsMax: 3, keptResponseBytes: 2 ** 17 },
    operations: [],
    programs: [{ kind, count: 20, valueBytes: 0, pauseMs: 200 }],
    faults,
    safetyMs: 3_000,
  };
}

function during(at: number, until: number, fault: FaultSpec): PlannedFault {
  return { at, until, fault };
}

const restart = during(1_000, 2_000, { kind: 'process-exit', isReboot: false });
const weekLater = during(1_500, 1_501, { kind: 'calendar-jump', byMs: weekMs });
const threadExits = [600, 1_100, 1_600, 2_100].map((at) => {
  return during(at, at + 10, { kind: 'thread-exit', client: 1 });
});

/** Scans a table of three pages, on nodes that keep old revisions only when asked to. */
const scanned: Scenario = {
  ...running('table'),
  options: {
    ...base.options,
    store: { historyBytes: 0 },
    entryBytesMax: 2 ** 17,
    logBytesMax: 2 ** 23,
    checkpointBytes: 2 ** 21,
    bulkBytes: 2 ** 20,
  },
  programs: [{ kind: 'table', count: 16, valueBytes: 48_000, pauseMs: 500 }],
};

const filled: Scenario = {
  ...running('filling'),
  options: { ...base.options, storeBytesMax: 2 ** 14, keptResponseBytes: 2 ** 17 },
  programs: [{ kind: 'filling', count: 20, valueBytes: 500, pauseMs: 400 }],
};

export const everyday: readonly Mutant[] = [
  {
    id: 'history-not-held',
    pitfall: 59,
    title: 'a burst of writes compacts the revision that an active scan is still reading',
    seen: release,
    scenario: scanned,
    edits: [
      {
        file: 'replica/watches/history-holds.ts',
        find: 'history.held = Math.min(lowerBound, this.#oldestRevision);',
        replace: '',
      },
    ],
  },
  {
    id: 'full-store-refuses-all',
    pitfall: 60,
    title: 'a full store also rejects range deletes, which would free space',
    seen: release,
    scenario: filled,
    edits: [
      {
        file: 'state-machine/commands/dispatch.ts',
        find: 'if (command.op === op.deleteSpan)',
        replace:
          'if (command.op === op.deleteSpan && state.contents.records.byteLength > 15_000) ' +
          'return void response.push(outcome.full); if (command.op === op.deleteSpan)\n',
      },
    ],
  },
  {
    id: 'downtime-not-counted',
    pitfall: 53,
    title: 'the time during which the store was closed does not count toward TTLs',
    seen: `${release}; etcd-io/etcd #9395, #13294`,
    scenario: running('deadlines', restart),
    edits: [
      {
        file: 'state-machine/store-time.ts',
        find: 'const nowMs = this.atWallClock(clockMs + offsetMs);',
        replace: 'const nowMs = this.nowMs || this.atWallClock(clockMs + offsetMs);',
      },
    ],
  },
  {
    id: 'expiry-needs-a-write',
    pitfall: 53,
    title: 'expired keys are deleted only when a client writes to the store',
    seen: 'any store whose clock advances only with commands',
    scenario: running('deadlines'),
    edits: [
      {
        file: 'replica/leases/lease-expiry.ts',
        find: 'if (!isOver && !orphans?.length)',
        replace: 'if (!orphans?.length)',
      },
    ],
  },
  {
    id: 'expired-until-swept',
    pitfall: 53,
    title: "a node keeps returning an expired key until the key's deletion is applied",
    seen: 'redis/redis #187; denoland/denokv #79',
    scenario: running('deadlines'),
    edits: [
      {
        file: 'replica/reads.ts',
        find: 'this.#parts.machine.mustWait(batch, askedMs)',
        replace: 'false',
      },
    ],
  },
  {
    id: 'expired-in-memory',
    pitfall: 53,
    title: 'a read from shared memory returns a key that has already expired',
    seen: 'balsa, release 30e91bd; jaredwray/keyv #949',
    scenario: running('deadlines'),
    edits: [
      {
        file: 'state-machine/reader.ts',
        find: 'deadlineOf(leaseId))',
        replace: 'deadlineOf(leaseId) + 500)',
      },
    ],
  },
  {
    id: 'deadline-follows-calendar',
    pitfall: 54,
    title: 'a forward jump of the wall clock makes keys expire early',
    seen: 'etcd-io/etcd #6700, #7565',
    scenario: running('deadlines', weekLater),
    edits: [
      {
        file: 'state-machine/store-time.ts',
        find: 'this.#wallClockShiftMs = offsetMs - this.shiftMs;',
        replace: 'this.shiftMs = Math.max(this.shiftMs, offsetMs - this.#wallClockShiftMs);',
      },
    ],
  },
  {
    id: 'sessions-follow-calendar',
    pitfall: 54,
    title: 'a jump of the wall clock expires all sessions, so a retried write is applied twice',
    seen: release,
    scenario: running('payments', restart, weekLater),
    edits: [
      {
        file: 'state-machine/store-time.ts',
        find: 'return this.nowMs - this.#unprovenMs;',
        replace: 'return this.nowMs;',
      },
    ],
  },
  {
    id: 'range-delete-frees-locks',
    pitfall: 55,
    title:
      'a range delete releases a lock whose name is in the range, so the lock gets a second holder',
    seen: release,
    scenario: { ...running('locks'), seed: 1 },
    edits: [
      {
        file: 'state-machine/commands/key-commands.ts',
        find: 'let count = 0;',
        replace:
          'contents.leases.end(contents.leases.locks.holderOf(command.key())); let count = 0;',
      },
    ],
  },
  {
    id: 'last-waiter-first',
    pitfall: 56,
    title: 'a new waiter for a lock is queued ahead of earlier waiters',
    seen: 'any lock that is acquired by polling',
    scenario: running('queue'),
    edits: [
      {
        file: 'state-machine/leases/lock-table.ts',
        find: 'queue.last.after = link;\n    queue.last = link;',
        replace:
          'link.before = queue.first; link.after = queue.first.after; queue.first.after = link; ' +
          'if (link.after) link.after.before = link; else queue.last = link;',
      },
    ],
  },
  {
    id: 'lock-outlives-thread',
    pitfall: 52,
    title: 'the locks and leases of a thread are not released when the thread exits',
    seen: "any lock that is not tied to its owner's lifetime",
    scenario: running('queue', ...threadExits),
    edits: [
      {
        file: 'replica/leases/lease-expiry.ts',
        find: 'return client.isOver || client.incarnation !== incarnation;',
        replace: 'return false;',
      },
    ],
  },
  {
    id: 'read-within-an-entry',
    pitfall: 57,
    title: 'a node serves reads while a range delete is only partly applied',
    seen: 'any incremental delete without snapshot isolation for readers',
    scenario: running('sweeps'),
    edits: [
      {
        file: 'replica/replica.ts',
        find: 'const hasStateWork = !isBusy &&',
        replace:
          'if (isBusy) this.#reads.serve(this.lastApplied, {}); ' +
          'const hasStateWork = !isBusy &&',
      },
    ],
  },
  {
    id: 'expiry-published-in-pieces',
    pitfall: 57,
    title:
      'the keys of an ended lease disappear one by one for readers of shared ' +
      'memory, instead of atomically',
    seen: 'any store that expires a few keys per cycle',
    scenario: running('sweeps'),
    edits: [
      {
        file: 'state-machine/expiry.ts',
        find: 'records.delete(key);',
        replace: 'records.delete(key); records.publish();',
      },
    ],
  },
  {
    id: 'delete-in-one-turn',
    pitfall: 58,
    title: 'a range delete runs to completion without yielding, which blocks the node',
    seen: release,
    scenario: running('sweeps'),
    edits: [
      {
        file: 'state-machine/commands/key-commands.ts',
        find: 'count += 1;\n',
        replace: 'count += 1; continue;\n',
      },
    ],
  },
  {
    id: 'set-many-writes-twice',
    title: 'a key that is passed to `setMany` twice is changed twice in one revision',
    seen: 'pmem/kvdk #285; facebook/rocksdb #2969',
    scenario: running('sweeps'),
    edits: [
      {
        file: 'api/writes/key-writes.ts',
        find: "this.#write('setMany', operations, call,",
        replace: "this.#write('setMany', [...operations, operations.at(-1)], call,",
      },
    ],
  },
  {
    id: 'atomic-write-without-room',
    title: "an atomic write that contains only plain sets bypasses the store's size limit",
    seen: 'any bulk operation that skips a limit check',
    scenario: filled,
    edits: [
      {
        file: 'state-machine/commands/commit.ts',
        find: '!needsReserve && hasCapacityFor(atomic, contents)',
        replace: 'true',
      },
    ],
  },
  {
    id: 'guessed-key-is-trusted',
    title: 'a command or read uses a prefetched key without checking that it is the requested key',
    seen: 'any cache whose hits are not validated',
    edits: [
      {
        file: 'state-machine/keys/key-index.ts',
        find: 'key !== 0 && isKey(this.memory.words, key, command, keyStart, keyEnd)',
        replace: 'key !== 0',
      },
    ],
  },
  {
    id: 'line-without-time-limit',
    pitfall: 52,
    title:
      "a lock's timeout applies to the write that requests the lock, " +
      'but not to waiting for the lock',
    seen: 'OpenNMS/opennms #2376',
    scenario: running('locks'),
    edits: [
      {
        file: 'client/leases/holdings.ts',
        find: 'if (this.#waits.has(wait))',
        replace: 'if (false)',
      },
    ],
  },
  {
    id: 'move-leaves-source',
    title: '`move` copies keys without deleting the originals, so two workers take the same key',
    seen: "a risk of balsa's design",
    scenario: running('moves'),
    edits: [
      { file: 'state-machine/commands/move-command.ts', find: 'records.delete(key);', replace: '' },
    ],
  },
];
