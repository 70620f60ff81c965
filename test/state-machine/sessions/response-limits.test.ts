/**
 * Tests the limits on cached responses. A session is the nodes' record of one client, and caches
 * each response until the client acknowledges it, in case the write is retried. The limits are 4
 * MiB per session and 64 MiB in total.
 *
 * Above a limit, a batch (the commands of one request) is deferred, which means that it is not
 * applied and the client must send it again. A client is silent while it sends nothing. In these
 * tests, a client that does not call `own()` behaves like one from release 0.5.0.
 */
import test from 'ava';
import { copyOf } from '../../../src/protocol/bytes.ts';
import { commandFlag, firstFlagsOffset } from '../../../src/protocol/command.ts';
import { outcome, outcomeName } from '../../../src/protocol/outcome.ts';
import { ResponseReader, ResponseWriter } from '../../../src/protocol/response.ts';
import { EncodedValue } from '../../../src/protocol/value.ts';
import { Session } from '../../../src/state-machine/sessions/session.ts';
import { currentRules } from '../../../src/state-machine/settings.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { clock, payloadOf, set } from '../../protocol/batches.ts';

const mebi = 2 ** 20;
/** Commands that fail and return the stored value, which is just under 0.5 MiB. */
const failing = (count: number) => Array(count).fill({ kind: 'delete', key: 'long', args: [0] });
const adding = [{ kind: 'increment', key: 'sum', value: 1 }];

class Nodes {
  machine = new StateMachine();
  nowMs = 0;
  /** The number of outcomes in the last response. */
  outcomes = 0;
  #index = 0;

  constructor(names: string[], rules = currentRules) {
    this.#apply({ commands: [{ ...clock('run'), value: { rules, machines: [] } }] });
    this.#apply({ commands: [set('long', new Uint8Array(mebi / 2 - 200))] });
    for (const key of names) this.#apply({ commands: [{ kind: 'register', key, args: [] }] });
  }

  /** Sends a batch and returns its first outcome. An `isOld` client does not support deferral. */
  send(clientId, firstSerial, commands, { lowestSerial = 1, isOld = false } = {}): string {
    return this.#apply({ clientId, firstSerial, lowestSerial, commands }, !isOld);
  }

  /** Applies a command without a session. */
  do(command): void {
    this.#apply({ commands: [command] });
  }

  /** Opens a session with an owner, or gives one to an open session. */
  own(owner: string, clientId = 0): void {
    const value = new EncodedValue(Buffer.from(owner));
    this.do({ kind: 'register', key: '', value, args: [clientId] });
  }

  /** Replaces the state machine with one that is restored from its snapshot. */
  restore(): void {
    const [snapshot, next] = [this.machine.snapshot(), new StateMachine()];
    const reader = next.restore();
    for (let piece = snapshot.next(); piece; piece = snapshot.next()) reader.write(piece);
    reader.finish();
    this.machine = next;
  }

  #apply(batch, mayDefer = false): string {
    const payload = payloadOf([{ ...batch, timeMs: this.nowMs }]);
    if (mayDefer && batch.commands.length > 0) {
      payload.bytes[firstFlagsOffset] |= commandFlag.mayDefer;
    }
    const reader = new ResponseReader();
    this.#index += 1;
    this.machine.apply(payload, { index: this.#index, term: 1 }, (response) => {
      const bytes = Buffer.from(response.buffer, response.byteOffset, response.length);
      reader.reset({ bytes, start: 0, end: bytes.length });
    });
    this.outcomes = reader.count;
    reader.next();
    return outcomeName(reader.outcome);
  }
}

test('once a session caches over 4 MiB, its batches are deferred until the client has acknowledged every deferred batch', (t) => {
  const nodes = new Nodes(['', '']);
  t.is(nodes.send(1, 1, failing(8)), 'mismatch');
  t.is(nodes.send(1, 9, failing(1)), 'mismatch');

  t.is(nodes.send(1, 10, adding), 'deferred');
  t.is(nodes.send(2, 1, adding), 'ok', 'another client goes on');
  t.is(nodes.send(1, 1, failing(8)), 'mismatch', 'a repeat gets its answer');
  t.is(nodes.send(1, 11, adding, { lowestSerial: 10 }), 'deferred', 'it would overtake');
  nodes.restore();
  t.is(nodes.send(1, 10, adding, { lowestSerial: 10 }), 'deferred', 'a repeat is not applied');
  t.is(nodes.send(1, 12, adding, { lowestSerial: 11 }), 'deferred');
  t.is(nodes.send(1, 13, adding, { lowestSerial: 13 }), 'ok');
  t.is(nodes.machine.entries().get('sum'), 2);
});

test('batches are never deferred for a client or a log from an earlier release', (t) => {
  for (const [rules, isOld] of [
    [currentRules, true],
    [5, false],
  ]) {
    const nodes = new Nodes([''], rules);
    nodes.send(1, 1, failing(9), { isOld });

    t.is(nodes.send(1, 10, adding, { isOld }), 'ok');
  }
});

test('above 64 MiB in total, only batches with large responses are deferred, and only clients silent for a minute lose cached responses @slow', (t) => {
  const nodes = new Nodes(Array(8).fill(''));
  nodes.send(7, 1, adding);
  for (const clientId of [1, 2, 3, 4, 5]) nodes.send(clientId, 1, failing(26));

  t.is(nodes.send(6, 1, failing(9)), 'deferred');
  t.is(nodes.send(8, 1, [...adding, ...failing(1), set('long 2', 1)]), 'ok');
  nodes.nowMs = 60_000;
  t.is(nodes.send(6, 10, failing(9), { lowestSerial: 10 }), 'deferred');
  t.is(nodes.send(1, 1, failing(26)), 'mismatch');
  nodes.nowMs = 60_001;
  t.is(nodes.send(6, 19, failing(9), { lowestSerial: 19 }), 'mismatch');

  t.is(nodes.send(2, 1, failing(26)), 'responded-long-ago');
  t.is(nodes.send(2, 27, adding, { lowestSerial: 27 }), 'ok', 'its session lives on');
  for (const clientId of [1, 4, 5]) t.is(nodes.send(clientId, 1, failing(26)), 'mismatch');
  t.is(nodes.send(7, 1, adding), 'ok');
  t.is(nodes.machine.entries().get('sum'), 3);
});

test('when many clients leave responses unacknowledged, others are still served until the total reaches 128 MiB @slow', (t) => {
  const nodes = new Nodes(Array(23).fill(''));
  for (const clientId of [1, 2, 3, 4, 5]) nodes.send(clientId, 1, failing(26));

  for (let clientId = 6; clientId <= 21; clientId += 1) {
    t.is(nodes.send(clientId, 1, failing(8)), 'mismatch');
  }

  t.is(nodes.send(22, 1, failing(2)), 'deferred');
  t.is(nodes.send(23, 1, failing(1)), 'mismatch');
});

test('a silent client keeps its cached responses if it is other clients that push the total over 64 MiB @slow', (t) => {
  const nodes = new Nodes(Array(6).fill(''));
  nodes.send(1, 1, failing(26));
  nodes.nowMs = 3_600_000;

  for (const clientId of [2, 3, 4, 5, 6]) nodes.send(clientId, 1, failing(26));

  t.is(nodes.send(1, 1, failing(26)), 'mismatch');
});

test('an empty batch acknowledges responses, which frees space for other clients @slow', (t) => {
  const nodes = new Nodes(Array(6).fill(''));
  for (const clientId of [1, 2, 3, 4, 5]) nodes.send(clientId, 1, failing(26));

  nodes.send(1, 27, [], { lowestSerial: 27 });

  t.is(nodes.send(6, 1, failing(9)), 'mismatch');
});

for (const name of ['', 'import']) {
  test(`a session that does not support deferral loses only its own oldest responses (name: '${name}') @slow`, (t) => {
    const nodes = new Nodes([name && 'other', name]);
    const old = { isOld: true, lowestSerial: 0 };
    nodes.send(1, 1, adding, old);

    for (let serial = 1; serial < 140; serial += 20) nodes.send(2, serial, failing(20), old);

    t.is(nodes.send(2, 1, failing(20), old), 'responded-long-ago');
    t.is(nodes.send(2, 61, failing(20), old), 'mismatch');
    t.is(nodes.send(1, 1, adding, old), 'ok');
    t.is(nodes.machine.entries().get('sum'), 1);
  });
}

test('a session that drops its cached responses still remembers a deferred batch, so that no later batch is applied before it', (t) => {
  const session = new Session({ clientId: 1, name: '', usedAtMs: 0 });
  const writer = new ResponseWriter();
  for (const [at, code] of [outcome.done, outcome.deferred].entries()) {
    writer.begin();
    writer.push(code);
    session.keep(at + 1, copyOf(writer.finish(at + 7, 0)));
  }
  t.is(session.oldestIndex, 7);

  session.forgetUpTo(9);

  t.like(session, { floor: 2, isDeferred: true, oldestIndex: Infinity });
});

test('above the total limit, a batch is applied only as far as its responses fit, and later batches are deferred @slow', (t) => {
  const nodes = new Nodes(Array(6).fill(''));
  for (const clientId of [1, 2, 3, 4, 5]) nodes.send(clientId, 1, failing(26));
  nodes.own('run 1 1', 6);
  const batch = [...adding, ...failing(20), ...adding];

  for (const attempt of ['first', 'repeat']) {
    t.deepEqual([nodes.send(6, 1, batch), nodes.outcomes], ['ok', 9], attempt);
  }
  t.is(nodes.send(6, 23, adding), 'deferred');
  t.is(nodes.machine.entries().get('sum'), 1);

  nodes.send(6, 24, Array(2_000).fill({ kind: 'command', key: '', value: 1 }), {
    lowestSerial: 24,
  });
  t.is(nodes.outcomes, 2_000, 'the commands of a machine count by their real answers');
});

const peer = '@0123456789abcdef';

for (const [end, command, left] of [
  ['a thread exits', { kind: 'leave', key: 'run 1 1' }, [1, 2, 4]],
  ['a process exits', { kind: 'leave', key: peer }, [1, 2, 3]],
  [
    'a process leaves but may still be alive',
    { kind: 'leave', key: peer, args: [1] },
    [1, 2, 3, 4],
  ],
  ['a leader change', clock('run'), [1, 2, 3, 4]],
  ['a restart', clock('next'), [1, 2, 4]],
  ['a restore from a backup', { kind: 'skip', key: '', args: [0, 1] }, [1]],
  ['a restore by 0.5.0', { kind: 'skip', key: '', args: [0] }, [1, 2, 3, 4]],
]) {
  test(`after ${end}, only the sessions that can still be used remain, and no retry is applied twice`, (t) => {
    const nodes = new Nodes(['name', '']);
    for (const owner of ['run 1 1', peer]) nodes.own(owner);
    const responded = () => [1, 2, 3, 4].filter((id) => nodes.send(id, 1, adding) === 'ok');
    responded();
    nodes.restore();

    nodes.do(command);

    t.deepEqual(responded(), left);
    t.is(nodes.machine.entries().get('sum'), 4);
  });
}
