/**
 * Tests that the state machine expires leases according to the timestamps that leaders write to the
 * log, and never by a node's own clock. A thread's lease normally lasts as long as the thread that
 * owns it. A session is the nodes' record of one client's recent writes, each with a serial number,
 * which lets them recognize a retry instead of applying it twice.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Prng } from '../../../src/base/prng.ts';
import { LeaseTable } from '../../../src/state-machine/leases/lease-table.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import {
  apply,
  applyEach,
  ask,
  type Command,
  type CommandResult,
  get,
  set,
} from '../../protocol/batches.ts';
import { restore, snapshotOf } from '../../protocol/snapshots.ts';
import { changesAfter } from '../../replica/watcher.ts';
import { soak, test } from '../../support/soak.ts';

const forMs = (key: string, ttlMs: number): Command => set(key, 1, [-1, 0, ttlMs]);
const lease = (ttlMs: number, owner = ''): Command => {
  return { kind: 'lease', key: owner, args: [ttlMs] };
};
const under = (key: string, leaseId: number): Command => set(key, 1, [-1, leaseId, 0]);

/** Advances time with an empty batch, as a leader does when a lease is due. Returns the keys. */
function pass(machine: StateMachine, index: number, timeMs: number, term = 1): string[] {
  applyEach(machine, { index, term }, { commands: [], timeMs });
  return [...machine.entries().keys()];
}

test('when a lease expires, its keys are deleted in a single revision, in byte order', (t) => {
  const machine = new StateMachine();
  const commands = [lease(100), under('b', 1), under('é', 1), under('a', 1), set('stays', 1)];
  apply(machine, 1, { commands, timeMs: 1000 });
  const { revision } = machine;

  t.is(pass(machine, 2, 1099).length, 4);
  t.deepEqual(pass(machine, 3, 1100), ['stays']);

  t.is(machine.revision, revision + 1);
  const gone = changesAfter(machine, revision).changes;
  t.deepEqual(
    gone.map(({ key }) => key),
    ['a', 'b', 'é'],
  );
});

test('setting a key again replaces its TTL, and setting it without a TTL removes the TTL', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [forMs('a', 100), forMs('b', 100), forMs('c', 100)], timeMs: 0 });
  apply(machine, 2, { commands: [forMs('a', 100), set('b', 2)], timeMs: 50 });

  t.deepEqual(pass(machine, 3, 100), ['a', 'b']);
  t.deepEqual(pass(machine, 4, 150), ['b']);
  t.deepEqual(pass(machine, 5, 1e9), ['b']);
});

for (const power of [31, 32]) {
  test(`a key expires according to its last set, even after 2^${power} leases have been granted`, (t) => {
    const machine = new StateMachine();
    apply(machine, 1, { commands: [lease(1000), under('first', 1)], timeMs: 0 });
    machine.leases.lastLeaseId = 2 ** power - 3;

    for (let index = 2; index < 8; index += 1) {
      apply(machine, index, { commands: [forMs('a', 100)], timeMs: 10 * index });
    }

    t.deepEqual(pass(machine, 8, 169), ['a', 'first']);
    t.deepEqual(pass(machine, 9, 170), ['first']);
    t.deepEqual(pass(machine, 10, 1000), []);
  });
}

test('a timestamp that goes backwards neither extends a TTL nor expires a key early', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [forMs('a', 100)], timeMs: 1000 });

  apply(machine, 2, { commands: [forMs('b', 100)], timeMs: 0 });

  t.deepEqual(pass(machine, 3, 1099), ['a', 'b']);
  t.deepEqual(pass(machine, 4, 1100), []);
});

test('after an election, every lease gets its full TTL again, however long the election took', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [forMs('a', 100)], timeMs: 1000 });

  t.deepEqual(pass(machine, 2, 5000, 2), ['a']);
  t.deepEqual(pass(machine, 3, 5099, 2), ['a']);
  t.deepEqual(pass(machine, 4, 5100, 2), []);
});

test("a thread's lease has no expiry time until a renew command starts its TTL", (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [lease(100, 'run 7 1'), under('a', 1)], timeMs: 0 });
  t.deepEqual(pass(machine, 2, 1e9), ['a']);

  apply(machine, 3, { commands: [{ kind: 'renew', key: '', args: [1] }], timeMs: 1e9 });

  t.deepEqual(pass(machine, 4, 1e9 + 99), ['a']);
  t.deepEqual(pass(machine, 5, 1e9 + 100), []);
  t.like(apply(machine, 6, { commands: [under('a', 1)] }), [{ outcome: 'lease-ended' }]);
});

soak(
  'each of 5,000 leases expires on time, including on a replica restored from a snapshot',
  (t) => {
    const prng = new Prng('leases');
    const times = Array.from({ length: 5000 }, () => prng.int(1, 1000));
    const machine = new StateMachine();
    apply(machine, 1, { commands: times.map((ttlMs, at) => forMs(`k${at}`, ttlMs)), timeMs: 0 });
    const heir = new StateMachine();
    restore(heir, snapshotOf(machine));

    for (let timeMs = 0; timeMs <= 1000; timeMs += 50) {
      const read = (one: StateMachine): CommandResult[] => {
        pass(one, timeMs + 2, timeMs);
        return ask(one, 1, get('k0'), get('k1'));
      };
      t.deepEqual(read(heir), read(machine));
      t.is(machine.size, times.filter((ttlMs) => ttlMs > timeMs).length);
      t.is(heir.digest(), machine.digest());
    }
  },
);

soak('repeatedly replacing a lease with a one-day TTL uses only the memory of one lease', (t) => {
  setFlagsFromString('--expose-gc');
  const gc: () => void = runInNewContext('gc');
  const used = (): number => {
    gc();
    return process.memoryUsage().heapUsed;
  };
  const leases = new LeaseTable(1_000);
  const before = used();

  for (let timeMs = 1; timeMs <= 200_000; timeMs += 1) {
    const { leaseId } = leases.open(timeMs, { ttlMs: 86_400_000, owner: '', isOfWrite: true });
    leases.end(leaseId - 1);
  }

  t.true(used() - before < 1_000_000);
  t.is(leases.rows.length, 1);
  t.is(leases.nextExpiryMs, 86_600_000);
});

test('a session expires by the same clock as leases, and a retry after that gets session-expired', (t) => {
  const machine = new StateMachine({ sessionTtlMs: 100 });
  apply(machine, 1, { commands: [{ kind: 'register', key: 'worker' }], timeMs: 0 });
  const write = { clientId: 1, firstSerial: 1, commands: [set('k', 1)] };
  const [first] = apply(machine, 2, { ...write, timeMs: 50 });

  t.deepEqual(apply(machine, 3, { ...write, timeMs: 150 }), [first]);
  t.like(apply(machine, 4, { ...write, timeMs: 251 }), [{ outcome: 'session-expired' }]);
  const again = apply(machine, 5, { commands: [{ kind: 'register', key: 'worker' }] });
  t.deepEqual(again[0]?.result, [2, 0]);
});
