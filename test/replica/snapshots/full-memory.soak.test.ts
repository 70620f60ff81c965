/** Tests that a node whose memory is full rejects new data, but stays usable. */
import test from 'ava';
import { op } from '../../../src/protocol/command.ts';
import { outcome } from '../../../src/protocol/outcome.ts';
import { type ClientResponse, Fleet } from '../fleet.ts';

test('a node whose memory is full rejects writes with memory-full, and accepts them again after deletes', (t) => {
  const fleet = new Fleet({ memoryBytes: 2 ** 23 });
  const { id, machine } = fleet.elect();
  const set = (at: number): ClientResponse =>
    fleet.responseTo(fleet.set(id, `k${at}`, 'x'.repeat(20_000)));
  let count = 0;
  while (set(count).kind === 'ok') count += 1;

  t.like(set(count), { kind: 'refused', reason: 'memory-full' });
  t.true(count > 250, `${count} keys fit`);
  for (let at = 0; at < count; at += 1) {
    const deleted = fleet.responseTo(fleet.write(id, (batch) => batch.add(op.delete, `k${at}`)));
    t.like(deleted, { outcomes: [outcome.ok] });
  }
  t.is(machine.size, 0);
  t.like(set(0), { outcomes: [outcome.ok] });
});
