/**
 * A stored log must give the same answers in every later release. If this test fails, keep its
 * figure: raise `presentRules` (`src/store/settings.ts`), and change only entries of the new rules.
 */
import { createHash } from 'node:crypto';
import test from 'ava';
import { Prng } from '../../src/prng.js';
import { StateMachine } from '../../src/store/state-machine.js';
import { type Command, clock, del, payloadOf, set } from '../protocol/batches.js';

const limits = { sessionsMax: 3, serialWindowMax: 4, sessionTtlMs: 400, keysMax: 6 };
/** Computed by release 0.2.0. */
const answersOfFormat3 = 'd8ae2671a3e3d0ed537830b4ef13cfd63689d4640d35a6778c3b561e1867c8eb';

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

function answersOf(machine: StateMachine, settings?: object): string {
  const prng = new Prng(1);
  const hash = createHash('sha256');
  for (let index = 1; index <= 2_000; index += 1) {
    const session = {
      clientId: prng.int(0, 1 + (index >> 7)),
      firstSerial: index + prng.int(0, 6),
    };
    let batch = { commands: commandsOf(prng), ...(prng.chance(0.5) && session) };
    if (index % 100 === 2) {
      batch = { commands: [{ kind: 'register', key: prng.pick(['', 'a', 'b']), args: [] }] };
    }
    if (index === 1) batch = { commands: [{ ...clock('run'), value: settings }] };
    const payload = payloadOf([{ ...batch, timeMs: 5 * index }]);
    machine.apply(payload, { index, term: 1 }, (answer) => hash.update(answer));
  }
  return hash.update(JSON.stringify([...machine.entries()])).digest('hex');
}

test('a log of data format 3 gets the answers that its release gave', (t) => {
  t.is(answersOf(new StateMachine(limits)), answersOfFormat3);
});

test('a log of data format 4 gets the same answers, whatever limits the machine begins with', (t) => {
  for (const initial of [{}, { sessionsMax: 1, sessionTtlMs: 1, keysMax: 1 }]) {
    t.is(
      answersOf(new StateMachine(initial), { ...limits, rules: 4, machines: [] }),
      answersOfFormat3,
    );
  }
});
