/**
 * Tests that a node rejects malformed client requests before they reach the log or the state
 * machine. A request is one frame that should contain exactly one batch of commands.
 */
import test from 'ava';
import { batchField, batchHeaderBytes } from '../../../src/protocol/command.ts';
import { clientFrame } from '../../../src/protocol/frames.ts';
import { outcome } from '../../../src/protocol/outcome.ts';
import { payloadOf, set } from '../../protocol/batches.ts';
import { type ClientResponse, Fleet, type FleetNode } from '../fleet.ts';

function bytesOf(...batches: Parameters<typeof payloadOf>[0]): Buffer {
  const { bytes, end } = payloadOf(batches);
  return Buffer.from(bytes.subarray(0, end));
}

function damaged(offset: number, word: number): Buffer {
  const bytes = bytesOf({ commands: [set('a', 'x'.repeat(50))] });
  bytes.writeUInt32LE(word, offset);
  return bytes;
}

const good = bytesOf({ commands: [set('a', 1)] });
const nonsense: Readonly<Record<string, Buffer>> = {
  'an empty frame': Buffer.alloc(0),
  'a truncated batch header': good.subarray(0, batchHeaderBytes / 2),
  'a batch whose length field is too large': damaged(batchField.byteLength, 4096),
  'a batch whose command count is too large': damaged(batchField.count, 9),
  'a value that ends after its batch': damaged(batchHeaderBytes + 4, 0xffff_fff0),
  'two batches in one frame': Buffer.concat([good, good]),
  'a batch with trailing bytes': Buffer.concat([good, Buffer.alloc(8)]),
  'a client id of NaN': bytesOf({ clientId: Number.NaN, commands: [set('a', 1)] }),
};

const malformed: ClientResponse = { kind: 'refused', reason: 'malformed', leader: 0 };

for (const [name, body] of Object.entries(nonsense)) {
  test(`a leader rejects ${name}, and none of it reaches the log`, (t) => {
    const fleet = new Fleet();
    const leader = fleet.elect();
    const { lastLogIndex } = leader.replica.gauges;

    const refusal = fleet.responseTo(fleet.send(leader.id, clientFrame.write, body));
    const byProxy = fleet.responseTo(fleet.send(other(fleet).id, clientFrame.write, body));

    t.deepEqual(refusal, { ...malformed, leader: leader.actor });
    t.deepEqual(byProxy, { ...malformed, leader: leader.actor });
    t.is(leader.replica.gauges.lastLogIndex, lastLogIndex);
    t.is(leader.replica.gauges.pending + other(fleet).replica.gauges.pending, 0);
  });
}

test('a malformed batch is rejected without affecting the valid batches that arrive with it', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();

  const first = fleet.set(leader.id, 'a', 1);
  const bad = fleet.send(leader.id, clientFrame.write, damaged(batchField.count, 9));
  const last = fleet.set(leader.id, 'b', 2);

  t.deepEqual(fleet.responseTo(first), { kind: 'ok', index: 2, outcomes: [outcome.ok] });
  t.is(fleet.responseTo(bad).kind, 'refused');
  t.deepEqual(fleet.responseTo(last), { kind: 'ok', index: 2, outcomes: [outcome.ok] });
  fleet.until(() => fleet.nodes.every(({ machine }) => machine.size === 2));
});

test('a malformed read is rejected at any consistency level, and the replica keeps running', (t) => {
  const fleet = new Fleet();
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 1));

  for (const consistency of [0, 1, 2]) {
    for (const body of [...Object.values(nonsense), good]) {
      const frame = Buffer.concat([Buffer.alloc(8, 0), body]);
      frame.writeUInt32LE(consistency, 0);
      const response = fleet.responseTo(fleet.send(leader.id, clientFrame.read, frame));
      if (response.kind === 'refused') t.is(response.reason, 'malformed');
      else
        t.deepEqual(
          response.kind === 'values' && response.values,
          [undefined],
          'a write is no read',
        );
    }
  }
  t.is(fleet.responseTo(fleet.send(leader.id, clientFrame.read, Buffer.alloc(3))).kind, 'refused');
  const read = fleet.responseTo(fleet.get(leader.id, ['a']));
  t.deepEqual(read.kind === 'values' && read.values, [1]);
});

function other(fleet: Fleet): FleetNode {
  return fleet.nodes.find((node) => node !== fleet.leader) as FleetNode;
}
