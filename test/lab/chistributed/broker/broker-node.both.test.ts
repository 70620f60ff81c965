/**
 * Tests balsa's node for chistributed, a teaching tool whose broker relays JSON messages between
 * nodes. The broker is simulated, in virtual time. A node joins by answering the broker's `hello`
 * with `helloResponse`, which the broker acknowledges. Clients then send it `get` and `set`
 * requests.
 */
import type { RecordFields } from '../../../../src/replica/records/message-record.ts';
import { sized, soak, test, times } from '../../../support/soak.ts';
import { PaperBroker } from './paper-broker.ts';

const five = ['node-1', 'node-2', 'node-3', 'node-4', 'node-5'];
const three = five.slice(0, 3);

/** The longest time that a client may have to wait for a response, in milliseconds. */
const timeoutMs = 2_500;
const noQuorum = /^request timed out: no quorum or no leader$/;

function errorOf({ message }: { readonly message: RecordFields }): string {
  return String(message['error'] ?? `no error but ${JSON.stringify(message)}`);
}

test('a node sends nothing but helloResponse until the broker acknowledges it', async (t) => {
  using broker = new PaperBroker(three, { acknowledges: false });
  broker.start('node-1');

  broker.publish('node-1', { type: 'hello', destination: 'node-1' });
  const id = broker.set('node-1', 'a', '1');
  broker.set('node-1', null, '1');
  broker.publish('node-1', { type: 'preVote', source: 'node-2', term: 9 });
  broker.publish('node-1', { type: 'ack', original: { type: 'getResponse', id: 1 } });
  broker.publish('node-1', { type: 'ack' });
  await broker.advance(4_000);

  t.true(broker.sent.length > 0);
  t.deepEqual([...new Set(broker.sent.map(({ message }) => message['type']))], ['helloResponse']);

  broker.acknowledges = true;
  await broker.until(() => broker.responsesTo(id).length > 0);
  await broker.advance(1_000);

  t.is(
    broker.sent.findIndex(({ message }) => message['type'] === 'helloResponse'),
    0,
  );
  t.is(broker.responses.length, 2);
});

soak(
  'a node that gets no hello sends helloResponse every second until it is acknowledged',
  async (t) => {
    using broker = new PaperBroker(three, { acknowledges: false });
    broker.start('node-1');

    await broker.advance(995);
    t.is(broker.sent.length, 0);

    await broker.advance(5);
    t.is(broker.sent.length, 1);

    await broker.advance(2_000);
    t.is(broker.sent.length, 3);

    broker.acknowledges = true;
    await broker.advance(1_000);
    const before = broker.sent.filter(({ message }) => message['type'] === 'helloResponse').length;
    await broker.advance(5_000);
    const after = broker.sent.filter(({ message }) => message['type'] === 'helloResponse').length;
    t.is(after, before);
  },
);

test('a node responds to hello at any time, even while it is running', async (t) => {
  using broker = new PaperBroker(three);
  await broker.startAll();
  broker.sent.length = 0;

  broker.publish('node-2', { type: 'hello', destination: 'node-2' });
  await broker.advance(5);

  t.deepEqual(
    broker.sent.filter(({ message }) => message['type'] === 'helloResponse'),
    [{ source: 'node-2', message: { type: 'helloResponse', source: 'node-2' } }],
  );
});

test("every node responds to get and set exactly once, with the request's id, key and value @slow", async (t) => {
  using broker = new PaperBroker(three);
  await broker.startAll();

  for (const name of three) {
    const set = broker.set(name, `key of ${name}`, 'ä\u0000"\ud800');
    t.like(await broker.responseTo(set), {
      source: name,
      message: { type: 'setResponse', id: set, key: `key of ${name}`, value: 'ä\u0000"\ud800' },
    });
    for (const other of three) {
      const get = broker.get(other, `key of ${name}`);
      t.like(await broker.responseTo(get), {
        source: other,
        message: { type: 'getResponse', id: get, key: `key of ${name}`, value: 'ä\u0000"\ud800' },
      });
    }
  }
  const missing = broker.get('node-3', 'foobar');
  t.deepEqual((await broker.responseTo(missing)).message, {
    type: 'getResponse',
    id: missing,
    error: 'No such key: foobar',
  });
  await broker.advance(5_000);
  t.is(broker.responses.length, 13);
});

soak('values keep their JSON type, and a 500 kB string is stored intact', async (t) => {
  using broker = new PaperBroker(three);
  await broker.startAll();

  for (const value of [5, null, true, '', [1, { a: [] }], 'x'.repeat(500_000)]) {
    const set = broker.set('node-1', 'k', value);
    t.deepEqual((await broker.responseTo(set)).message['value'], value);
    const get = broker.get('node-2', 'k');
    t.deepEqual((await broker.responseTo(get)).message['value'], value);
  }
});

test('a set with an invalid key or an oversized value gets an error response with the reason', async (t) => {
  using broker = new PaperBroker(three);
  await broker.startAll();
  const ask = async (key: RecordFields[string], value: RecordFields[string]): Promise<string> =>
    errorOf(await broker.responseTo(broker.set('node-2', key, value)));

  t.regex(await ask(null, '1'), /^key is .*; expected a well-formed Unicode string/);
  t.regex(await ask({ a: 1 }, '1'), /^key is .*; expected a well-formed Unicode string/);
  t.regex(await ask('k'.repeat(2_000), '1'), /^The key is too long: it has 2000 bytes/);
  t.regex(await ask('\ud800', '1'), /^key is .*d800.*; expected a well-formed Unicode string/);
  t.regex(
    await ask('k', 'x'.repeat(2 ** 20)),
    /^The value is too large: it has at least \d+ bytes/,
  );
});

soak(
  'a request with a non-integer id is ignored, because a response would freeze the original tool',
  async (t) => {
    using broker = new PaperBroker(three);
    await broker.startAll();

    for (const id of ['4', 4.5, null, [1]]) {
      broker.publish('node-1', { type: 'get', id, key: 'a' });
      broker.publish('node-1', { type: 'set', id, key: 'a', value: '1' });
    }
    broker.publish('node-1', { type: 'get', key: 'a' });
    await broker.advance(5_000);

    t.deepEqual(broker.responses, []);
  },
);

soak('a request that arrives during an election is served once there is a leader', async (t) => {
  using broker = new PaperBroker(three);
  const leader = await broker.startAll();
  const others = three.filter((name) => name !== leader);
  broker.cut('cut', [leader]);
  await broker.advance(700);

  const set = broker.set(others[0] ?? '', 'a', '1');
  const get = broker.get(others[1] ?? '', 'b');

  t.is((await broker.responseTo(set)).message['value'], '1');
  t.is(errorOf(await broker.responseTo(get)), 'No such key: b');
});

for (const role of ['leader', 'follower']) {
  soak(
    `an isolated ${role} responds with an error within 2.5 s, never with its local value`,
    async (t) => {
      using broker = new PaperBroker(five);
      const leader = await broker.startAll();
      await broker.responseTo(broker.set('node-1', 'a', 'old'));
      const lonely = role === 'leader' ? leader : (five.find((name) => name !== leader) ?? '');
      const healthy = five.find((name) => name !== lonely) ?? '';

      broker.cut('fail', [lonely]);
      const first = broker.get(lonely, 'a');
      const beganMs = broker.nowMs;
      await broker.until(() => broker.responsesTo(first).length > 0);
      t.regex(errorOf(broker.responsesTo(first)[0] ?? { message: {} }), noQuorum);
      t.true(broker.nowMs - beganMs <= timeoutMs);

      const set = broker.set(healthy, 'a', 'new');
      t.is((await broker.responseTo(set)).message['value'], 'new');
      for (let round = 0; round < 5; round += 1) {
        const askedMs = broker.nowMs;
        const get = await broker.responseTo(broker.get(lonely, 'a'));
        t.regex(errorOf(get), noQuorum);
        t.true(get.atMs - askedMs <= timeoutMs);
        const failed = await broker.responseTo(broker.set(lonely, 'a', 'lost'));
        t.regex(errorOf(failed), noQuorum);
      }

      broker.held.heal('fail', { deliver: false });
      await broker.advance(1_000);
      t.is((await broker.responseTo(broker.get(lonely, 'a'))).message['value'], 'new');
    },
  );
}

soak(
  'a set sent to an isolated leader fails with an error that says its outcome is unknown',
  async (t) => {
    using broker = new PaperBroker(three);
    const leader = await broker.startAll();
    await broker.responseTo(broker.set(leader, 'a', '0'));
    broker.cut('fail', [leader]);

    const response = await broker.responseTo(broker.set(leader, 'a', '1'));

    t.regex(errorOf(response), /may or may not have been applied/);
    t.true(response.atMs <= timeoutMs + 2_000);
  },
);

soak(
  "the old leader's messages, delivered after a partition heals, do not overwrite a newer value",
  async (t) => {
    using broker = new PaperBroker(five);
    const leader = await broker.startAll();
    await broker.responseTo(broker.set(leader, 'a', 'of everybody'));
    const lines = broker.lines.length;
    broker.cut('minority', [leader]);
    const doomed = broker.set(leader, 'a', 'of the old leader');
    await broker.responseTo(doomed);
    const successor = await broker.untilLeader(lines);
    t.not(successor, leader);
    const set = broker.set(successor, 'a', 'of the new leader');
    t.is((await broker.responseTo(set)).message['value'], 'of the new leader');
    await broker.advance(3_000);
    t.true(broker.held.held.length > 0);

    broker.held.heal('minority', { deliver: true });
    await broker.advance(2_000);

    for (const name of five) {
      const get = await broker.responseTo(broker.get(name, 'a'));
      t.is(get.message['value'], 'of the new leader', name);
    }
  },
);

soak(
  'a restarted node ignores responses that the leader sent to it before the restart',
  async (t) => {
    using broker = new PaperBroker(three);
    const leader = await broker.startAll();
    const node = three.find((name) => name !== leader) ?? '';
    await broker.responseTo(broker.set(node, 'a', 'of the first incarnation'));
    const late = broker.sent.filter(({ message }) => message['type'] === 'redirectSetResponse');
    broker.start(node);
    await broker.advance(3_000);
    broker.cut('silence', [node]);

    // A restarted node numbers its requests from 1 again, so the old responses have the same numbers
    // as those that it is waiting for.
    const second = broker.set(node, 'b', 'of the second incarnation');
    for (let time = 0; time < 10; time += 1) {
      for (const { message } of late) broker.publish(node, message);
      await broker.advance(50);
    }

    t.is(late.length, 2);
    t.true('error' in (await broker.responseTo(second)).message);
  },
);

soak('unknown and malformed messages are ignored, and the cluster keeps its leader', async (t) => {
  using broker = new PaperBroker(three);
  const leader = await broker.startAll();
  const strange: RecordFields[] = [
    { type: 'gossip', source: leader },
    { type: 'appendEntries', source: leader },
    { type: 'appendEntries', source: leader, term: 'two', prevLogIndex: 1 },
    { type: 'appendEntries', source: leader, term: 1, prevLogIndex: 0, entries: 5 },
    { type: 'appendEntries', source: leader, term: 1, prevLogIndex: 0, entries: [null] },
    { type: 'requestVote', source: 'nobody', term: 100 },
    { type: 'requestVote', term: 100 },
    { type: 'redirectSet', source: leader, commands: [{ op: 'drop', key: 'a' }] },
    { type: 'redirectSetResponse', source: leader, id: 7, error: 'weather' },
    { type: 'redirectSetResponse', source: leader, id: '1.1', error: 'weather' },
    { type: 'ack' },
    { type: 'hello', destination: ['node-1'] },
    {},
  ];

  for (const message of strange) for (const name of three) broker.publish(name, message);
  await broker.advance(1_000);

  t.is((await broker.responseTo(broker.set('node-1', 'a', '1'))).message['value'], '1');
  t.is(await broker.untilLeader(), leader);
});

for (const seed of ['1', '2', '3', '4', '5', '6', '7', '8'].slice(0, times(1, 8))) {
  sized(
    `under random partitions no read is older than an acknowledged set (seed ${seed}) @slow`,
    async (t) => {
      using broker = new PaperBroker(five, { seed });
      const random = lehmer(Number(seed));
      await broker.startAll();
      let acknowledged = 0;
      for (let round = 1; round <= 25; round += 1) {
        const name = five[random(five.length)] ?? '';
        const side = five.filter(() => random(2) === 0);
        broker.cut('weather', side);
        const set = broker.set(name, 'k', round);
        await broker.advance(random(600));
        const floor = acknowledged;
        const get = broker.get(five[random(five.length)] ?? '', 'k');
        const found = (await broker.responseTo(get)).message;
        if ('value' in found) t.true(Number(found['value']) >= floor, `${round}`);
        if ('value' in (await broker.responseTo(set)).message) acknowledged = round;
        broker.held.heal('weather', { deliver: random(2) === 0 });
        await broker.advance(random(900));
      }
      await broker.advance(3_000);

      t.is(broker.responses.length, 50);
      const last = (await broker.responseTo(broker.get('node-1', 'k'))).message;
      t.true(Number(last['value']) >= acknowledged);
    },
  );
}

/** A seeded generator of small pseudorandom integers. */
function lehmer(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state * 48_271) % 0x7fff_ffff;
    return state % below;
  };
}
