/** Tests the operations that socket.io requires of every adapter, with real servers and clients. */

import test from 'ava';
import { Server } from 'socket.io';
import { createAdapter } from '../../../../src/features/adapters/socket-io/index.ts';
import { hangMs } from '../../../support/hang.ts';
import { until } from '../../../support/until.ts';
import { countAll } from '../../../support/whole-store.ts';
import { emptied, onEachStore } from '../stores.ts';
import { framesIn, numbers, received, siteOf, storeOf, threeSites, visit } from './sites.ts';

class User {
  name = 'ann';
  password = 'secret';
  self = this;

  toJSON() {
    return { name: this.name };
  }
}

onEachStore(
  'rooms, broadcasts and acknowledgements work across three servers, which leave no keys after closing',
  async (t, store) => {
    const sites = await threeSites(t, store);
    const [{ io }, b, c] = sites;
    b.socket.join(['red', 'green']);
    c.socket.join('green');
    for (const [at, { client }] of sites.entries()) client.on('ask', (respond) => respond(at));
    const long = 'é'.repeat(300_000);

    io.to('red').to('green').emit('once');
    io.except('red').emit('not red');
    io.to(c.socket.id).emit('long', long, new User());
    io.local.emit('local');

    t.deepEqual(await received(io, sites), [
      [['not red'], ['local']],
      [['once']],
      [['once'], ['not red'], ['long', long, { name: 'ann' }]],
    ]);
    t.deepEqual((await io.timeout(hangMs).emitWithAck('ask')).sort(), [0, 1, 2]);
    const green = await io.in('green').fetchSockets();
    t.deepEqual(green.map(({ id }) => id).sort(), [b.socket.id, c.socket.id].sort());
    await Promise.all(sites.map((site) => site.io.close()));
    await emptied(store);
    t.deepEqual(
      sites.flatMap(({ errors }) => errors),
      [],
    );
  },
);

test.serial(
  'clients of other servers receive the same values as with a direct socket.emit()',
  async (t) => {
    const sites = await threeSites(t, await storeOf(t));
    const [{ io, socket }] = sites;
    const bytes = () => Uint8Array.from([1, 2, 3, 4, 5, 6]);
    const values = [
      ...[new User(), new Date(7), undefined, null, Number.NaN, '\ud800', new Map([[1, 2]])],
      ...[[undefined, () => {}], { gone: undefined }, { toJSON: 'text' }, new Error('no')],
      ...[
        Buffer.alloc(0),
        bytes().buffer,
        bytes().subarray(2, 4),
        new Uint16Array(bytes().buffer, 2),
      ],
      ...[new DataView(bytes().buffer, 1, 2), { user: new User(), at: new Date(7), file: bytes() }],
      { toJSON: () => ({ file: Buffer.from('abc') }) },
    ];
    for (const value of values) socket.emit('value', value, 1);
    const [expected] = await received(io, sites);

    for (const value of values) io.emit('value', value, 1);

    t.is(expected.length, values.length);
    t.deepEqual(await received(io, sites), [expected, expected, expected]);
  },
);

test.serial(
  "mutating a value after emit() does not change what other servers' clients receive",
  async (t) => {
    const [{ io }, b] = await threeSites(t, await storeOf(t));
    const value = { count: 1, file: Buffer.from([1]) };

    io.emit('value', value);
    value.count = 2;
    value.file[0] = 2;

    t.deepEqual(await received(io, [b]), [[['value', { count: 1, file: Buffer.from([1]) }]]]);
  },
);

test.serial(
  'emit() throws for a value that cannot be encoded, and later messages are still delivered',
  async (t) => {
    const sites = await threeSites(t, await storeOf(t));
    const [{ io }] = sites;
    const cycle = { self: {} };
    cycle.self = cycle;

    t.throws(() => io.emit('value', 1n), { instanceOf: TypeError });
    t.throws(() => io.emit('value', cycle));
    t.throws(() => io.serverSideEmit('value', cycle, () => {}), { instanceOf: TypeError });
    t.throws(() => io.emit('value', new Blob(['a'])), { code: 'RAFT_VALUE_NOT_CLONEABLE' });

    t.deepEqual(await received(io, sites), [[], [], []]);
  },
);

test.serial('joins, leaves, emits and disconnects take effect in call order', async (t) => {
  const sites = await threeSites(t, await storeOf(t));
  const [{ io, socket }, b, c] = sites;
  const reasons: string[] = [];
  for (const { client } of sites) client.on('disconnect', (reason) => reasons.push(reason));

  io.except(c.socket.id).socketsJoin(['red', 'green']);
  io.to('red').emit('first');
  socket.emit('own');
  io.in(b.socket.id).socketsLeave('red');
  io.to('red').emit('second');
  io.emit('bye');
  io.disconnectSockets();

  await until(() => reasons.length === 3);
  t.deepEqual(reasons, Array(3).fill('io server disconnect'));
  const names = sites.map(({ got }) => got.join(' '));
  t.deepEqual(names, ['first own second bye', 'first bye', 'bye']);
});

test.serial(
  'emitWithAck() collects responses from all, one or no clients, and times out if one is missing',
  async (t) => {
    const sites = await threeSites(t, await storeOf(t));
    const [{ io }, b, c] = sites;
    const responses = [1, Buffer.from([2]), undefined];
    for (const [at, { client }] of sites.entries()) {
      client.on('ask', (respond) => (at === 2 ? respond() : respond(responses[at])));
      client.on('some', (respond) => at === 2 || respond(at));
    }
    const patient = io.timeout(hangMs);

    t.deepEqual((await patient.emitWithAck('ask')).sort(), [Buffer.from([2]), 1, undefined]);
    t.deepEqual(await patient.to('nobody').emitWithAck('ask'), []);
    t.deepEqual(await patient.local.emitWithAck('ask'), [1]);
    const [remote] = await io.in(b.socket.id).fetchSockets();
    t.deepEqual(await remote.timeout(hangMs).emitWithAck('ask'), Buffer.from([2]));
    const error = await t.throwsAsync(io.timeout(200).emitWithAck('some'));
    t.false(error.responses.includes(2));
    await until(() => c.got.some(([name]) => name === 'some') && c.socket.acks.size === 0);
  },
);

test.serial('fetchSockets() and serverSideEmit() transfer their data as JSON', async (t) => {
  const [a, b, c] = await threeSites(t, await storeOf(t));
  const value = { user: new User(), at: new Date(0), file: Buffer.from([1]), list: [undefined] };
  const json = JSON.parse(JSON.stringify(value));
  b.socket.data = value;
  b.socket.join('red');
  a.io.on('hello', () => t.fail('a server has got its own event'));
  b.io.on('hello', (given, respond) => respond([given, value]));
  c.io.on('hello', (_, respond) => respond());
  const told: unknown[] = [];
  c.io.on('note', (...given) => told.push(given));

  const [remote] = await a.io.in('red').fetchSockets();
  a.io.serverSideEmit('note', value, 2);
  const responses = await a.io.serverSideEmitWithAck('hello', value);

  t.deepEqual([remote.data, remote.rooms], [json, b.socket.rooms]);
  t.deepEqual(remote.handshake, JSON.parse(JSON.stringify(b.socket.handshake)));
  t.deepEqual([responses.sort(), told], [[[json, json], undefined], [[json, 2]]]);
  t.deepEqual(await a.io.local.fetchSockets(), [a.socket]);
});

test.serial(
  'a request times out if a server cannot respond, and completes if that server leaves',
  async (t) => {
    const [a, b, c] = await threeSites(t, await storeOf(t));
    c.socket.data.self = c.socket.data;
    b.io.on('hello', (respond) => respond('b'));
    c.io.on('hello', () => void c.io.close());

    const fetching = a.io.timeout(200).fetchSockets();

    await t.throwsAsync(fetching, { code: 'RAFT_TIMEOUT', message: /^timeout reached/ });
    t.deepEqual(await a.io.serverSideEmitWithAck('hello'), ['b']);
    t.like(c.errors, [{ code: 'RAFT_VALUE_NOT_CLONEABLE' }]);
    t.is(await a.io.sockets.adapter.serverCount(), 2);
  },
);

test.serial(
  '100 dynamic namespaces share one store key per server, and need not exist on every server',
  async (t) => {
    const store = await storeOf(t);
    const server = { cleanupEmptyChildNamespaces: true };
    const sites = await Promise.all([1, 2, 3].map(() => siteOf(t, store, { server })));
    const [a, b] = sites;
    for (const { io } of sites) io.of(/^\/team-\d+$/);
    const visitors = await Promise.all(numbers(100).map((n) => visit(t, b.port, `/team-${n}`)));
    for (const [n, { client }] of visitors.entries()) client.on('ask', (respond) => respond(n));
    b.io.of('/team-7').on('hello', (respond) => respond('b'));

    const responses = await Promise.all(
      numbers(100).map((n) => a.io.of(`/team-${n}`).timeout(hangMs).emitWithAck('ask')),
    );

    t.deepEqual(responses.flat(), numbers(100));
    t.deepEqual(await a.io.of('/team-7').serverSideEmitWithAck('hello'), ['b']);
    t.is((await a.io.of('/team-7').fetchSockets()).length, 1);
    for (const { client } of visitors) client.close();
    await until(async () => b.io._nsps.size === 1 && (await countAll(store)) === 3);
    t.deepEqual(await received(a.io, sites), [[], [], []]);
  },
);

test.serial(
  "servers with different values of the namespace option don't see each other",
  async (t) => {
    const store = await storeOf(t);
    const [a, b] = await Promise.all(
      ['a', 'a/v1'].map((namespace) => siteOf(t, store, { namespace })),
    );

    b.io.emit('secret');

    t.is((await b.io.fetchSockets()).length, 1);
    t.is((await a.io.fetchSockets()).length, 1);
    t.deepEqual(a.got, []);
  },
);

test.serial(
  'with connectionStateRecovery, which is unsupported, the adapter reports an error but still delivers events',
  async (t) => {
    const store = await storeOf(t);
    const server = { connectionStateRecovery: {} };
    const sites = await Promise.all([1, 2].map(() => siteOf(t, store, { server })));

    sites[0].io.emit('value', 1);

    t.deepEqual(await received(sites[0].io, sites), [[['value', 1]], [['value', 1]]]);
    t.like(sites[0].errors, [{ code: 'RAFT_INVALID_OPTION' }]);
  },
);

test.serial(
  'a replaced adapter removes its keys, and one createAdapter() result can serve two servers',
  async (t) => {
    const store = await storeOf(t);
    const site = await siteOf(t, store);
    const adapter = createAdapter(store, { namespace: 'new' });
    const other = new Server({ adapter });
    t.teardown(() => other.sockets.adapter.close());

    site.io.adapter(adapter);

    await until(async () => (await store.count({ prefix: 'socket.io/default/' })) === 0);
    await until(async () => (await other.sockets.adapter.serverCount()) === 2);
    t.is(await framesIn(store), 0);
  },
);
