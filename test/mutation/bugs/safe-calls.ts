/** The promises of `retry`, `once`, fences, conditions, TTLs, and ranges in transactions. */
import type { PlannedOperation, Scenario } from '../../../src/lab/sim/scenario.js';
import type { Edit, Mutant } from '../mutant.js';
import { base } from '../plan.js';

const release = 'balsa, release 30e91bd';
const design = 'balsa’s own design';

const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file, find, replace });
const commit = editOf('state-machine/commands/commit.js');
const keys = editOf('state-machine/commands/key-commands.js');
const sender = editOf('client/writes/commit-sender.js');
const once = editOf('api/writes/once.js');
const writes = editOf('api/transaction-writes.js');

/** The answers to the first client are lost, until the others have taken its place in the sessions. */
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
    title: 'a call with `retry` ends at the usual time limit',
    seen: design,
    edits: [editOf('client/core.js')('retry ? Number.POSITIVE_INFINITY : timeoutMs', 'timeoutMs')],
  },
  {
    id: 'retry-in-new-session',
    pitfall: 33,
    title: '`retry` sends a write again after the nodes have forgotten its session',
    seen: 'every retry loop around a write',
    scenario: forgotten,
    edits: [
      sender(
        '    commit(write) {',
        `commit(write) {
          return this.#once(write).catch((error) => {
            if (!this.#core.engine.retry || error?.code !== 'RAFT_SESSION_EXPIRED') throw error;
            return this.commit(write);
          });
        }
        #once(write) {`,
      ),
    ],
  },
  {
    id: 'once-done-twice',
    pitfall: 33,
    title: 'a write is done again under a used key of `once`',
    seen: design,
    edits: [commit('if (isUsed(contents, once))', 'if (false)')],
  },
  {
    id: 'once-transaction-twice',
    pitfall: 33,
    title: 'the commit of a transaction does not require that its key of `once` is still free',
    seen: 'every idempotency key that is looked up first and stored later',
    edits: [
      editOf('api/transaction.js')(
        'const write = writes.get(name);',
        'const write = writes.get(name); if (write?.ttlMs === 86_400_000) continue;',
      ),
    ],
  },
  {
    id: 'once-forgets-result',
    title: 'the repeat of an increment or a delete does not get the first result',
    seen: design,
    edits: [commit('time, completedRecordOf(batch, progress));', 'time);')],
  },
  {
    id: 'once-forgets-failure',
    title: 'the repeat of a `cas` that has failed is judged again',
    seen: design,
    edits: [commit('isFailedGuard(problem) && wantsDetail(once, onceFlags.failure)', 'false')],
  },
  {
    id: 'once-takes-other-write',
    title: 'another write under a used key of `once` gets the first result',
    seen: design,
    edits: [once('isSame(print, this.#argumentsHash) ?', 'true ?')],
  },
  {
    id: 'fingerprint-ignored',
    title: 'a call with another fingerprint gets the first result',
    seen: design,
    edits: [once('if (fingerprint && own)', 'if (false)')],
  },
  {
    id: 'repeat-not-told',
    title: 'a repeat does not call `onRepeat`',
    seen: design,
    edits: [once('this.isDuplicate = true;', ';')],
  },
  {
    id: 'failed-check-takes-key',
    title: 'an atomic write whose check fails uses up its key of `once`',
    seen: release,
    edits: [
      editOf('api/writes/write.js')("return method !== 'atomic';", 'return true;'),
      editOf('state-machine/commands/once-command.js')(
        'return !tryOrUndefined(',
        'return true || !tryOrUndefined(',
      ),
    ],
  },
  {
    id: 'fence-only-in-client',
    title: 'a fenced write is refused only if its client knows that the lock is lost',
    seen: 'every lock without a fencing token',
    edits: [keys('isHeld(contents, command) ? undefined : outcome.leaseEnded', 'undefined')],
  },
  {
    id: 'fence-of-any-holder',
    title: 'a fence requires that the lock is held, but not by whom',
    seen: design,
    edits: [keys(' && holder.token === command.argument(0)', '')],
  },
  {
    id: 'phantom-in-range',
    title: 'a transaction commits although a range that it has read has changed',
    seen: 'every transaction that checks only the keys that it has read',
    edits: [commit('checksSpan && !(yield* isSpanUnchanged(contents, batch, budget))', 'false')],
  },
  {
    id: 'range-misses-delete',
    title: 'the guard of a range does not notice a key that has gone',
    seen: design,
    edits: [keys('return missing === 0;', 'return true;')],
  },
  {
    id: 'range-misses-own-write',
    title: 'a range in a transaction does not show the earlier writes of its run',
    seen: design,
    edits: [editOf('api/transaction-range.js')('Array.from(writes)', '[]')],
  },
  {
    id: 'increment-lost-in-transaction',
    title: 'a second `tx.increment` of a key replaces the first',
    seen: design,
    edits: [writes('by: sumOf(earlier.by, write)', 'by: write.by')],
  },
  {
    id: 'keep-ttl-of-the-store',
    title: '`keepTtl` does not see the earlier writes of its transaction',
    seen: release,
    edits: [writes('if (!write.keepTtl)', 'if (true)')],
  },
  {
    id: 'keep-ttl-drops-ttl',
    title: 'a key that is set with `keepTtl` loses its TTL',
    seen: design,
    edits: [
      keys('set(contents, command, currentLease(contents, command))', 'set(contents, command, 0)'),
    ],
  },
  {
    id: 'expire-keeps-old-ttl',
    title: '`expire` and `persist` leave a key the TTL that it had',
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
    title: 'a `set` with `ifPresent` creates its key',
    seen: design,
    edits: [keys('=== 0 ? outcome.absent : undefined;', '=== 0 ? undefined : undefined;')],
  },
  {
    id: 'bound-beats-prefix',
    title: 'a bound beyond its prefix widens a range',
    seen: design,
    edits: [
      editOf('api/key-range.js')(
        'lower(prefix && afterPrefix(prefix), lte ? after(lte) : lt)',
        '(lte ? after(lte) : lt) ?? (prefix && afterPrefix(prefix))',
      ),
    ],
  },
];
