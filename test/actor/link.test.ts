/**
 * Tests links, the one-way channels between two actors. A link has two ring buffers in shared
 * memory, the control lane and the bulk lane, which carry messages called frames. Frames normally
 * travel directly, but can be routed through the supervisor (a detour) for fault injection. The
 * link counts the routed frames that are in flight, and settling a frame removes it from that
 * count.
 *
 * An incarnation is one life of an actor between restarts. When either actor dies, `resetRoute()`
 * resets the count and starts a new generation. A "pitfall" is a numbered category of bugs in
 * docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { markDuplicate } from '../../src/actor/mailbox/envelope.ts';
import { LinkMemory } from '../../src/actor/mailbox/link.ts';
import { LinkWriter } from '../../src/actor/mailbox/link-writer.ts';
import { ringReason } from '../../src/actor/space.ts';
import { detour, livingSpace, pair, received, takeRouted } from './fixtures/one-thread.ts';

test('a frame carries its source, destination, incarnations, kind, lane and correlation id', (t) => {
  const space = livingSpace();
  space.setIncarnation(1, 7);
  space.setIncarnation(2, 9);
  const { writer, mailbox } = pair({}, space);

  writer.send('control', 200, Buffer.from('body'), -5);

  const seen: unknown[] = [];
  mailbox.drain((frame) => {
    const { source, destination, sourceIncarnation, kind, lane, correlationId } = frame;
    seen.push({ source, destination, sourceIncarnation, kind, lane, correlationId });
    seen.push(frame.start % 8, frame.bytes.toString('latin1', frame.start, frame.end));
  });
  t.deepEqual(seen, [
    {
      source: 1,
      destination: 2,
      sourceIncarnation: 7,
      kind: 200,
      lane: 'control',
      correlationId: -5,
    },
    0,
    'body',
  ]);
  t.is(writer.destinationIncarnation, 9);
});

test('the frame header can hold an actor id as large as 65,534', (t) => {
  const { space, buffers } = pair();
  const memory = new LinkMemory(buffers);
  new LinkWriter(space, { ...buffers, source: 0xfffe }, undefined, 3).send(
    'bulk',
    1,
    Buffer.alloc(0),
  );

  t.is(memory.bytes.readUInt16LE(memory.bulk.dataStart + 4), 0xfffe);
  t.is(memory.bytes.readUInt16LE(memory.bulk.dataStart + 6), 2);
});

test("send() fails with 'full' when the ring buffer is full, and with 'too-large' if the frame can never fit", (t) => {
  const { writer, mailbox } = pair({ bulkBytes: 256 });
  const body = Buffer.from('x'.repeat(32));
  while (writer.send('bulk', 1, body));

  t.is(writer.refusal, 'full');
  t.is(writer.memory.counters.refusedFull, 1);
  t.true(writer.send('control', 1, body), 'the lanes do not share room');
  t.false(writer.send('bulk', 1, Buffer.alloc(128)));
  t.is(writer.refusal, 'too-large');
  t.deepEqual([received(mailbox).length, received(mailbox).length], [3, 2]);
  t.true(writer.send('bulk', 1, body));
});

test('a ring buffer grows to fit large frames, and a reader and writer opened earlier keep working', (t) => {
  const { space, buffers, writer, mailbox } = pair({ bulkBytes: 2 ** 21 });
  const small = buffers.memory.byteLength;
  const bodies = [100, 100_000, 200_000, 300_000].map((size, at) => String(at).repeat(size));
  const isReceived = (): boolean => received(mailbox).join() === bodies.join();

  for (const body of bodies) writer.send('bulk', 1, Buffer.from(body));
  t.true(isReceived());
  const successor = new LinkWriter(space, buffers);
  for (const body of bodies) successor.send('bulk', 1, Buffer.from(body));
  t.true(isReceived());

  t.true(buffers.memory.byteLength > small);
});

test('the ring buffer to a dead actor rejects frames immediately', (t) => {
  const { space, writer } = pair();
  space.setIncarnation(2, 0);

  t.false(writer.send('bulk', 1, Buffer.alloc(0)));
  t.is(writer.refusal, 'dead');
});

test("a writer that was detached from its link rejects frames, even if the destination's actor id is in use again", (t) => {
  const { writer } = pair();
  writer.detach();

  t.false(writer.send('bulk', 1, Buffer.alloc(0)));
  t.is(writer.refusal, 'dead');
});

test('a producer under backpressure is woken once when space is freed', (t) => {
  const { space, writer, mailbox } = pair({ bulkBytes: 256 });
  while (writer.send('bulk', 1, Buffer.alloc(32)));

  t.is(space.takeReasons(1), 0);
  received(mailbox);
  t.is(space.takeReasons(1), ringReason.reminder);
  writer.send('bulk', 1, Buffer.alloc(0));
  received(mailbox);
  t.is(space.takeReasons(1), 0, 'nobody waits for room any more');
});

test('a routed frame passes through the supervisor and counts as in flight until it is received', (t) => {
  const { writer, mailbox, supervisor, onward } = detour();
  writer.memory.setRouted(true);

  writer.send('bulk', 1, Buffer.from('a'));

  t.deepEqual(received(mailbox), []);
  t.is(writer.memory.routedInFlight, 1);
  for (const { lane, bytes } of takeRouted(supervisor)) onward.forward(lane, bytes);
  t.deepEqual(received(mailbox), ['a']);
  t.is(writer.memory.routedInFlight, 0);
});

test('a link returns to direct delivery only when no routed frames are in flight, which preserves order', (t) => {
  const { writer, mailbox, supervisor, onward } = detour();
  writer.send('bulk', 1, Buffer.from('1 express'));
  writer.memory.setRouted(true);
  writer.send('bulk', 1, Buffer.from('2 routed'));
  writer.memory.setRouted(false);
  writer.send('bulk', 1, Buffer.from('3 routed still'));

  const frames = takeRouted(supervisor);
  t.is(frames.length, 2);
  for (const { lane, bytes } of frames) onward.forward(lane, bytes);
  t.deepEqual(received(mailbox), ['1 express', '2 routed', '3 routed still']);

  writer.send('bulk', 1, Buffer.from('4 express'));
  t.deepEqual(takeRouted(supervisor), []);
  t.deepEqual(received(mailbox), ['4 express']);
});

test('in each lane, frames sent directly before routing began are delivered before the routed ones', (t) => {
  const { buffers, writer, mailbox, supervisor, onward } = detour();
  // After it is attached again, the direct ring is read after the supervisor's ring.
  mailbox.attach(buffers);
  for (const lane of ['bulk', 'control'] as const) {
    writer.memory.setRouted(false);
    writer.send(lane, 1, Buffer.from(`${lane} 1`));
    writer.memory.setRouted(true);
    writer.send(lane, 1, Buffer.from(`${lane} 2`));
    for (const { lane: forwarded, bytes } of takeRouted(supervisor)) {
      onward.forward(forwarded, bytes);
    }
    t.deepEqual(received(mailbox), [`${lane} 1`, `${lane} 2`]);
  }
});

test('a routed frame that the supervisor drops no longer counts as in flight after settle()', (t) => {
  const { writer, supervisor } = detour();
  writer.memory.setRouted(true);
  writer.send('bulk', 1, Buffer.from('a'));

  const [frame] = takeRouted(supervisor);
  if (frame) writer.memory.settle(frame.bytes);

  t.is(writer.memory.routedInFlight, 0);
});

test('receiving a duplicate of a routed frame does not lower the in-flight count twice', (t) => {
  const { writer, mailbox, supervisor, onward } = detour();
  writer.memory.setRouted(true);
  writer.send('bulk', 1, Buffer.from('a'));
  writer.send('bulk', 1, Buffer.from('b'));

  const [frame] = takeRouted(supervisor);
  if (frame) {
    const copy = Buffer.from(frame.bytes);
    markDuplicate(copy);
    onward.forward(frame.lane, copy);
    onward.forward(frame.lane, frame.bytes);
  }

  t.deepEqual(received(mailbox), ['a', 'a']);
  t.is(writer.memory.routedInFlight, 1, 'b is still under way');
});

test('settling a frame sent before resetRoute() does not lower the in-flight count (pitfall 41)', (t) => {
  const { writer, supervisor } = detour();
  writer.memory.setRouted(true);
  writer.send('bulk', 1, Buffer.from('old'));
  const [old] = takeRouted(supervisor);
  writer.memory.resetRoute();
  t.is(writer.memory.routedInFlight, 0);

  writer.send('bulk', 1, Buffer.from('new'));
  if (old) writer.memory.settle(old.bytes);

  t.is(writer.memory.routedInFlight, 1);
  writer.memory.settleRouted();
  writer.memory.settleRouted();
  t.is(writer.memory.routedInFlight, 0, 'never below none');
});

test("the in-flight count stays correct when the route's generation counter wraps around", (t) => {
  const { writer } = detour();
  for (let death = 0; death < 2_500; death += 1) {
    writer.memory.resetRoute();
    const generation = writer.memory.countRouted();
    writer.memory.settleRouted(generation);
    t.is(writer.memory.routedInFlight, 0, `death ${death}`);
  }
});
