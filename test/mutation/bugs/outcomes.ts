/** Bugs in the outcome that a failed call reports, and in the result of `settle()`. */
import type { PlannedOperation, Scenario } from '../../../src/lab/sim/scenario.ts';
import type { Mutant } from '../mutant.ts';
import { base } from '../plan.ts';

const release = 'balsa, release 8a61e6b';

const calm = { ...base, clients: 1, isObserved: true, settleAfterMs: 0, faults: [] };

/**
 * One client starts two transactions together. The second one gets its values from the first and
 * throws, so its reads must be validated. In one of the rounds, it times out during that
 * validation.
 */
const thrownInLine: Scenario = {
  ...calm,
  operations: Array.from({ length: 12 }, (_, round): PlannedOperation[] => {
    const call = { at: 600 + 100 * round, op: 'transaction', key: 'k1' } as const;
    const earlyEnd = { kind: 'throw', reason: 'plain', timeoutMs: round + 1 } as const;
    return [
      { ...call, process: 0, value: `paid ${round}` },
      { ...call, at: call.at + 0.1, process: 1, value: `refused ${round}`, earlyEnd },
    ];
  }).flat(),
};

/** The first idempotency key is reused after more other keys than `sessionsMax` allows. */
const repeatedLate: Scenario = {
  ...calm,
  options: { ...base.options, sessionsMax: 2 },
  operations: [1, 2, 3, 1].map((order, place) => {
    const call = { process: 0, at: 600 + 100 * place, op: 'increment', key: 'paid' } as const;
    return { ...call, writeName: `order ${order}` };
  }),
};

/** A delete finds no key. A retry of it is aborted in flight, and then `settle()` is called. */
const deletedNothing: Scenario = {
  ...calm,
  operations: [100, 1].map((afterMs, place): PlannedOperation => {
    const call = { process: 0, at: 600 + 100 * place, op: 'delete', key: 'k1' } as const;
    return {
      ...call,
      writeName: 'cancel',
      earlyEnd: { kind: 'abort', reason: 'rejected', afterMs },
    };
  }),
};

export const outcomes: readonly Mutant[] = [
  {
    id: 'thrown-but-settled-as-done',
    pitfall: 50,
    title: '`settle()` reports a transaction as applied even though its callback threw',
    seen: `${release}; ydb-platform/ydb-rs-sdk #521`,
    scenario: thrownInLine,
    edits: [
      {
        file: 'api/transactions/commit.ts',
        find: 'if (!writes.isEmpty) this.#write = request;',
        replace: 'this.#write = request;',
      },
    ],
  },
  {
    id: 'thrown-but-committed',
    pitfall: 50,
    title: 'a transaction whose callback throws still commits the writes made before the error',
    seen: 'any transaction without rollback',
    edits: [{ file: 'api/transactions/transaction.ts', find: 'run.writes.clear();', replace: ';' }],
  },
  {
    id: 'outcome-of-the-thrown',
    pitfall: 51,
    title:
      "when its callback throws another write's error, " +
      "a transaction reports that write's outcome as its own",
    seen: release,
    edits: [
      {
        file: 'api/transactions/commit.ts',
        find: "outcomeClaimedBy(reason) === undefined ? reason : failureOf(reason, 'rejected')",
        replace: 'reason',
      },
    ],
  },
  {
    id: 'abort-reason-believed',
    pitfall: 51,
    title:
      'an aborted write that was already sent is reported as `rejected` because the ' +
      'abort reason has that outcome',
    seen: release,
    edits: [
      {
        file: 'api/write-outcome.ts',
        find: "outcome === 'rejected' && claimed === 'rejected'",
        replace: "claimed === 'rejected'",
      },
    ],
  },
  {
    id: 'lock-settled-as-done',
    pitfall: 51,
    title:
      '`settle()` reports a failed lock request as successful because the write that ' +
      'queued the request was applied',
    seen: release,
    edits: [
      {
        file: 'client/leases/holdings.ts',
        find: "reject(failureOf(error, 'rejected'));",
        replace: 'reject(error);',
      },
    ],
  },
  {
    id: 'refusal-after-doubt',
    pitfall: 35,
    title:
      'a write is reported as `rejected` after a rejected retry, ' +
      'although an earlier attempt may have been applied',
    seen: 'apache/couchdb #3569; CorfuDB #974',
    edits: [
      {
        file: 'api/write-outcome.ts',
        find: 'Math.max(0, this.#inDoubt - 1)',
        replace: '0',
      },
    ],
  },
  {
    id: 'claim-not-kept',
    pitfall: 50,
    title:
      '`settle()` reports a write as not applied, ' +
      'but does not prevent the in-flight write from being applied later',
    seen: 'any outcome check that only reads, without blocking the pending write',
    edits: [
      {
        file: 'state-machine/entry-applier.ts',
        find: 'if (session && usesSerial)',
        replace: 'if (session && usesSerial && batch.op !== op.claim)',
      },
    ],
  },
  {
    id: 'forgotten-is-not-done',
    pitfall: 50,
    title:
      '`settle()` reports a write as not applied when the nodes have merely ' +
      'discarded its cached response',
    seen: 'any deduplication table that evicts results',
    edits: [
      { file: 'client/batches/settlement.ts', find: 'throw sessionExpired(batch);', replace: '' },
    ],
  },
  {
    id: 'empty-delete-not-done',
    pitfall: 50,
    title: '`settle()` reports a successful delete as not applied if the key did not exist',
    seen: release,
    scenario: deletedNothing,
    edits: [
      {
        file: 'client/batches/settlement.ts',
        find: 'const isDone = doneOutcomes.has(code);',
        replace: 'const isDone = doneOutcomes.has(code) && code !== outcome.absent;',
      },
      {
        file: 'client/batches/settlement.ts',
        find: '[outcome.absent, outcome.repeated]',
        replace: '[outcome.repeated]',
      },
    ],
  },
  {
    id: 'named-write-twice',
    pitfall: 33,
    title:
      'a retried write with `once: { session, ' +
      'serial }` is applied again after its session was evicted',
    seen: release,
    scenario: repeatedLate,
    edits: [
      {
        file: 'state-machine/sessions/session-table.ts',
        find: 'this.evicted.add(name, { serial, usedAtMs });',
        replace: ';',
      },
    ],
  },
  {
    id: 'waiter-stays-in-line',
    pitfall: 52,
    title: "a failed lock request stays in the lock's wait queue",
    seen: 'etcd-io/etcd #9715',
    edits: [
      {
        file: 'client/leases/holdings.ts',
        find: 'holding.release().catch(() => undefined);',
        replace: ';',
      },
    ],
  },
];
