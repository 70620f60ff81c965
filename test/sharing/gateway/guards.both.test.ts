/**
 * Tests that the gateway, which accepts the socket connections of a shared store's client
 * processes, survives malformed input, slow readers and too many connections. Also tests the
 * protocol version handshake. A frame is one length-prefixed message on a socket. In the handshake,
 * a client sends its protocol version and an owner name that identifies it.
 */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { packError, RaftError } from '../../../src/base/errors.ts';
import { Prng } from '../../../src/base/prng.ts';
import { openAsOperator } from '../../../src/cluster/shared/operator.ts';
import { BatchWriter } from '../../../src/protocol/batch-writer.ts';
import { op } from '../../../src/protocol/command.ts';
import { clientFrame, readHeaderBytes } from '../../../src/protocol/frames.ts';
import { FrameReader, FrameWriter } from '../../../src/sharing/socket/frames.ts';
import {
  addNotice,
  type GatewayNotice,
  noticeKind,
  protocolVersion,
  readNotice,
} from '../../../src/sharing/socket/notices.ts';
import { newOwner, SocketFolder } from '../../../src/sharing/socket/socket-folder.ts';
import { sized, soak, test, times } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { type Machine, machineOf } from '../peer/puppet.ts';

interface Raw {
  readonly socket: Socket;
  readonly writer: FrameWriter;
  /** The notices (JSON control messages) received so far. */
  readonly notices: GatewayNotice[];
  /** The number of other frames received so far. */
  frames: number;
  readonly closed: Promise<unknown>;
}

async function dial(t: ExecutionContext, { dataDir }: Machine): Promise<Raw> {
  const socket = await new SocketFolder([join(dataDir, '.sockets')]).connect('host');
  t.teardown(() => socket.destroy());
  const reader = new FrameReader(2 ** 25);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  const raw = { socket, writer: new FrameWriter(socket, () => {}), notices: [], frames: 0, closed };
  socket.on('data', (chunk) => {
    for (reader.push(chunk); reader.peek(); reader.skip()) {
      if (reader.kind === noticeKind) raw.notices.push(readNotice(reader));
      else raw.frames += 1;
    }
  });
  return raw;
}

async function greet(t: ExecutionContext, machine: Machine, hello = {}): Promise<Raw> {
  const raw = await dial(t, machine);
  const usual = { protocol: protocolVersion, owner: newOwner(), isOperator: false, settings: {} };
  addNotice(raw.writer, { kind: 'hello', ...usual, ...hello });
  raw.writer.flush();
  await once(raw.socket, 'data');
  return raw;
}

function readOf(key: string, { isPinned }: { isPinned: boolean }): Buffer {
  const bytes = Buffer.alloc(256);
  const writer = new BatchWriter();
  writer.reset(bytes, readHeaderBytes, bytes.length);
  writer.add(op.get, key);
  bytes.writeUInt32LE(Number(isPinned), 4);
  return bytes.subarray(0, writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 }));
}

const toNode = { actor: 1, incarnation: 1, correlationId: 1 };

sized(
  'garbage input is rejected or ignored, and affects neither the nodes nor the data @slow',
  async (t) => {
    const machine = machineOf(t, { size: 1, syncPolicy: 'none' });
    const host = await machine.open();
    const guest = await machine.open();
    await guest.set('a', 1);
    const prng = new Prng(25);
    const bytesOf = (length: number) => Buffer.from(Array.from({ length }, () => prng.int(0, 255)));
    const kinds = [...Object.values(clientFrame), noticeKind, 1, 96, 97, 240];

    for (const text of [
      'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n',
      '*1\r\n$4\r\nPING\r\n\r\n\r\n',
    ]) {
      const raw = await dial(t, machine);
      raw.socket.write(text);
      await raw.closed;
      t.like(raw.notices, [{ kind: 'refused', error: { code: 'RAFT_VALUE_TOO_LARGE' } }]);
    }
    for (let left = times(30, 600); left > 0; left -= 1) {
      const raw = await greet(t, machine);
      for (let frames = 0; frames < 8; frames += 1) {
        const kind =
          frames < 7 ? [64, 66, 80, 81][prng.int(0, 3)] : kinds[prng.int(0, kinds.length - 1)];
        const damaged = readOf('a', { isPinned: prng.int(0, 1) === 0 });
        damaged[prng.int(0, damaged.length - 1)] = prng.int(0, 255);
        const body = kind === clientFrame.read ? damaged : bytesOf(prng.int(0, 100));
        if (kind === clientFrame.watch && body.length >= 24) body.fill(0, 0, 8).fill(0, 20, 24);
        raw.writer.add({ ...toNode, kind }, body);
      }
      raw.writer.flush();
      raw.socket.end();
      await raw.closed;
    }

    t.is(await guest.increment('a'), 2);
    t.is(await host.get('a', { node: 'n1' }), 2);
    t.is((await greet(t, machine)).notices[0].state.nodes[0].incarnation, 1);
  },
);

soak(
  'an unknown protocol version, an invalid owner name and an oversized frame are rejected',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    await machine.open();
    const refusalOf = async (raw: Raw): Promise<string> => {
      await raw.closed;
      return raw.notices.at(-1).error.code;
    };

    t.is(
      await refusalOf(await greet(t, machine, { protocol: protocolVersion + 1 })),
      'RAFT_WRONG_SERVER',
    );
    t.is(await refusalOf(await greet(t, machine, { owner: '../n1' })), 'RAFT_WRONG_SERVER');
    const raw = await greet(t, machine);
    raw.socket.write(Buffer.alloc(16, 0x7f));
    t.is(await refusalOf(raw), 'RAFT_VALUE_TOO_LARGE');
  },
);

test('a client from 0.7.0 or earlier is told to upgrade, while one from 0.8.0 is accepted', async (t) => {
  const machine = machineOf(t, { size: 1 });
  await machine.open();

  // Releases 0.2.0 and 0.3.0 send no `newestProtocol`.
  for (const newestProtocol of [undefined, 2, 3, 4]) {
    const { notices } = await greet(t, machine, { protocol: 1, newestProtocol });
    t.like(notices, [{ kind: 'refused', error: { code: 'RAFT_WRONG_SERVER' } }]);
    t.regex(
      notices[0].error.message,
      /runs balsa 0\.7\.0 or earlier.* Upgrade balsa in this process/,
    );
  }
  const { notices } = await greet(t, machine, { protocol: 4, newestProtocol: 5 });
  t.like(notices, [{ kind: 'welcome', protocol: 5 }]);
});

test('an application or CLI command that a 0.7.0 or earlier host rejects gets an error with upgrade advice', async (t) => {
  const machine = machineOf(t, { size: 1 });
  await (await machine.open()).close();
  const folder = new SocketFolder([join(machine.dataDir, '.sockets')]);
  const application = () => machine.open();
  const command = () => openAsOperator(machine.dataDir);
  const hosts = [
    [application, 4, {}, /runs balsa 0\.7\.0 or earlier.* Stop all processes .* 0\.8\.0 first/],
    [command, 4, {}, /runs balsa 0\.7\.0 or earlier.* Use the balsa command of that process/],
    // A host that is too new explains the problem itself.
    [
      application,
      protocolVersion + 1,
      { protocol: protocolVersion + 1 },
      /^The host's own message$/,
    ],
  ] as const;

  for (const [open, protocol, details, message] of hosts) {
    using _ = await folder.listen('host', (socket) => {
      const [reader, writer] = [new FrameReader(2 ** 25), new FrameWriter(socket, () => {})];
      socket.on('error', () => {});
      socket.on('data', (chunk) => {
        reader.push(chunk);
        if (!reader.peek()) return;
        const hello = readNotice(reader);
        t.false(protocol >= hello.protocol && protocol <= hello.newestProtocol);
        const error = new RaftError('RAFT_WRONG_SERVER', "The host's own message", { details });
        addNotice(writer, { kind: 'refused', error: packError(error) });
        writer.flush();
      });
    });
    await t.throwsAsync(open(), { code: 'RAFT_WRONG_SERVER', message });
  }
});

soak('a client rejects a host that uses another protocol', async (t) => {
  const machine = machineOf(t, { size: 1 });
  await (await machine.open()).close();
  const folder = new SocketFolder([join(machine.dataDir, '.sockets')]);
  const responses = [
    (socket: Socket) => {
      const writer = new FrameWriter(socket, () => {});
      addNotice(writer, { kind: 'welcome', protocol: protocolVersion + 1 });
      writer.flush();
    },
    (socket: Socket) => socket.write('HTTP/1.1 400 Bad Request\r\n\r\n'),
  ];

  for (const respond of responses) {
    using _ = await folder.listen('host', (socket) =>
      respond(socket.on('error', () => {}).resume()),
    );
    await t.throwsAsync(machine.open(), { code: 'RAFT_WRONG_SERVER' });
  }
});

for (const isPinned of [false, true]) {
  const from = isPinned ? 'a node' : 'memory';
  soak(
    `a client that does not read its responses from ${from} gets backpressure, and receives them all later`,
    async (t) => {
      const machine = machineOf(t, { size: 1 });
      const host = await machine.fork();
      const guest = await machine.open();
      await guest.set('long', 'x'.repeat(200_000));
      const raw = await greet(t, machine);
      raw.socket.pause();
      const before = await host.run(() => process.memoryUsage.rss());

      // The responses total 400 MB.
      const read = readOf('long', { isPinned });
      for (let left = 2_000; left > 0; left -= 1)
        raw.writer.add({ ...toNode, kind: clientFrame.read }, read);
      raw.writer.flush();
      for (let count = 1; count <= 300; count += 1) t.is(await guest.increment('n'), count);

      t.true((await host.run(() => process.memoryUsage.rss())) - before < 2 ** 27);
      raw.socket.resume();
      await until(() => raw.frames >= 2_000);
    },
  );
}

soak(
  'connections are closed when their unfinished frames together use too much memory',
  async (t) => {
    const machine = machineOf(t, { size: 1 });
    await machine.fork();
    const guest = await machine.open();
    const unfinished = Buffer.alloc(2 ** 20);
    unfinished.writeUInt32LE(2 ** 20);
    let closed = 0;

    for (let left = 200; left > 0; left -= 1) {
      const raw = await greet(t, machine);
      raw.socket.write(unfinished);
      void raw.closed.then(() => closed++);
    }

    await until(() => closed >= 50);
    t.is(await guest.increment('n'), 1);
  },
);

soak(
  '500 clients work concurrently and leave no sockets behind, and clients beyond 1,024 are rejected',
  async (t) => {
    const machine = machineOf(t, { size: 1, syncPolicy: 'none' });
    await machine.fork();
    const stores = await Promise.all(Array.from({ length: 500 }, () => machine.open()));

    const counts = stores.map(async (store) => {
      await using _ = await store.lock('turn');
      const count = ((await store.get('n')) ?? 0) + 1;
      await store.set('n', count);
      return count;
    });

    t.is(new Set(await Promise.all(counts)).size, 500);
    const others = [];
    while (others.length < 523) others.push(await greet(t, machine));
    await t.throwsAsync(machine.open(), { code: 'RAFT_OVERLOADED' });
    await Promise.all(stores.map((store) => store.close()));
    // What remains is the gateway socket, the host's liveness socket, and its lock file and socket.
    t.is(readdirSync(join(machine.dataDir, '.sockets')).length, 4);
    t.is(await (await machine.open()).get('n'), 500);
  },
);
