/**
 * Tests the server side of watches on one node: finding the watches that match a change, and
 * limiting the work per loop iteration. The node sends changes to a client in messages called
 * reports.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { viewOf } from '../../src/protocol/bytes.ts';
import { clientFrame } from '../../src/protocol/frames.ts';
import { WatchIndex } from '../../src/replica/watches/watch-index.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, set } from '../protocol/batches.ts';
import { soak } from '../support/soak.ts';
import { frameOf, Watcher } from './watcher.ts';

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const everything = { since: 1, start: '', end: undefined };

test('the watch index finds exactly the watches whose range contains a given key @slow', async (t) => {
  const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff'), maxLength: 3 });
  const span = fc.oneof(
    key.map((start) => ({ start, end: `${start}\0` as string | undefined })),
    fc.record({ start: key, end: fc.option(key, { nil: undefined }) }),
  );
  const rows = fc.array(fc.tuple(span, fc.boolean()), { maxLength: 60, size: 'max' });
  const property = fc.property(rows, key, (all, text) => {
    const index = new WatchIndex<{ id: number; start: string; end: string | undefined }>();
    const watches = all.map(([ends, isEnded], id) => ({ ...ends, isEnded, id }));
    for (const watch of watches) index.add(watch);
    for (const watch of watches) if (watch.isEnded) index.remove(watch);
    const bytes = Buffer.from(text, 'latin1');
    const found: typeof watches = [];

    index.find({ bytes, view: viewOf(bytes) }, 0, bytes.length, found);

    const expected = watches.filter(({ start, end, isEnded }) => {
      return !isEnded && start <= text && (end === undefined || text < end);
    });
    return `${found.map(({ id }) => id).sort()}` === `${expected.map(({ id }) => id).sort()}`;
  });

  await t.notThrowsAsync(fc.assert(property, { seed: 1, numRuns: 500 }));
});

soak('a change checks only a few of 100,000 unrelated watches', (t) => {
  const machine = new StateMachine();
  const watcher = new Watcher(machine);
  const opened = range(100_000).map((at) => {
    return { id: at + 1, since: 1, start: `k${at}/`, end: at % 2 ? `k${at}/\0` : `k${at}0` };
  });
  watcher.ask({ opened });
  watcher.settle();

  apply(machine, 1, { commands: range(1_000).map((at) => set(`k${97 * at}!`, at)) });
  apply(machine, 2, { commands: [set('k7/', 1), set('k8/a', 2)] });
  watcher.settle();

  t.true(watcher.watches.examinedCount < 1_002 * 60, `${watcher.watches.examinedCount} looks`);
  t.deepEqual([...watcher.heard.keys()], [8, 9]);
});

test('a huge revision is sent in several reports, and only the last one marks it as complete', (t) => {
  const machine = new StateMachine();
  const together = range(900).map((at) => set(`key${at}`, 'v'.repeat(1_000)));
  apply(machine, 1, { commands: [{ kind: 'atomic', key: '' }, ...together] });
  const watcher = new Watcher(machine);

  watcher.ask({ opened: [{ id: 1, ...everything }] });
  watcher.settle();

  t.is(watcher.heardBy(1).changes.length, 900);
  t.true(watcher.reports.every(({ byteLength }) => byteLength < 2 ** 18 + 2_000));
  t.deepEqual(
    watcher.reports.map(({ covered }) => covered),
    [1, 1, 1, 2],
  );
});

test('opening a watch at a past revision does not repeat changes for existing watches', (t) => {
  const machine = new StateMachine();
  const watcher = new Watcher(machine);
  watcher.ask({ opened: [{ id: 1, ...everything }] });
  apply(machine, 1, { commands: range(3).map((at) => set('k', at)) });
  watcher.settle();

  watcher.ask({ opened: [{ id: 2, ...everything, since: 2 }] });
  apply(machine, 2, { commands: [set('k', 3)] });
  watcher.settle();

  const valuesOf = (id: number): unknown[] => watcher.heardBy(id).changes.map(({ value }) => value);
  t.deepEqual(valuesOf(1), [0, 1, 2, 3]);
  t.deepEqual(valuesOf(2), [1, 2, 3]);
});

test('the watches of a disconnected client are removed 1,000 per loop iteration', (t) => {
  const watcher = new Watcher(new StateMachine());
  watcher.ask({ opened: range(2_500).map((at) => ({ ...everything, id: at + 1 })) });
  const { watches } = watcher;

  watches.forget(9);

  const turns = range(3).map(() => [watches.serve(false), watches.size]);
  t.deepEqual(turns, [
    [true, 1_500],
    [true, 500],
    [false, 0],
  ]);
});

test('malformed requests to watch keys or to keep old revisions are ignored', (t) => {
  const watcher = new Watcher(new StateMachine());
  const part = Buffer.alloc(24 + 30, 0xff).fill(0, 0, 24);
  part.writeUInt32LE(3, 16);

  for (const bytes of [Buffer.alloc(0), Buffer.alloc(3), Buffer.alloc(64, 0xff), part]) {
    watcher.watches.receive(frameOf(clientFrame.watch, bytes));
    watcher.watches.receive(frameOf(clientFrame.hold, bytes.subarray(0, 15)));
  }

  t.deepEqual([watcher.watches.serve(false), watcher.watches.size], [false, 0]);
});
