/**
 * Tests `lanesOf()`, which lays out a failed simulation as a sequence diagram with one lane
 * (column) per client.
 */
import test from 'ava';
import { lanesOf } from '../../../src/lab/recording/lanes.ts';
import type { RecordedEvent } from '../../../src/lab/recording/recording.ts';

const failure: RecordedEvent = { at: 99, kind: 'failure', text: 'wrong' };

function call(client: string, begunAt: number, at: number, asked: string): RecordedEvent {
  return { kind: 'call', client, begunAt, at, asked, text: `${asked}: 1`, outcome: 'ok' };
}

function pause(at: number, isOver: boolean): RecordedEvent {
  const rest = { nodes: [], links: [], isCut: false };
  return { kind: 'fault', at, fault: '1', text: 'a is paused', client: 'a', isOver, ...rest };
}

test("a call's response gets a separate row if other events happen while the call is pending", (t) => {
  const events = [
    pause(2, false),
    call('b', 3, 4, 'get y'),
    pause(8, true),
    call('a', 1, 9, 'get x'),
  ];

  const { names, rows } = lanesOf([...events, failure]);

  t.deepEqual(names, ['a', 'b', 'Nodes']);
  t.deepEqual(
    rows.map(({ lane, kind, text, result, hurt }) => [lane, kind, text, result, hurt]),
    [
      [0, 'call', 'get x', undefined, []],
      [0, 'fault', 'a is paused', undefined, [0]],
      [1, 'call', 'get y', '1', [0]],
      [0, 'healed', 'a is no longer paused', undefined, []],
      [0, 'response', 'get x', '1', []],
    ],
  );
});

test('clients after the eighth share one lane, and a recording without a failure has no lanes', (t) => {
  const events = Array.from({ length: 20 }, (_, at) => call(`c${at}`, at, at + 0.5, 'get x'));

  const { names, rows } = lanesOf([...events, failure]);

  t.deepEqual(names.slice(7), ['c7', '12 more', 'Nodes']);
  t.like(rows.at(-1), { lane: 8, text: 'c19: get x' });
  t.is(lanesOf(events), undefined);
});
