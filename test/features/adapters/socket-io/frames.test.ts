/**
 * Tests how the socket.io adapter packs messages into frames, the size-limited values that it
 * writes to the store, and the stored format of keys and frames.
 */
import test from 'ava';
import * as fc from 'fast-check';
import {
  Inbox,
  joinParts,
  Outbox,
  partsOf,
} from '../../../../src/features/adapters/socket-io/frames.ts';
import { Keys } from '../../../../src/features/adapters/socket-io/keys.ts';

test('messages are unchanged after being packed into frames of any size and unpacked', async (t) => {
  const part = fc.oneof(fc.string({ unit: 'grapheme' }), fc.uint8Array().map(Buffer.from));
  const messages = fc.array(fc.array(part, { minLength: 1 }));

  await fc.assert(
    fc.property(messages, fc.integer({ min: 6, max: 300 }), (sent, bytesMax) => {
      const [outbox, inbox] = [new Outbox(), new Inbox()];
      for (const parts of sent) outbox.add(joinParts(parts), Infinity);
      const got = [];
      while (outbox.length > 0) {
        const { frame } = outbox.takeFrame(bytesMax);
        t.true(frame.length <= bytesMax);
        for (const message of inbox.messagesOf(frame)) got.push([...partsOf(message)]);
      }
      t.deepEqual([got, outbox.bytes], [sent, 0]);
    }),
    { numRuns: 30 },
  );
});

test('a message that spans frames is skipped if its first frame is missing', (t) => {
  const outbox = new Outbox();
  for (const text of ['x'.repeat(40), 'next']) outbox.add(joinParts([text]), Infinity);
  outbox.takeFrame(40);

  const messages = [...new Inbox().messagesOf(outbox.takeFrame(40).frame)];

  t.deepEqual(messages, [joinParts(['next'])]);
});

test('keys and frames are encoded exactly as format version 1 defines', (t) => {
  const keys = new Keys('a/b');
  const outbox = new Outbox();

  outbox.add(joinParts(['é', Buffer.from([255])]), Infinity);

  t.is(keys.server('7f'), 'socket.io/a%2Fb/v1/server/7f');
  t.is(keys.frame('7f', 71), 'socket.io/a%2Fb/v1/frame/7f/0000000001z');
  t.is(outbox.takeFrame(100).frame.toString('hex'), '030d0000000002000000c3a90101000000ff');
});
