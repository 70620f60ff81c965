/**
 * Tests `GaugeBoard`, which publishes a node's status (role, term, indexes and counters) in shared
 * memory. Each of these values is a gauge.
 */
import test from 'ava';
import { createMemberTable } from '../../src/base/memory/member-table.ts';
import { allocateGauges, GaugeBoard, type Gauges } from '../../src/replica/gauges.ts';

const members = createMemberTable(['n1', 'n2'].map((id, at) => ({ id, actor: at + 1 })));

test('every gauge is read back as it was written', (t) => {
  const board = new GaugeBoard(allocateGauges(), members);
  const numbered = Object.keys(board.read() ?? {}).map((name, at) => [name, at + 1]);
  const names = { role: 'candidate', leaderId: 'n1', votedFor: 'n2' };
  const gauges: Gauges = { ...Object.fromEntries(numbered), ...names };

  board.write(gauges);

  t.deepEqual(board.read(), gauges);
});

test('readers see the previous values while a write is in progress, and after the writer dies mid-write', (t) => {
  const memory = allocateGauges();
  const boardOf = (): GaugeBoard => new GaugeBoard(memory, members);
  const leading: Gauges = { ...(boardOf().read() as Gauges), role: 'leader', currentTerm: 1 };
  const seen: unknown[] = [];
  const broken = {
    ...leading,
    currentTerm: 2,
    get role(): never {
      seen.push(boardOf().read());
      throw new Error('killed');
    },
  };
  boardOf().write(leading);

  t.throws(() => boardOf().write(broken), { message: 'killed' });
  t.throws(() => boardOf().write(broken), { message: 'killed' });
  seen.push(boardOf().read());
  boardOf().write({ ...leading, currentTerm: 3 });

  t.deepEqual(seen, [leading, leading, leading]);
  t.deepEqual(boardOf().read(), { ...leading, currentTerm: 3 });
});
