/**
 * Tests `RecordingBuffer`, which collects a cluster's events for the dashboard, and drops the least
 * important ones to stay within a size limit.
 */
import test from 'ava';
import { RecordingBuffer } from '../../../src/lab/recording/buffer.ts';
import type { RecordedEvent, Recording } from '../../../src/lab/recording/recording.ts';

const eventsMax = 100;

function heartbeat(at: number): RecordedEvent {
  const ends = { from: 'n1', to: 'n2' } as const;
  return { at, kind: 'message', ...ends, type: 'Heartbeat', text: '', until: at + 1 };
}

function node(at: number, commitIndex: number, term: number = 1): RecordedEvent {
  const progress = { commitIndex, lastApplied: 0, firstLogIndex: 1, lastLogIndex: commitIndex };
  const names = { id: 'n1', votedFor: null, leaderId: null, failure: null } as const;
  return { at, kind: 'node', ...names, state: 'running', role: 'follower', term, ...progress };
}

function recording(events: Iterable<RecordedEvent>): Recording {
  const buffer = new RecordingBuffer(eventsMax);
  for (const event of events) buffer.add(event);
  return buffer.finish('a recording', ['n1', 'n2']);
}

test('a recording below the limit keeps all events, sorted by time', (t) => {
  const { events, leftOut } = recording([heartbeat(5), node(2, 1), heartbeat(1)]);

  t.deepEqual(
    events.map(({ at }) => at),
    [1, 2, 5],
  );
  t.is(leftOut, undefined);
});

test('a recording above the limit drops messages, and reports how many were omitted', (t) => {
  const messages = Array.from({ length: 50_000 }, (_, at) => heartbeat(at));

  const { events, leftOut } = recording(messages);

  t.true(events.length <= eventsMax);
  t.true(events.length > eventsMax / 4);
  const lost = (messages.length - events.length).toLocaleString('en');
  t.is(leftOut, `${lost} messages were omitted to limit the file size.`);
});

test("a recording above the limit keeps elections, term changes and each node's last state", (t) => {
  const won: RecordedEvent = { at: 500, kind: 'election', id: 'n1', term: 2, step: 'won' };
  const states = Array.from({ length: 1_000 }, (_, at) => node(at, at, at < 500 ? 1 : 2));

  const { events } = recording([...states, won]);

  t.true(events.length <= eventsMax);
  t.true(events.some(({ kind }) => kind === 'election'));
  t.like(events.at(-1), { kind: 'node', at: 999, commitIndex: 999 });
  t.true(events.some((event) => event.kind === 'node' && event.at === 499 && event.term === 1));
});
