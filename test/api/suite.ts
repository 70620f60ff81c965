/**
 * Provides the store suite: the tests that every `Store` implementation must pass.
 *
 *     testStore('live', { open: () => connect(), supports });
 *
 * The tests run serially on one store, which is emptied before each of them. `supports` declares
 * which optional features the store has, and tests that need a missing one are omitted.
 */

import test from 'ava';
import type { Store } from '../../src/api/store.ts';
import { onceStart } from '../../src/protocol/once-keys.ts';
import { testArguments } from './suite/arguments.ts';
import { testAtomic } from './suite/atomic.ts';
import { testCallContext } from './suite/call-context.ts';
import { testCalls } from './suite/calls.ts';
import { testConditions } from './suite/conditions.ts';
import { testDestructuring } from './suite/destructuring.ts';
import { testExpiredKeys } from './suite/expired-keys.ts';
import { testExpiry } from './suite/expiry.ts';
import { testFences } from './suite/fences.ts';
import { testHistory } from './suite/history.ts';
import { testKeys } from './suite/keys.ts';
import { testLeases } from './suite/leases.ts';
import { testLocks } from './suite/locks.ts';
import { testMissingValues } from './suite/missing-values.ts';
import { testMove } from './suite/move.ts';
import { testOnce } from './suite/once.ts';
import { testOrder } from './suite/order.ts';
import { testRanges } from './suite/ranges.ts';
import { testRecords } from './suite/records.ts';
import { testReuse } from './suite/reuse.ts';
import type { Fact, Supports } from './suite/stage.ts';
import { testTransactionMethods } from './suite/transaction-methods.ts';
import { testTransactionRanges } from './suite/transaction-ranges.ts';
import { testTransactionWrites } from './suite/transaction-writes.ts';
import { testTransactions } from './suite/transactions.ts';
import { testValues } from './suite/values.ts';
import { testWatches } from './suite/watches.ts';

type Register = typeof test.serial.skip;

export interface StoreUnderTest {
  /** Opens another client of the same store. */
  readonly open: () => Promise<Store>;
  readonly supports: Supports;
  /** Registers the tests: `soak` for a slow store. Default: all of them run in `npm test`. */
  readonly register?: Register;
  /** Registers the tests that make thousands of calls. Default: `register`. */
  readonly registerLong?: Register;
}

function factOf(name: string, { open, supports }: StoreUnderTest, register: Register): Fact {
  return (title, check, needs) => {
    // Omit the test if this kind of store lacks the feature.
    if (needs && !supports[needs]) return;
    register(`${name}: ${title}`, async (t) => {
      const clients: Store[] = [];
      const openOne = async (): Promise<Store> => {
        const client = await open();
        clients.push(client);
        return client;
      };
      try {
        const store = await openOne();
        await store.delete({ prefix: '' });
        await store.delete({ prefix: onceStart });
        await check(t, { store, supports, open: openOne });
      } finally {
        for (const client of clients) await client.close();
      }
    });
  };
}

export function testStore(name: string, given: StoreUnderTest): void {
  const { register = test.serial, registerLong = register } = given;
  const fact = factOf(name, given, register);
  const longFact = factOf(name, given, registerLong);
  testKeys(fact);
  testHistory(fact);
  testConditions(fact);
  testRanges(fact, longFact);
  testRecords(fact);
  testAtomic(fact);
  testMissingValues(fact, longFact);
  testMove(fact, longFact);
  testTransactions(fact, longFact);
  testTransactionRanges(fact, longFact);
  testTransactionWrites(fact);
  testTransactionMethods(fact, longFact);
  testCallContext(fact, longFact);
  testWatches(fact, longFact);
  testLeases(fact);
  testExpiry(fact);
  testExpiredKeys(fact);
  testLocks(fact);
  testFences(fact);
  testOnce(fact);
  testOrder(fact);
  testCalls(fact);
  testArguments(fact);
  testDestructuring(fact);
  testReuse(fact);
  testValues(fact);
}
