/**
 * Tests how a node runs custom state machines: deduplicating retried commands, errors, queries, the
 * deterministic context (time and random numbers), and snapshots.
 *
 * A node caches each result in the client's session until the client acknowledges it, so that a
 * retry gets the same result. The response 'result-lost' means that a command was applied but its
 * result could not be kept. A digest is a hash of a node's state, which nodes compare to detect
 * divergence. A data format is a numbered version of the on-disk layout (see
 * docs/compatibility.md). A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import { Prng } from '../../src/base/prng.ts';
import type { Machine, MachineContext } from '../../src/protocol/custom-machine.ts';
import { EncodedValue, type Value } from '../../src/protocol/value.ts';
import { MachineHost } from '../../src/state-machine/machine-host.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import {
  apply,
  ask,
  type Batch,
  type Command,
  type CommandResult,
  clock,
  get,
  payloadOf,
  register,
  set,
} from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';
import { soak, test } from '../support/soak.ts';

const limits = { sessionsMax: 2, serialWindowMax: 8 };

/** A state machine that records every command, and returns how many it has recorded. */
class Journal implements Machine {
  commands: Value[] = [];

  apply(command: Value): Value {
    if (command === 'throw') throw new Error(`at ${this.commands.length}: ${'x'.repeat(5000)}`);
    this.commands.push(command);
    return command === 'long' ? 'x'.repeat(5000) : this.commands.length;
  }

  query(question: Value): Value {
    return [question, this.commands.length];
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.commands));
  }

  restore(snapshot: Uint8Array): void {
    this.commands = JSON.parse(Buffer.from(snapshot).toString());
  }
}

/** A state machine that returns the index, time and random numbers that it was given. */
class Curious extends Journal {
  override apply(command: Value, index?: number, context?: MachineContext): Value {
    super.apply(command);
    return [index, context?.nowMs, context?.random(), context?.random()];
  }
}

const command = (value: Value, key = ''): Command => ({ kind: 'command', key, value });
const query = (value: Value, key = ''): Command => ({ kind: 'query', key, value });
const by = (firstSerial: number, ...values: Value[]): Batch => ({
  clientId: 1,
  firstSerial,
  commands: values.map((value) => command(value)),
});

/** Creates a store with these custom state machines. */
function storeWith(machines: Readonly<Record<string, Machine>>): StateMachine {
  const hosts = Object.entries(machines).map(
    ([place, own]) => [place, new MachineHost(own)] as const,
  );
  return new StateMachine(limits, { machines: new Map(hosts) });
}

function withClient(journal: Machine = new Journal()): StateMachine {
  const machine = storeWith({ '': journal });
  apply(machine, 1, { commands: [register] });
  return machine;
}

const done = (index: number, result: Value): CommandResult => {
  return { outcome: 'done', index, revision: 1, result };
};

test('a retried command gets its original result and is not applied again (§6.3)', (t) => {
  const journal = new Journal();
  const machine = withClient(journal);

  const first = apply(machine, 2, by(1, 'a', 'throw', 'long', 'b'));
  const late = apply(machine, 3, by(5, 'c'));

  t.deepEqual(
    first.map(({ outcome }) => outcome),
    ['done', 'failed', 'result-lost', 'done'],
  );
  t.deepEqual(late, [done(3, 4)]);
  t.deepEqual(apply(machine, 4, by(1, 'a', 'throw', 'long', 'b')), first);
  t.deepEqual(apply(machine, 5, by(5, 'c'), by(6, 'd')), [done(3, 4), done(5, 5)]);
  t.deepEqual(journal.commands, ['a', 'long', 'b', 'c', 'd']);
});

test('whatever a state machine throws becomes the response to its command, on every replica', (t) => {
  const thrown = [new Error('no'), new RangeError('too far'), 'a text', undefined, { code: 7 }];
  class Moody extends Journal {
    override apply(command: Value): Value {
      if (typeof command === 'string') return super.apply(command);
      throw thrown[Number(command)];
    }
  }
  const replicas = [withClient(new Moody()), withClient(new Moody())];
  const commands = [command(0), command(1), set('k', 1), command(2), command(3), command('a')];

  const [responses, others] = replicas.map((machine) => {
    return apply(machine, 2, { clientId: 1, firstSerial: 1, commands: [...commands, command(4)] });
  });

  t.deepEqual(
    responses?.map(({ result }) => result),
    ['no', 'too far', undefined, 'a text', 'undefined', 1, '[object Object]'],
  );
  t.deepEqual(others, responses);
  t.is(replicas[0]?.digest(), replicas[1]?.digest());
  t.is(replicas[0]?.entries().get('k'), 1, 'the rest of the batch was done');
});

test('the stack of a thrown error is sent to the client, but affects neither the digest nor the snapshot', (t) => {
  const [one, other] = ['/here', '/over/there'].map((path) => {
    const journal = new Journal();
    journal.apply = () => {
      throw Object.assign(new Error('no'), { stack: `at ${path}` });
    };
    const machine = withClient(journal);
    const payload = payloadOf([{ ...by(1), commands: [{ ...command(0), args: [64] }] }]);
    let sent: Buffer;
    machine.apply(payload, { index: 2, term: 1 }, (response) => {
      sent = Buffer.from(machine.withDiagnostics(response));
    });
    t.true(sent.includes(path));
    return [machine.digest(), snapshotOf(machine), sent.length];
  });

  t.deepEqual(one, other);
});

test('long results and commands with an idempotency key are supported in data format 7, but not in 6', (t) => {
  const long = { ...command('long'), args: [2 ** 19] };
  const once = { kind: 'once', key: 'record', value: new Uint8Array(1), args: [1_000] };
  const commands = [command('long'), long, { kind: 'atomic', key: '', args: [2] }, long, once];

  const outcomes = [6, 7].map((rules) => {
    const machine = withClient();
    apply(machine, 2, {
      commands: [{ ...clock('run'), value: { rules, machines: [['', '', '']] } }],
    });
    return apply(machine, 3, { commands })
      .slice(0, 3)
      .map(({ outcome }) => outcome);
  });

  t.deepEqual(outcomes, [
    ['result-lost', 'result-lost', 'refused'],
    ['result-lost', 'done', 'ok'],
  ]);
});

test('a thrown value is reported in at most 1,000 characters', (t) => {
  const [response] = apply(withClient(), 2, by(1, 'throw'));

  t.regex(String(response?.result), /^at 0: x+$/);
  t.is(String(response?.result).length, 1000);
});

test('a result is kept until the client acknowledges it, and is then discarded', (t) => {
  const machine = withClient();
  apply(machine, 2, by(1, 'a', 'b', 'c'));
  const full = snapshotOf(machine).length;

  const repeated = apply(machine, 3, { ...by(1, 'a', 'b'), lowestSerial: 4 });

  t.deepEqual(
    repeated.map(({ outcome }) => outcome),
    ['responded-long-ago', 'responded-long-ago'],
  );
  t.true(snapshotOf(machine).length < full);
});

test('a command from an evicted session gets session-expired and is not applied', (t) => {
  const journal = new Journal();
  const machine = withClient(journal);

  apply(machine, 2, { commands: [register, register] });

  t.deepEqual(apply(machine, 3, by(1, 'a')), [
    { outcome: 'session-expired', index: 3, revision: 1 },
  ]);
  t.deepEqual(journal.commands, []);
});

test("a state machine receives the leader's time, which never goes backwards", (t) => {
  const machine = withClient(new Curious());

  const times = [50, 70.5, 60, 71].map((timeMs, at) => {
    return apply(machine, at + 2, { ...by(at + 1, 'when?'), timeMs })[0]?.result;
  });

  t.deepEqual(
    times.map((told) => (told as Value[])[1]),
    [50, 70.5, 70.5, 71],
  );
});

test('context.random() gives the same numbers on every replica, even after a restore, and new ones per command', (t) => {
  const [one, other] = [withClient(new Curious()), withClient(new Curious())];
  const first = apply(one, 2, by(1, 'a', 'a'), by(3, 'a'));
  t.deepEqual(apply(other, 2, by(1, 'a', 'a'), by(3, 'a')), first);
  const copy = storeWith({ '': new Curious() });
  restore(copy, snapshotOf(one));

  const second = apply(one, 3, by(4, 'a'));

  t.deepEqual(apply(copy, 3, by(4, 'a')), second);
  const numbers = [...first, ...second].flatMap(({ result }) => (result as number[]).slice(2));
  t.is(new Set(numbers).size, 8);
  t.true(numbers.every((number) => number >= 0 && number < 1));
});

test('several state machines and the key-value store share one log, and each receives only its own commands', (t) => {
  const [jobs, users] = [new Journal(), new Journal()];
  const machine = storeWith({ jobs, users });
  const commands = [command('j', 'jobs'), set('k', 1), command('u', 'users'), command('x', 'none')];

  const responses = apply(machine, 1, { commands });

  t.deepEqual(
    responses.map(({ outcome }) => outcome),
    ['done', 'ok', 'done', 'refused'],
  );
  t.deepEqual([jobs.commands, users.commands], [['j'], ['u']]);
  t.deepEqual(
    ask(machine, 1, query('?', 'users'), get('k'), query('?', 'none')).map(({ result }) => result),
    [['?', 1], 1, undefined],
  );
  const heirs = { jobs: new Journal(), users: new Journal(), later: new Journal() };
  restore(storeWith(heirs), snapshotOf(machine));
  t.deepEqual([heirs.jobs.commands, heirs.users.commands], [['j'], ['u']]);
  t.deepEqual(heirs.later.commands, [], 'a machine may come later');
});

test("a snapshot contains the custom state machine's state, the sessions and their cached results", (t) => {
  const machine = withClient();
  const first = apply(machine, 2, by(1, 'a', 'throw', 'b'));
  const heir = new Journal();
  const copy = storeWith({ '': heir });

  restore(copy, snapshotOf(machine));

  t.deepEqual(heir.commands, ['a', 'b']);
  t.is(copy.digest(), machine.digest());
  for (const each of [machine, copy]) {
    t.deepEqual(apply(each, 3, by(1, 'a', 'throw', 'b')), first);
    t.deepEqual(apply(each, 4, by(4, 'c')), [done(4, 3)]);
  }
  t.is(copy.digest(), machine.digest());
  t.deepEqual(snapshotOf(copy), snapshotOf(machine));
});

test('the digest differs if the state, the sessions or the cached results differ', (t) => {
  const digestOf = (...batches: Batch[]): string => {
    const machine = withClient();
    apply(machine, 2, ...batches);
    return machine.digest();
  };

  const digests = [
    digestOf(by(1, 'a')),
    digestOf(by(1, 'b')),
    digestOf(by(2, 'a')),
    digestOf({ commands: [command('a')] }),
    digestOf(by(1, 'a'), { commands: [register] }),
  ];

  t.is(new Set(digests).size, digests.length);
  t.true(digests.includes(digestOf(by(1, 'a'))));
});

test('a truncated, corrupted or mismatched snapshot throws RAFT_STORAGE_CORRUPT and changes no state machine', (t) => {
  const machine = withClient();
  apply(machine, 2, by(1, 'a', 'b'), { commands: [set('k', 1)] });
  const snapshot = snapshotOf(machine);
  const journal = new Journal();
  const copy = storeWith({ '': journal });

  for (let length = 0; length < snapshot.length; length += 1) {
    t.throws(() => restore(copy, snapshot.subarray(0, length)), { code: 'RAFT_STORAGE_CORRUPT' });
  }
  const damaged = Uint8Array.from(snapshot, (byte, at) => (at === 4 ? 9 : byte));
  for (const bad of [damaged, snapshotOf(storeWith({ x: journal }))]) {
    t.throws(() => restore(copy, bad), { code: 'RAFT_STORAGE_CORRUPT' });
  }
  t.throws(() => restore(storeWith({}), snapshot), { code: 'RAFT_STORAGE_CORRUPT' });

  t.deepEqual(journal.commands, []);
});

test('a state machine that is not in the snapshot starts empty, and the others are restored in any order', (t) => {
  const machine = storeWith({ a: new Journal(), b: new Journal() });
  apply(machine, 1, { commands: [command(1, 'a'), command(2, 'b')] });
  const heirs = { b: new Journal(), later: new Journal(), a: new Journal() };

  restore(storeWith(heirs), snapshotOf(machine));

  t.deepEqual([heirs.a.commands, heirs.b.commands, heirs.later.commands], [[1], [2], []]);
});

test('a restore() that throws, or a snapshot() that returns a string, fails with RAFT_MACHINE_FAILED', (t) => {
  const snapshot = snapshotOf(withClient());
  const bad: Machine = {
    apply: () => undefined,
    query: () => undefined,
    snapshot: () => 'text' as unknown as Uint8Array,
    restore() {
      throw new Error('too old');
    },
  };

  const code = 'RAFT_MACHINE_FAILED';
  t.throws(() => restore(storeWith({ '': bad }), snapshot), { code, message: /restore.*too old/ });
  t.throws(() => snapshotOf(storeWith({ '': bad })), { code, message: /snapshot.*string/ });
});

test('a malformed entry throws before any of its commands reaches the state machine (pitfall 37)', (t) => {
  const journal = new Journal();
  const machine = withClient(journal);
  const entry = payloadOf([by(1, 'a'), by(2, 'b', 'c')]);

  for (const end of [entry.end - 8, 8]) {
    t.throws(() => machine.apply({ ...entry, end }, { index: 2, term: 1 }), {
      code: 'RAFT_BROKEN_INVARIANT',
    });
  }
  for (const index of [1, 0, Number.NaN]) {
    t.throws(() => machine.apply(entry, { index, term: 1 }), { code: 'RAFT_BROKEN_INVARIANT' });
  }

  t.deepEqual(journal.commands, []);
});

test('the results of queries are returned in order', (t) => {
  const machine = withClient();
  apply(machine, 2, by(1, 'a', 'b'));

  t.deepEqual(ask(machine, 5, query('x'), query(null)), [done(5, ['x', 2]), done(5, [null, 2])]);
});

test('a query that throws, or whose result is too long, fails with the reason', (t) => {
  const machine = withClient({
    ...new Journal(),
    apply: () => null,
    snapshot: () => new Uint8Array(0),
    restore: () => undefined,
    query(question) {
      if (question === 'throw') throw new Error('no idea');
      return 'x'.repeat(2 ** 24);
    },
  });

  const [first, second] = ask(machine, 1, query('throw'), query('all'));

  t.like(first, { outcome: 'failed', result: 'no idea' });
  t.is(second?.outcome, 'failed');
  t.regex(String(second?.result), /16777217 bytes when encoded, but the limit is 16777216/);
});

test('a command that cannot be decoded throws RAFT_MACHINE_FAILED instead of being skipped', (t) => {
  const machine = withClient();
  const unknownPart = new EncodedValue(Uint8Array.of(7, 99));

  t.throws(() => apply(machine, 2, by(1, unknownPart)), {
    code: 'RAFT_MACHINE_FAILED',
    message: /cannot be decoded/,
  });
});

soak('encoding a huge result stops early, and the error states the size limit for results', (t) => {
  const result = Array(200).fill('x'.repeat(2 ** 20));
  const machines = new Map([['', new MachineHost({ apply: () => result })]]);

  const [response] = apply(new StateMachine({}, { machines }), 1, {
    commands: [{ kind: 'command', key: '', value: 1 }],
  });

  t.regex(String(response.result), /at least 1\d{7} encoded bytes; at most 4096 are sent/);
});

test('a thrown value that cannot be converted to a string does not crash the node', (t) => {
  for (const thrown of [Object.create(null), Object.assign(new Error(), { message: undefined })]) {
    const journal = new Journal();
    journal.apply = () => {
      throw thrown;
    };
    const store = new StateMachine(limits, { machines: new Map([['', new MachineHost(journal)]]) });

    t.notThrows(() => store.apply(payloadOf([{ commands: [command(1)] }]), { index: 1, term: 1 }));
  }
});

test('a snapshot() that returns a promise or a stream fails with a message that it must be synchronous', (t) => {
  const promise = Promise.resolve(new Uint8Array());
  for (const snapshot of [promise, [promise], new ReadableStream()]) {
    t.throws(() => snapshotOf(storeWith({ '': { snapshot: () => snapshot } })), {
      code: 'RAFT_MACHINE_FAILED',
      message: /snapshot\(\) must be synchronous/,
    });
  }
});

test('an apply() that returns a promise gets result-lost, with the same stored message as in earlier releases', (t) => {
  t.like(apply(withClient({ apply: () => Promise.resolve() }), 2, by(1, 'a'))[0], {
    outcome: 'result-lost',
    result: 'value cannot be stored: a Promise has hidden state and cannot be cloned',
  });
});

test('the context can be destructured, and its random numbers are the same as in earlier releases', (t) => {
  const machine = withClient({
    apply: (_command, _index, { nowMs, random }) => [nowMs, ...[0, 1].map(random)],
  });

  const [, second] = apply(machine, 2, { ...by(7, 'a', 'b'), timeMs: 50 });

  // The seed is the index, the client, the first serial number and the position in the batch.
  const prng = new Prng('2 1 7 1');
  t.deepEqual(second.result, [50, prng.next(), prng.next()]);
});

test('a copy of the context contains only data, so a state machine can store or return it', (t) => {
  const machine = withClient({ apply: (_command, _index, context) => ({ ...context }) });

  const [first] = apply(machine, 2, { ...by(1, 'a'), timeMs: 50 });

  t.deepEqual(first.result, { nowMs: 50, version: undefined });
});

test('a state machine can replace the random function of its context', (t) => {
  const machine = withClient({
    apply: (_command, _index, context) => Object.assign(context, { random: () => 0.5 }).random(),
  });

  t.is(apply(machine, 2, by(1, 'a'))[0].result, 0.5);
});
