/**
 * Tests `OrderedChannel`, which delivers messages reliably and in order over a transport that can
 * lose, duplicate or reorder frames.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { OrderedChannel } from '../../src/protocol/ordered-channel.ts';

/** Creates one end of a channel, and records the frames it sends and the messages it receives. */
function end() {
  const frames: Buffer[] = [];
  const messages: string[] = [];
  const send = (frame: Buffer): boolean => frames.push(Buffer.from(frame)) > 0;
  const channel = new OrderedChannel({ send, partBytesMax: 4, topic: 0 });
  return {
    channel,
    frames,
    messages,
    post(text: string): void {
      channel.post(Buffer.from(text), { wantsResponse: false });
      channel.flush();
    },
    receive(arrived: readonly Buffer[]): void {
      for (const bytes of arrived) {
        const message = channel.receive({ bytes, start: 0, end: bytes.length });
        if (message) messages.push(message.toString());
      }
      channel.flush();
    },
  };
}

test('a busy channel recovers when both a frame and the request to retransmit it are lost', (t) => {
  const [node, client] = [end(), end()];
  const texts = Array.from({ length: 40 }, (_, at) => `${at}`);

  for (const [at, text] of texts.entries()) {
    node.post(text);
    const frames = node.frames.splice(0);
    if (at > 0) client.receive(frames);
    const responses = client.frames.splice(0);
    if (at > 1) node.receive(responses);
  }

  t.deepEqual(client.messages, texts);
});

test('messages arrive exactly once and in order when frames are lost, duplicated or reordered', async (t) => {
  const effects = fc.array(fc.constantFrom('lose', 'copy', 'reverse', 'pass'), { size: 'medium' });
  const property = fc.property(fc.array(fc.string({ minLength: 1 })), effects, (texts, all) => {
    const [node, client] = [end(), end()];
    const carry = (frames: Buffer[]): Buffer[] => {
      const effect = all.pop();
      if (effect === 'lose') return frames.slice(1);
      if (effect === 'copy') return [...frames, ...frames];
      return effect === 'reverse' ? frames.reverse() : frames;
    };
    for (let round = 0, left = all.length + 3; round < texts.length + left; round += 1) {
      const text = texts[round];
      if (text === undefined) client.channel.probe();
      else node.post(text);
      client.receive(carry(node.frames.splice(0)));
      node.receive(carry(client.frames.splice(0)));
    }

    t.deepEqual(client.messages, texts);
    t.is(node.channel.unconfirmedBytes, 0);
  });

  await fc.assert(property, { seed: 1 });
});
