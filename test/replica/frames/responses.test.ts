/**
 * Tests `Responses`, which sends a node's responses to clients. If a client's ring buffer (its
 * bounded message queue in shared memory) is full, it queues the responses and stops reading that
 * client's requests. A seed in a title identifies the simulator run that found the bug.
 */
import test from 'ava';
import { clientFrame, rejectionCode } from '../../../src/protocol/frames.ts';
import type { Channel } from '../../../src/replica/channel.ts';
import { Responses } from '../../../src/replica/responses.ts';

/** A channel that is full until `isOpen` is set. */
class Narrow implements Channel {
  readonly bytes: Buffer = Buffer.alloc(256);
  readonly offset = 0;
  refusal: Channel['refusal'] = 'full';
  isOpen = false;
  /** Longer frames are always rejected. */
  frameBytesMax = 256;
  readonly sent: { requestId: number; kind: number; body: Buffer }[] = [];
  #requestId = 0;
  #kind = 0;

  begin(_lane: unknown, kind: number, bytes: number, requestId = 0): boolean {
    this.#requestId = requestId;
    this.#kind = kind;
    this.refusal = bytes > this.frameBytesMax ? 'too-large' : 'full';
    return this.isOpen && bytes <= this.frameBytesMax;
  }

  end(bodyBytes: number): void {
    this.sent.push({
      requestId: this.#requestId,
      kind: this.#kind,
      body: Buffer.from(this.bytes.subarray(0, bodyBytes)),
    });
  }
}

test('responses that are queued for a full ring buffer are later sent in order and intact (simulator seed 3009)', (t) => {
  const channel = new Narrow();
  const exchange = { channel: () => channel, hold: () => {}, unhold: () => {} };
  const responses = new Responses(exchange, () => true);
  const scratch = Buffer.from('first');

  responses.send({ actor: 9, incarnation: 1, requestId: 1 }, 'control', 67, scratch);
  scratch.write('other');
  responses.reject({ actor: 9, incarnation: 1, requestId: 2 }, 'overloaded');
  responses.reject({ actor: 9, incarnation: 1, requestId: 3 }, 'not-leader');
  channel.isOpen = true;
  responses.flush();

  t.deepEqual(
    channel.sent.map(({ requestId }) => requestId),
    [1, 2, 3],
  );
  t.is(channel.sent[0]?.body.toString('latin1'), 'first');
  t.is(channel.sent[1]?.body.readUInt32LE(0), rejectionCode.overloaded);
  t.is(channel.sent[2]?.body.readUInt32LE(0), rejectionCode['not-leader']);
});

for (const [kind, reason] of [
  [clientFrame.partOfResponse, 'response-too-large'],
  [clientFrame.writeResponse, 'in-doubt'],
] as const) {
  test(`a response of kind ${kind} that can never fit in the ring buffer is replaced by the rejection ${reason}`, (t) => {
    const channel = new Narrow();
    channel.isOpen = true;
    const exchange = { channel: () => channel, hold: () => {}, unhold: () => {} };
    const responses = new Responses(exchange, () => true);

    responses.send({ actor: 9, incarnation: 1, requestId: 1 }, 'bulk', kind, Buffer.alloc(257));

    const [refusal] = channel.sent;
    t.like(refusal, { requestId: 1, kind: clientFrame.refusal });
    t.is(refusal?.body.readUInt32LE(0), rejectionCode[reason]);
    t.is(responses.size, 0);
  });
}

test('when a client exits with queued responses, the node no longer blocks requests from its actor id (seed 2640015491210)', (t) => {
  const held = new Set<number>();
  const exchange = {
    channel: () => new Narrow(),
    hold: (actor: number) => void held.add(actor),
    unhold: (actor: number) => void held.delete(actor),
  };
  const responses = new Responses(exchange, () => true);
  responses.reject({ actor: 9, incarnation: 1, requestId: 1 }, 'overloaded');
  t.true(held.has(9));

  responses.forget(9);

  t.is(held.size, 0);
});
