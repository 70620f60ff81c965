import test from 'ava';
import { Reel } from '../../../src/lab/recording/buffer.js';
import type { Film, Shot } from '../../../src/lab/recording/recording.js';

const shotsMax = 100;

function heartbeat(at: number): Shot {
  const ends = { from: 'n1', to: 'n2' } as const;
  return { at, kind: 'message', ...ends, type: 'Heartbeat', text: '', until: at + 1 };
}

function node(at: number, commitIndex: number, term: number = 1): Shot {
  const progress = { commitIndex, lastApplied: 0, firstLogIndex: 1, lastLogIndex: commitIndex };
  const names = { id: 'n1', votedFor: null, leaderId: null, failure: null } as const;
  return { at, kind: 'node', ...names, state: 'running', role: 'follower', term, ...progress };
}

function film(shots: Iterable<Shot>): Film {
  const reel = new Reel(shotsMax);
  for (const shot of shots) reel.add(shot);
  return reel.finish('a film', ['n1', 'n2']);
}

test('a small film has all shots, in the order of their times', (t) => {
  const { shots, leftOut } = film([heartbeat(5), node(2, 1), heartbeat(1)]);

  t.deepEqual(
    shots.map(({ at }) => at),
    [1, 2, 5],
  );
  t.is(leftOut, undefined);
});

test('a film stays small, however much happens, and says what it leaves out', (t) => {
  const messages = Array.from({ length: 50_000 }, (_, at) => heartbeat(at));

  const { shots, leftOut } = film(messages);

  t.true(shots.length <= shotsMax);
  t.true(shots.length > shotsMax / 4);
  const lost = (messages.length - shots.length).toLocaleString('en');
  t.is(leftOut, `${lost} messages are left out.`);
});

test('elections, changes of a term, and the last state of a node stay in a small film', (t) => {
  const won: Shot = { at: 500, kind: 'election', id: 'n1', term: 2, step: 'won' };
  const states = Array.from({ length: 1_000 }, (_, at) => node(at, at, at < 500 ? 1 : 2));

  const { shots } = film([...states, won]);

  t.true(shots.length <= shotsMax);
  t.true(shots.some(({ kind }) => kind === 'election'));
  t.like(shots.at(-1), { kind: 'node', at: 999, commitIndex: 999 });
  t.true(shots.some((shot) => shot.kind === 'node' && shot.at === 499 && shot.term === 1));
});
