/**
 * Tests a custom state machine's commands and queries when they share a batch with other calls. The
 * calls that a client makes in one tick are sent to the leader together, as a batch.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import * as fc from 'fast-check';
import { createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { propertySeed } from '../../support/seeds.ts';

const echoSource = `export function createStateMachine() {
  let count = 0;
  return {
    apply(command, _index, { nowMs }) {
      if (command === 'throw') throw new Error('as told');
      count += 1;
      if (command === 'lose') return () => {};
      return command === 'time' ? nowMs : [count, command];
    },
    query(question) {
      if (question === 'throw') throw new Error('as told');
      return question === 'count' ? count : question;
    },
    snapshot: () => Buffer.from(String(count)),
    restore: (bytes) => void (count = Number(bytes.toString())),
  };
}`;

function open(t, options = {}) {
  const path = join(directoryOf(t), 'echo.mjs');
  writeFileSync(path, echoSource);
  const stateMachine = pathToFileURL(path);
  const machines = { other: stateMachine };
  return createCluster({ stateMachine, machines, size: 1, threads: 0, ...options });
}

const failure = (error) => `${error.code} ${error.details.outcome}`;

// The store's codec must not affect the values of a state machine.
for (const codec of ['balsa', 'json']) {
  test(`each call of a mixed batch gets its own result (${codec})`, async (t) => {
    await using cluster = await open(t, { codec });
    const clients = [cluster, cluster.machine('other')];
    const counts = [0, 0];
    let keys = 0;
    // 5,000 bytes exceed the buffer that nodes use for short results.
    const values = fc.constantFrom(0, 300, -1, null, undefined, 'é', 5n, new Uint8Array(5_000));
    const call = fc.record({
      kind: fc.constantFrom('submit', 'submit', 'once', 'set'),
      machine: fc.nat(1),
      command: fc.oneof(values, fc.constantFrom('throw', 'lose')),
    });
    const expectedOf = ({ kind, machine, command }) => {
      if (kind === 'set') return true;
      if (command === 'throw') return 'RAFT_MACHINE_FAILED rejected';
      counts[machine] += 1;
      return command === 'lose' ? 'RAFT_MACHINE_FAILED unknown' : [counts[machine], command];
    };
    const make = ({ kind, machine, command }) => {
      keys += 1;
      if (kind === 'set') return cluster.set(`key${keys % 3}`, keys).then((set) => set.succeeded);
      const options = kind === 'once' ? { once: `key${keys}` } : undefined;
      return clients[machine].submit(command, options).then(({ result }) => result, failure);
    };

    await fc.assert(
      fc.property(fc.array(call, { maxLength: 20 }), values, async (calls, question) => {
        t.deepEqual(await Promise.all(calls.map(make)), calls.map(expectedOf));
        const reads = [
          cluster.query(question),
          cluster.query('throw').catch(failure),
          ...clients.map((client) => client.query('count')),
        ];
        t.deepEqual(await Promise.all(reads), [
          question,
          'RAFT_MACHINE_FAILED rejected',
          ...counts,
        ]);
      }),
      { seed: propertySeed(), numRuns: 40 },
    );
  });
}

test('an invalid submit() or query() returns a rejected promise, and never throws synchronously', async (t) => {
  await using cluster = await open(t);
  await using plain = await createCluster({ size: 1, threads: 0 });
  const other = cluster.machine('other');
  const codesOf = (calls) => Promise.all(calls.map((call) => call.catch(({ code }) => code)));

  const refused = await codesOf([
    plain.submit(1),
    plain.query(1),
    other.submit(() => {}),
    other.query(() => {}),
    other.submit(1, { timeoutMs: -1 }),
    other.query(1, { timeoutMs: -1 }),
  ]);
  await cluster.close();
  const closed = await codesOf([cluster.submit(1), other.submit(1), other.query(1)]);

  const codes = ['RAFT_WRONG_MACHINE', 'RAFT_VALUE_NOT_CLONEABLE', 'RAFT_INVALID_OPTION'];
  t.deepEqual(
    refused,
    codes.flatMap((code) => [code, code]),
  );
  t.deepEqual(closed, Array(3).fill('RAFT_STOPPED'));
});

test.serial(
  'a wall clock jump between two commands of one batch shows in their timestamps',
  async (t) => {
    await using cluster = await open(t);
    const { now } = Date;
    t.teardown(() => Object.assign(Date, { now }));
    const dayMs = 86_400_000;

    const before = cluster.submit('time');
    Date.now = () => now() + dayMs;
    const after = cluster.submit('time');

    const jumpMs = (await after).result - (await before).result;
    t.is(Math.round(jumpMs / dayMs), 1);
  },
);
