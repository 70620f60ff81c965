import test from 'ava';
import { createMemberTable } from '../../src/member-table.js';
import { allocateGauges, GaugeBoard, type Gauges } from '../../src/replica/gauges.js';

test('each gauge is read as it was written', (t) => {
  const board = new GaugeBoard(
    allocateGauges(),
    createMemberTable(['n1', 'n2'].map((id, at) => ({ id, actor: at + 1 }))),
  );
  const numbered = Object.keys(board.read() ?? {}).map((name, at) => [name, at + 1]);
  const names = { role: 'candidate', leaderId: 'n1', votedFor: 'n2' };
  const gauges: Gauges = { ...Object.fromEntries(numbered), ...names };

  board.write(gauges);

  t.deepEqual(board.read(), gauges);
});
