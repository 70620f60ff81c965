/**
 * Tests that replaying a stored log gives the same responses in every later release. The "rules"
 * are the version of the state machine's behavior, numbered like the data formats (the versions of
 * the on-disk layout, see docs/compatibility.md). A batch is a group of commands from one client,
 * and a node defers it, instead of applying it, if its response cannot be cached. Newer commands
 * are those that a client of a later release may have added to an older log.
 *
 * If a test here fails, do not update its expected hash. Instead, raise `currentRules`
 * (`src/state-machine/settings.ts`), and apply the new behavior only to entries with the new rules.
 */
import { createHash } from 'node:crypto';
import test from 'ava';
import { Prng } from '../../src/base/prng.ts';
import { commandFlag, firstFlagsOffset, op } from '../../src/protocol/command.ts';
import { storeBounds } from '../../src/state-machine/bounds.ts';
import { currentRules } from '../../src/state-machine/settings.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, type Command, clock, del, move, payloadOf, set } from '../protocol/batches.ts';

const limits = { sessionsMax: 3, serialWindowMax: 4, sessionTtlMs: 400, keysMax: 6 };
/** Computed by release 0.2.0. */
const responsesOfFormat3 = 'd8ae2671a3e3d0ed537830b4ef13cfd63689d4640d35a6778c3b561e1867c8eb';

function commandsOf(prng: Prng): Command[] {
  const [key, ms, small] = [`k${prng.int(1, 8)}`, prng.int(1, 300), prng.int(1, 3)];
  return prng.pick<Command[]>([
    [set(key, 'x'.repeat(ms))],
    [set(key, small, [-1, 0, ms])],
    [set(key, small, [0, 0, 0]), del(`k${small}`)],
    [{ kind: 'cas', key, expected: small, value: ms }],
    [{ kind: 'increment', key, value: small }],
    [{ kind: 'atomic', key: '' }, { kind: 'check', key, args: [0] }, set(key, 1)],
    [{ kind: 'deleteSpan', key, end: 'k5', args: [] }],
    [{ kind: 'lease', key: 'thread', args: [ms, 3 + small] }],
    [{ kind: 'lock', key, value: 'thread', args: [ms, small] }],
    [{ kind: 'breakLock', key, args: [0] }],
    [{ kind: 'leave', key: 'thread' }],
    [{ kind: 'compact', key: '', args: [ms] }],
    [{ kind: 'limit', key: '', args: [5 * ms] }],
  ]);
}

const record = Buffer.from('\xff\xff\xffonce/order', 'latin1');

/** Generates commands that a client process from a later release may have added to the log. */
function laterCommandsOf(prng: Prng): Command[] {
  const [key, ms, small] = [`k${prng.int(1, 8)}`, prng.int(1, 300), prng.int(1, 3)];
  const parts = prng.pick<Command[]>([
    [{ kind: 'checkLock', key, args: [small] }],
    [{ kind: 'update', key, value: ms }],
    [{ kind: 'expire', key, args: [ms] }],
    [{ kind: 'checkPresent', key }],
    [{ kind: 'checkValue', key, args: [] }],
    [{ kind: 'checkSpan', key, end: 'k9', args: [10 * ms, small] }],
    [{ kind: 'once', key: record, value: ms, args: [ms, 0, 100, 0] }],
    [move(key, `j${small}`, small)],
    [{ kind: 'check', key: record, args: [0] }, set(record, ms)],
    [{ kind: 'deleteSpan', key: 'k7', end: undefined, args: [] }],
  ]);
  const atomic = { kind: 'atomic', key: '', args: [parts.length + 1] } as const;
  return prng.pick([parts, [atomic, set(`k${small}`, ms), ...parts], commandsOf(prng)]);
}

function responsesOf(machine: StateMachine, settings?: object, draw = commandsOf): string {
  const prng = new Prng(1);
  const hash = createHash('sha256');
  for (let index = 1; index <= 2_000; index += 1) {
    const session = {
      clientId: prng.int(0, 1 + (index >> 7)),
      firstSerial: index + prng.int(0, 6),
    };
    let batch = { commands: draw(prng), ...(prng.chance(0.5) && session) };
    if (index % 100 === 2) {
      batch = { commands: [{ kind: 'register', key: prng.pick(['', 'a', 'b']), args: [] }] };
    }
    if (index === 1) batch = { commands: [{ ...clock('run'), value: settings }] };
    const payload = payloadOf([{ ...batch, timeMs: 5 * index }]);
    machine.apply(payload, { index, term: 1 }, (response) => hash.update(response));
  }
  return hash.update(JSON.stringify([...machine.entries()])).digest('hex');
}

test('a log in data format 3 gives the same responses as in release 0.2.0', (t) => {
  t.is(responsesOf(new StateMachine(limits)), responsesOfFormat3);
});

test("a log in data format 4 gives the same responses, whatever the state machine's initial limits", (t) => {
  for (const initial of [{}, { sessionsMax: 1, sessionTtlMs: 1, keysMax: 1 }]) {
    t.is(
      responsesOf(new StateMachine(initial), { ...limits, rules: 4, machines: [] }),
      responsesOfFormat3,
    );
  }
});

/** Computed by the release of `replayFormat`, from a log that the release of `format` has written. */
const replays = [
  { format: 3, replayFormat: 3, responses: '1f9bc99836ef4260' },
  { format: 3, replayFormat: 4, responses: '4aa0305145346903' },
  { format: 4, replayFormat: 4, responses: '4aa0305145346903' },
  { format: 3, replayFormat: 5, responses: '32b1cc6705366956' },
  { format: 4, replayFormat: 5, responses: '32b1cc6705366956' },
  { format: 5, replayFormat: 5, responses: '32b1cc6705366956' },
];

for (const { format, replayFormat, responses } of replays) {
  test(`newer commands in a format ${format} log give the same responses as in the release that used format ${replayFormat}`, (t) => {
    const settings = format === 3 ? undefined : { ...limits, rules: format, machines: [] };
    const machine = new StateMachine(limits, { replayFormat });

    t.is(responsesOf(machine, settings, laterCommandsOf).slice(0, 16), responses);
  });
}

test('a log in data format 6 defers the same batches as in release 0.5.0', (t) => {
  const shares = { sessionBytes: 600, allBytes: 900, reserveEndBytes: 1_500, leastBytes: 200 };
  const bounds = { ...storeBounds, ...shares, keptBytes: 300, uncountedBytes: 64, silenceMs: 100 };
  const machine = new StateMachine({}, { bounds });
  const [prng, hash] = [new Prng(1), createHash('sha256')];
  const begin = { ...clock('run'), value: { rules: 6, machines: [] } };
  apply(machine, 1, { commands: [begin] });
  apply(machine, 2, { commands: Array(12).fill({ kind: 'register', key: '', value: 'thread' }) });

  for (let index = 3; index <= 1_000; index += 1) {
    const firstSerial = 10 * index;
    const stamp = {
      clientId: prng.int(1, 12),
      firstSerial,
      lowestSerial: prng.pick([1, firstSerial]),
    };
    const commands = [...laterCommandsOf(prng), ...commandsOf(prng)];
    const payload = payloadOf([{ ...stamp, commands, timeMs: 5 * index }]);
    payload.bytes[firstFlagsOffset] |= commandFlag.mayDefer;
    machine.apply(payload, { index, term: 1 }, (response) => hash.update(response));
  }

  t.is(hash.digest('hex').slice(0, 16), 'ff530b267a1825cb', 'computed by release 0.5.0');
});

test('incrementing 2^53 is rounded in a log in data format 7, and rejected in later formats', (t) => {
  const outcomes = [7, currentRules].map((rules) => {
    const machine = new StateMachine();
    apply(machine, 1, { commands: [{ ...clock('run'), value: { rules, machines: [] } }] });
    const commands = [set('n', 2 ** 53), { kind: 'increment', key: 'n', value: 1 } as const];
    return apply(machine, 2, { commands })[1].outcome;
  });

  t.deepEqual(outcomes, ['ok', 'not-number']);
});

test("in an old log, a newer command other than 'skip' is rejected until this release has written its first entry", (t) => {
  const machine = new StateMachine({}, { replayFormat: 3 });
  const begin = { ...clock('run'), value: { ...limits, rules: currentRules, machines: [] } };
  const last = Object.keys(op).at(-1);
  const commit = [{ kind: 'atomic', key: '' }, set('a/1', 1), move('b/', 'c/', 1)];
  const outcomeOf = (index, ...commands) => apply(machine, index, { commands })[0].outcome;

  t.is(outcomeOf(1, ...commit), 'refused');
  t.is(outcomeOf(2, { kind: 'skip', key: '', args: [1_000] }), 'done');
  outcomeOf(3, begin);
  t.is(outcomeOf(4, ...commit), 'ok');
  t.is(last, 'deferral', 'a new command needs its line in lastOpOf');
});

test('a batch with a huge response is applied completely in data format 7, and only partly in later formats', (t) => {
  const applied = [7, currentRules].map((rules) => {
    const machine = new StateMachine();
    apply(machine, 1, { commands: [{ ...clock('run'), value: { rules, machines: [] } }] });
    apply(machine, 2, { commands: [{ kind: 'register', key: '', value: 'thread' }] });
    apply(machine, 3, { commands: [set('k', new Uint8Array(500_000))] });
    // Each of these fails and returns the value, so the ninth takes the response beyond 4 MiB.
    const commands = Array(10).fill(set('k', 1, [0, 0, 0]));
    return apply(machine, 4, { clientId: 1, firstSerial: 1, commands }).length;
  });

  t.deepEqual(applied, [10, 9]);
});

test('a move takes the records of an adapter in a log in data format 8, and skips them later', (t) => {
  const outcomes = [8, currentRules].map((rules) => {
    const machine = new StateMachine();
    apply(machine, 1, { commands: [{ ...clock('run'), value: { rules, machines: [] } }] });
    apply(machine, 2, { commands: [set('keyv/n/1', 1)] });
    const commands = [{ kind: 'atomic', key: '' } as const, move('key', 'to/', 9)];
    return apply(machine, 3, { commands })[0].outcome;
  });

  t.deepEqual(outcomes, ['ok', 'done']);
});
