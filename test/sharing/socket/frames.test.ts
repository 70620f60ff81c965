/**
 * Tests the wire format of a shared store's sockets. The stream consists of frames, which are
 * length-prefixed messages. A notice is a frame that contains a JSON control message, such as the
 * handshake.
 */
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../../src/base/errors.ts';
import { FrameReader, FrameWriter, headerBytes } from '../../../src/sharing/socket/frames.ts';
import {
  checkAgreement,
  formatOfHost,
  protocolFor,
  protocolVersion,
  readNotice,
} from '../../../src/sharing/socket/notices.ts';
import { currentRules } from '../../../src/state-machine/settings.ts';

const runs = { seed: 25, numRuns: 500 };
const anyFrame = fc.record({
  kind: fc.nat(0xffff),
  actor: fc.nat(0xffff),
  correlationId: fc.integer(),
  incarnation: fc.nat(),
  body: fc.oneof(
    fc.uint8Array(),
    fc.nat(20_000).map((length) => new Uint8Array(length).fill(length)),
  ),
});
const anyCuts = fc.array(fc.integer({ min: 1, max: 9_000 }), { minLength: 1 });

function streamOf(frames): Buffer {
  const chunks: Buffer[] = [];
  const socket = {
    writableLength: 0,
    destroyed: false,
    write: (bytes) => chunks.push(Buffer.from(bytes)),
  };
  const writer = new FrameWriter(socket, () => {});
  for (const [at, { body, ...head }] of frames.entries()) {
    writer.add(head, body);
    if (at % 3 === 0) writer.flush();
  }
  writer.flush();
  return Buffer.concat(chunks);
}

function framesIn(stream: Buffer, cuts: number[], reader: FrameReader): unknown[] {
  const frames: unknown[] = [];
  for (let at = 0, cut = 0; at < stream.length; cut += 1) {
    const end = at + cuts[cut % cuts.length];
    reader.push(stream.subarray(at, end));
    at = end;
    for (; reader.peek(); reader.skip()) {
      const { kind, actor, correlationId, incarnation, bytes } = reader;
      const body = new Uint8Array(bytes.subarray(reader.start, reader.end));
      frames.push({ kind, actor, correlationId, incarnation, body });
    }
  }
  return frames;
}

test('frames are read back exactly as written, however the stream is split into chunks @slow', async (t) => {
  const property = fc.property(fc.array(anyFrame), anyCuts, (frames, cuts) => {
    const reader = new FrameReader(20_000);
    const written = frames.map((frame) => ({ ...frame }));
    t.true(isDeepStrictEqual(framesIn(streamOf(frames), cuts, reader), written));
    t.is(reader.unreadBytes, 0);
  });

  await fc.assert(property, runs);
});

test('a corrupted stream yields frames within the size limit or RAFT_VALUE_TOO_LARGE, in bounded memory @slow', async (t) => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 200 });
  const ends = { read: 0, refused: 0 };
  const property = fc.property(fc.array(anyFrame), damage, anyCuts, (frames, bytes, cuts) => {
    const stream = streamOf(frames);
    for (const [at, byte] of bytes) stream[at % Math.min(stream.length, 256)] = byte;
    const reader = new FrameReader(20_000);
    try {
      const found = framesIn(stream, cuts, reader);
      const sum = found.reduce((total, { body }) => total + headerBytes + body.length, 0);
      t.is(sum + reader.unreadBytes, stream.length);
      t.true(reader.unreadBytes < headerBytes + 20_000);
      ends.read += 1;
    } catch (error) {
      t.true(isRaftError(error, 'RAFT_VALUE_TOO_LARGE'), `${error}`);
      ends.refused += 1;
    }
    t.true(reader.bytes.length <= 2 ** 15);
  });

  await fc.assert(property, runs);

  t.true(ends.read > 20 && ends.refused > 20);
});

test('a writer does not overwrite bytes that its socket has yet to send', (t) => {
  const written: { bytes: Buffer; done: () => void }[] = [];
  const socket = {
    writableLength: 0,
    destroyed: false,
    write(bytes, done) {
      written.push({ bytes, done });
      socket.writableLength = bytes.length;
    },
  };
  let rooms = 0;
  const writer = new FrameWriter(socket, () => rooms++);
  const head = { kind: 1, actor: 1, correlationId: 1, incarnation: 1 };
  for (const text of ['first', 'other', 'third']) {
    writer.add(head, Buffer.from(text));
    writer.flush();
  }
  t.is(writer.unsentBytes, 3 * (headerBytes + 5));

  socket.writableLength = 0;
  written[0].done();

  const texts = written.map(({ bytes }) => bytes.toString('latin1').replace(/[^a-z]/g, ''));
  t.deepEqual(texts, ['first', 'otherthird']);
  t.is(rooms, 1);
});

test('a malformed notice is rejected, as is a handshake with an incompatible protocol or another cluster id', (t) => {
  for (const text of ['', '{', 'null', '[]', '{"kind":1}']) {
    const bytes = Buffer.from(text);
    t.throws(() => readNotice({ bytes, start: 0, end: bytes.length }), {
      code: 'RAFT_WRONG_SERVER',
    });
  }
  const host = { protocol: 5, clusterId: 'a', settings: { nodes: ['n1', 'n2'] } };
  const meet = (guest) => () => checkAgreement(host, { ...host, ...guest });
  t.notThrows(meet({ clusterId: undefined, settings: { nodes: ['n2', 'n1'] } }));
  t.throws(meet({ protocol: 6 }), {
    code: 'RAFT_WRONG_SERVER',
    message: /version 5, .* version 6/,
  });
  t.notThrows(meet({ newestProtocol: 6 }));
  t.deepEqual(
    [4, 5, 6, 7].map((newestProtocol) => protocolFor({ protocol: 1, newestProtocol })),
    [5, 5, 6, 6],
  );
  t.deepEqual([{ protocol: 5 }, { protocol: protocolVersion }].map(formatOfHost), [
    8,
    currentRules,
  ]);
  t.throws(meet({ clusterId: 'b' }), { code: 'RAFT_STORAGE_LOST' });
});
