/**
 * Tests `verdictOf()`, with which the simulator checks a run's history for linearizability and
 * describes a failure.
 */
import test from 'ava';
import type { HistoryEvent } from '../../../src/lab/check/event.ts';
import { verdictOf } from '../../../src/lab/sim/checks/verdict.ts';

const set = { process: 0, op: 'set', key: 'x' } as const;
const get = { process: 1, op: 'get', key: 'x' } as const;

function history(read: string): HistoryEvent[] {
  return [
    { ...set, type: 'invoke', value: 'new', time: 1 },
    { ...set, type: 'ok', time: 2 },
    { ...get, type: 'invoke', time: 3 },
    { ...get, type: 'ok', value: read, time: 4_000_000 },
  ];
}

test('a history in which a read returns the last acknowledged write is linearizable', (t) => {
  t.deepEqual(verdictOf(history('new')), { verdict: 'linearizable' });
});

test('a read of a value that was never written is illegal, and the message names that read', (t) => {
  const { verdict, text } = verdictOf(history('old'));

  t.is(verdict, 'illegal');
  t.is(
    text,
    'No valid order of the operations includes \'get "x" = "old"\', called by process 1 at 0.000 ms.',
  );
});
