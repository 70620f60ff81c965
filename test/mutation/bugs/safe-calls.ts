/** Bugs in `retry`, `once`, fencing, conditional writes, TTLs, and range reads in transactions. */
import type { PlannedOperation, Scenario } from '../../../src/lab/sim/scenario.ts';
import type { Edit, Mutant } from '../mutant.ts';
import { base } from '../plan.ts';

const release = 'balsa, release 30e91bd';
const design = "a risk of balsa's design";

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file, find, replace });
const commit = editOf('state-machine/commands/commit.ts');
const keys = editOf('state-machine/commands/key-commands.ts');
const sender = editOf('client/writes/commit-sender.ts');
const once = editOf('api/writes/once.ts');
const writes = editOf('api/transactions/writes.ts');

/** Responses to the first client are lost until other clients have evicted its session. */
const forgotten: Scenario = {
  ...base,
  clients: 3,
  isObserved: true,
  options: { ...base.options, sessionsMax: 2, retry: true },
  faults: [
    {
      at: 700,
      until: 1_500,
      fault: { kind: 'link', options: { between: { to: 'client 1' }, lossRate: 1 } },
    },
  ],
  operations: [600, 701, 705, 710].map((at, place): PlannedOperation => {
    return { process: Math.max(0, place - 1), at, op: 'increment', key: 'paid' };
  }),
};

export const safeCalls: readonly Mutant[] = [
  {
    id: 'retry-gives-up',
    title: 'a call with the `retry` option still fails when the default request timeout expires',
    seen: design,
    edits: [editOf('client/core.ts')('retry ? Number.POSITIVE_INFINITY : timeoutMs', 'timeoutMs')],
  },
  {
    id: 'retry-in-new-session',
    pitfall: 33,
    title:
      'the `retry` option resends a write after its session has expired, ' +
      'when duplicates can no longer be detected',
    seen: 'any retry loop around a write',
    scenario: forgotten,
    edits: [
      sender(
        'send(given: CalledWrite): Promise<Outcome> {',
        `send(write) {
          return this.#once(write).catch((error) => {
            if (!this.#core.engine.retry || error?.code !== 'RAFT_SESSION_EXPIRED') throw error;
            return this.send(write);
          });
        }
        #once(given) {`,
      ),
    ],
  },
  {
    id: 'once-done-twice',
    pitfall: 33,
    title: 'a write is applied again even though its idempotency key (`once`) was already used',
    seen: design,
    edits: [commit('if (isUsed(contents, once))', 'if (false)')],
  },
  {
    id: 'once-transaction-twice',
    pitfall: 33,
    title:
      'a transaction commits without checking that its idempotency key (`once`) is still unused',
    seen: 'any system that checks and stores an idempotency key in separate steps',
    edits: [
      editOf('api/transactions/commit.ts')(
        'const write = writes.byKey.get(name);',
        'const write = writes.byKey.get(name); if (write?.ttlMs === 86_400_000) continue;',
      ),
    ],
  },
  {
    id: 'once-forgets-result',
    title:
      'a duplicate increment or delete with the same idempotency key does not ' +
      'return the original result',
    seen: design,
    edits: [commit('time, completedRecordOf(batch, progress));', 'time);')],
  },
  {
    id: 'once-forgets-failure',
    title:
      'a duplicate of a failed `cas` with the same idempotency key is evaluated ' +
      'again instead of failing',
    seen: design,
    edits: [commit('isFailedGuard(problem) && wantsDetail(once, onceFlags.failure)', 'false')],
  },
  {
    id: 'once-takes-other-write',
    title:
      "a different write that reuses an idempotency key returns the original write's " +
      'result instead of an error',
    seen: design,
    edits: [once('mayBeRetry(first, this.#hashes) ?', 'true ?')],
  },
  {
    id: 'fingerprint-ignored',
    title:
      'a call that reuses an idempotency key with a different `fingerprint` ' +
      'returns the original result',
    seen: design,
    edits: [once('if (fingerprint && own)', 'if (false)')],
  },
  {
    id: 'repeat-not-told',
    title: 'a duplicate request with the same idempotency key does not call `onRepeat`',
    seen: design,
    edits: [once('this.isDuplicate = true;', ';')],
  },
  {
    id: 'failed-check-takes-key',
    title: 'an atomic write whose check fails still uses up its idempotency key (`once`)',
    seen: release,
    edits: [
      editOf('api/writes/write.ts')("return method !== 'atomic';", 'return true;'),
      editOf('state-machine/commands/once-command.ts')(
        'return !tryOrUndefined(',
        'return true || !tryOrUndefined(',
      ),
    ],
  },
  {
    id: 'fence-only-in-client',
    title:
      'a write that is fenced by a lock is rejected only if the client knows ' +
      'that the lock was lost',
    seen: 'any lock without a fencing token',
    edits: [keys('isHeld(contents, command) ? undefined : outcome.leaseEnded', 'undefined')],
  },
  {
    id: 'fence-of-any-holder',
    title: 'a fenced write checks that the lock is held, but not that the fencing token matches',
    seen: design,
    edits: [keys(' && holder.token === command.argument(0)', '')],
  },
  {
    id: 'phantom-in-range',
    title: 'a transaction commits even though a key range that it read has changed',
    seen: 'any transaction that validates only the individual keys that it read',
    edits: [commit('checksSpan && !(yield* isSpanUnchanged(contents, batch, budget))', 'false')],
  },
  {
    id: 'range-misses-delete',
    title:
      "a transaction's conflict check misses a key that was deleted from a range that " +
      'the transaction read',
    seen: design,
    edits: [keys('return missing === 0;', 'return true;')],
  },
  {
    id: 'range-misses-own-write',
    title: "a range read in a transaction does not see the transaction's own earlier writes",
    seen: design,
    edits: [editOf('api/transactions/range.ts')('Array.from(byKey)', '[]')],
  },
  {
    id: 'increment-lost-in-transaction',
    title: 'a second `tx.increment` of the same key replaces the first instead of adding to it',
    seen: design,
    edits: [writes('by: accepted(exactSum(earlier.by, write.by), write)', 'by: write.by')],
  },
  {
    id: 'keep-ttl-of-the-store',
    title: 'a `set` with `keepTtl` ignores earlier writes to the key in the same transaction',
    seen: release,
    edits: [writes('if (!write.keepTtl)', 'if (true)')],
  },
  {
    id: 'keep-ttl-drops-ttl',
    title: "a `set` with `keepTtl` removes the key's TTL",
    seen: design,
    edits: [
      keys('set(contents, command, currentLease(contents, command))', 'set(contents, command, 0)'),
    ],
  },
  {
    id: 'expire-keeps-old-ttl',
    title: "`expire` and `persist` leave a key's existing TTL unchanged",
    seen: design,
    edits: [
      keys(
        'start + byteLength, leaseId);',
        'start + byteLength, records.leaseOf(version) || leaseId);',
      ),
    ],
  },
  {
    id: 'if-present-creates',
    title: 'a `set` with `ifPresent` creates a key that does not exist',
    seen: design,
    edits: [keys('=== 0 ? outcome.absent : undefined;', '=== 0 ? undefined : undefined;')],
  },
  {
    id: 'bound-beats-prefix',
    title:
      'a key range whose upper bound lies beyond its `prefix` includes keys without that prefix',
    seen: design,
    edits: [
      editOf('api/key-range.ts')(
        'lower(prefix && afterPrefix(prefix), lte ? after(lte) : lt)',
        '(lte ? after(lte) : lt) ?? (prefix && afterPrefix(prefix))',
      ),
    ],
  },
];
