/**
 * Tests how the state machine expires keys that have `ttlMs`. A run is the time from opening a
 * cluster to closing it. A data format is a numbered version of the on-disk layout (see
 * docs/compatibility.md).
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, applyEach, type Command, clock, del, set } from '../../protocol/batches.ts';
import { restore, snapshotOf } from '../../protocol/snapshots.ts';
import { trials } from '../../support/seeds.ts';
import { sized, soak, test } from '../../support/soak.ts';

const setFor = (key: string, ttlMs: number): Command => set(key, 1, [-1, 0, ttlMs]);

function started(): StateMachine {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [clock('first')] });
  return machine;
}

sized(
  'a key expires exactly at its expiry time, across leader changes, new runs and snapshots @slow',
  async (t) => {
    const key = fc.constantFrom('a', 'b', 'c', 'd');
    const kind = fc.constantFrom('set', 'set', 'plain', 'add', 'delete', 'term', 'run', 'snapshot');
    const steps = fc.array(fc.tuple(kind, key, fc.integer({ min: 1, max: 50 }), fc.nat(15)), {
      size: 'large',
    });
    const property = fc.property(steps, (all) => {
      let machine = started();
      const ends = new Map<string, number>();
      let [nowMs, term] = [0, 1];
      for (const [at, [kind, key, ttlMs, passedMs]] of all.entries()) {
        nowMs += passedMs;
        for (const [known, endMs] of ends) if (endMs <= nowMs) ends.delete(known);
        if (kind === 'term' || kind === 'run') term += 1;
        const commands: Partial<Record<typeof kind, Command>> = {
          set: setFor(key, ttlMs),
          plain: set(key, 1),
          add: { kind: 'increment', key, value: 1, args: [ttlMs] },
          delete: del(key),
          run: clock(`run ${at}`, nowMs),
        };
        if (kind === 'set' || (kind === 'add' && !ends.has(key))) ends.set(key, nowMs + ttlMs);
        if (kind === 'plain') ends.set(key, Number.POSITIVE_INFINITY);
        if (kind === 'delete') ends.delete(key);
        const batch = {
          commands: [commands[kind] ?? []].flat(),
          timeMs: kind === 'run' ? 0 : nowMs,
        };
        applyEach(machine, { index: at + 2, term }, batch);
        if (kind === 'snapshot') {
          const [snapshot, digest] = [snapshotOf(machine), machine.digest()];
          machine = new StateMachine();
          restore(machine, snapshot);
          t.is(machine.digest(), digest);
        }
        t.deepEqual([...machine.entries().keys()], [...ends.keys()].sort());
        t.is(machine.nextExpiryMs, Math.min(...ends.values()));
      }
    });

    await fc.assert(property, { numRuns: trials(2, 100) });
  },
);

test('the work done for a leader change or a new run does not depend on the number of keys with a TTL', (t) => {
  const machine = started();
  apply(machine, 2, { commands: Array.from({ length: 5_000 }, (_, at) => setFor(`${at}`, 9_000)) });

  machine.budget.left = 10;
  applyEach(machine, { index: 3, term: 2 }, { commands: [clock('first', 10)] });
  applyEach(machine, { index: 4, term: 3 }, { commands: [clock('second', 20)] });

  t.false(machine.isBusy);
  t.is(machine.size, 5_000);
});

soak('a TTL costs at most 40 bytes per key, even if the key is set repeatedly', (t) => {
  setFlagsFromString('--expose-gc');
  const gc: () => void = runInNewContext('gc');
  const count = 100_000;
  const bytesFor = (command: (key: string, at: number) => Command): number => {
    const used = (): number => {
      gc();
      gc();
      const { heapUsed, arrayBuffers } = process.memoryUsage();
      return heapUsed + arrayBuffers;
    };
    const machine = started();
    const before = used();
    for (let from = 0; from < 3 * count; from += 1_000) {
      const commands = Array.from({ length: 1_000 }, (_, at) =>
        command(`${(from + at) % count}`, from + at),
      );
      apply(machine, 2 + from, { commands });
    }
    return used() - before + machine.records.memory.count * 2 ** 16;
  };

  const plain = bytesFor((key) => set(key, 1));
  const limited = bytesFor((key, at) => setFor(key, 1 + ((at * 7_919) % 1_000_003)));

  t.true(limited - plain <= 40 * count, `${(limited - plain) / count} bytes`);
});

test('the TTL of a key from data format 2 restarts once after the upgrade, and never again', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [setFor('k', 100)], timeMs: 1_000 });

  applyEach(machine, { index: 2, term: 2 }, { commands: [clock('first', 5, 9_000)] });
  applyEach(machine, { index: 3, term: 3 }, { commands: [clock('second', 5, 9_099)] });
  t.is(machine.size, 1);

  applyEach(machine, { index: 4, term: 3 }, { commands: [], timeMs: 6 });
  t.is(machine.size, 0);
  t.is(machine.leases.size, 0);
});

test('a retried write is still deduplicated after a restart with a wall clock that is years ahead', (t) => {
  const machine = started();
  apply(machine, 2, { commands: [{ kind: 'register', key: 'import', args: [] }] });
  const add = { kind: 'increment', key: 'paid', value: 1 } as const;
  const write = { clientId: 1, firstSerial: 1, commands: [add] };
  const first = apply(machine, 3, write);

  apply(machine, 4, { commands: [clock('second', 1_000, 1e12)] });

  t.deepEqual(apply(machine, 5, { ...write, timeMs: 1_001 }), first);
});
