/**
 * Tests `balsa top`, the terminal view of a cluster: what it displays, and its hotkeys for
 * injecting faults and changing the members. `top` is "attached" when it shows an application's
 * cluster instead of starting one itself. `Screen` is the class that controls the terminal.
 */
import { EventEmitter } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { Hotkeys, orderOf } from '../../../src/cli/commands/top/hotkeys.ts';
import { NodePrompt } from '../../../src/cli/commands/top/node-prompt.ts';
import { TopView } from '../../../src/cli/commands/top/top-view.ts';
import { Screen, type ScreenStreams } from '../../../src/cli/terminal/screen.ts';
import { createOutput } from '../../../src/cli/terminal/terminal.ts';
import type { Order } from '../../../src/lab/recording/live.ts';
import type { RecordedEvent } from '../../../src/lab/recording/recording.ts';
import { replacement } from '../../lab/recording/replacement.ts';
import { balsaHere } from '../in-process.ts';

const { colours } = createOutput({ write: () => {} }, {});
const size = { columns: 80, rows: 24 };

function node(
  id: string,
  updates: Partial<Extract<RecordedEvent, { kind: 'node' }>>,
): RecordedEvent {
  const names = { kind: 'node', votedFor: null, leaderId: 'n1', failure: null } as const;
  const progress = { commitIndex: 7, lastApplied: 6, firstLogIndex: 1, lastLogIndex: 8 };
  return {
    at: 0,
    id,
    ...names,
    state: 'running',
    role: 'follower',
    term: 2,
    ...progress,
    ...updates,
  };
}

const cut: RecordedEvent = {
  at: 1_500,
  kind: 'fault',
  fault: 'partition 1',
  text: 'n3 is cut off from n1',
  nodes: [],
  links: [
    ['n1', 'n3'],
    ['n3', 'n1'],
  ],
  isCut: true,
  isOver: false,
};

const recording: readonly RecordedEvent[] = [
  node('n1', { role: 'leader' }),
  node('n2', { state: 'down' }),
  node('n3', {}),
  { at: 1_000, kind: 'election', id: 'n1', term: 2, step: 'won' },
  { at: 1_000, kind: 'traffic', links: [{ from: 'n1', to: 'n2', perSecond: 1_234 }] },
  { at: 1_000, kind: 'load', callsPerSecond: 50, p50Ms: 0.5, p99Ms: 2 },
  { at: 1_200, kind: 'load', callsPerSecond: 100, p50Ms: 0.5, p99Ms: 230 },
  cut,
];

function viewOf(events: readonly RecordedEvent[]): TopView {
  const view = new TopView(['n1', 'n2', 'n3']);
  view.add(events);
  return view;
}

/** Hotkeys on a manual clock. `type` presses keys with `gapMs` before each. */
function keyboardOf(view: TopView, { isAttached = false, finished = Promise.resolve() } = {}) {
  const orders: Order[] = [];
  let nowMs = 0;
  const hotkeys = new Hotkeys({
    clock: { nowMs: () => nowMs },
    scene: () => view.scene,
    isAttached: () => isAttached,
    carryOut: (order) => {
      orders.push(order);
      return finished;
    },
  });
  const type = async (keys: string, gapMs = 1_000): Promise<Order[]> => {
    for (const key of keys) {
      nowMs += gapMs;
      await Promise.race([hotkeys.press(key), setImmediate()]);
    }
    return orders.splice(0);
  };
  return { type, confirmation: hotkeys.confirmation };
}

test('when top is attached, a fault must be confirmed with the y key, while healing needs no confirmation', async (t) => {
  const { type, confirmation } = keyboardOf(viewOf(recording), { isAttached: true });

  t.deepEqual(await type('h'), [{ order: 'heal' }]);
  t.deepEqual(await type('s'), []);
  t.regex(confirmation.line, /^Pause node n1\? The cluster will lose its quorum/);
  t.deepEqual([await type('n'), confirmation.line], [[], undefined]);
  t.deepEqual(await type('ssyy', 400), [{ order: 'pause', node: 'n1' }]);
});

test("pressing y does not confirm a fault if the leader or the fault's consequence changed after the prompt", async (t) => {
  const view = viewOf([node('n1', { role: 'leader' }), node('n2', {}), node('n3', {})]);
  const { type, confirmation } = keyboardOf(view, { isAttached: true });

  await type('3');
  view.add([node('n2', { state: 'down' })]);
  t.deepEqual(await type('y'), []);
  t.regex(confirmation.line, /has changed\. Crash node n3\? The cluster will lose its quorum/);
  t.deepEqual(await type('y'), [{ order: 'crash', node: 'n3' }]);

  await type('k');
  view.add([node('n1', { term: 3 }), node('n3', { role: 'leader', term: 3 })]);
  t.deepEqual(await type('y'), []);
  t.regex(confirmation.line, /has changed\. Crash node n3\?/);
  view.add([node('n3', { term: 4 })]);
  t.deepEqual([await type('yy'), confirmation.line], [[], undefined]);
});

test('a key that is held down acts once, and again after it is released', async (t) => {
  const { type } = keyboardOf(viewOf(recording));

  t.deepEqual(await type('+'.repeat(100), 30), [{ order: 'add' }]);
  t.deepEqual(await type('+'), [{ order: 'add' }]);
  t.deepEqual(await type('--n11\r\r', 30), [{ order: 'remove', node: 'n11' }]);
});

test('while a node is being added, the + key does not add another one, and other keys still work', async (t) => {
  const { type } = keyboardOf(viewOf(recording), { finished: new Promise(() => {}) });

  t.deepEqual(await type('++hh'), [{ order: 'add' }, { order: 'heal' }, { order: 'heal' }]);
});

test('balsa top shows the nodes, link traffic, load and recent events', (t) => {
  t.deepEqual(viewOf(recording).lines(size, colours), [
    'n1 is the leader in term 2.',
    'n3 is cut off from n1.',
    '',
    'node  role              term      log   commit  applied   to n1   to n2   to n3',
    'n1    * leader             2        8        7        6       -   1,234     cut',
    'n2    x down               2        8        7        6       0       -       0',
    'n3      follower           2        8        7        6     cut       0       -',
    'A term is the period from one election to the next.',
    '',
    '100 calls per second, median 0.50 ms, p99 230 ms',
    'throughput history: ▅█ peak 100',
    '',
    '    1.0 s  n1 became leader in term 2',
    '    1.5 s  n3 is cut off from n1',
  ]);
});

test('the pre-candidate role is explained while a node has it', (t) => {
  const view = viewOf([...recording, { ...node('n3', { role: 'pre-candidate' }), at: 2_000 }]);

  t.regex(view.lines(size, colours).join('\n'), /^A pre-candidate has lost the leader .* win\.$/m);
});

test('the display fits the terminal, and its last lines always show the key bindings', (t) => {
  for (const columns of [20, 40, 79]) {
    for (const rows of [3, 8, 12]) {
      const lines = viewOf(recording).lines({ columns, rows }, colours, ['k kill', 'q quit']);

      t.true(lines.length <= rows);
      t.true(lines.every((line) => line.length <= columns));
      t.deepEqual(lines.slice(-2), ['k kill', 'q quit']);
    }
  }
});

test('after 20,000 events, the view shows the current state and keeps earlier notable events', (t) => {
  const view = viewOf(recording);
  for (let at = 2_000; at < 22_000; at += 1) view.add([{ ...node('n3', {}), at }]);
  view.add([{ ...cut, at: 22_000, isOver: true }]);

  const lines = view.lines(size, colours);

  t.is(lines[0], 'n1 is the leader in term 2.');
  t.is(lines[1], '7 entries committed.');
  t.is(lines.at(-3), '    1.0 s  n1 became leader in term 2');
});

test('terminal escape sequences in text from the cluster are neutralized', (t) => {
  const view = viewOf([{ ...cut, text: '\u001b[2J\u009b' }]);

  const text = view.lines(size, colours).join(' ');

  t.true(text.includes('\\u001b[2J\\u009b'));
  t.notRegex(text, /\p{Cc}/u);
});

test('the k key crashes the leader, the p key isolates it, and a digit crashes or restarts the node in that row', (t) => {
  const { scene } = viewOf(recording);

  t.deepEqual(orderOf('k', scene), { order: 'crash', node: 'n1' });
  t.deepEqual(orderOf('p', scene), { order: 'isolate', node: 'n1' });
  t.deepEqual(orderOf('2', scene), { order: 'restart', node: 'n2' });
  t.deepEqual(orderOf('3', scene), { order: 'crash', node: 'n3' });
  t.is(orderOf('4', scene), undefined);
  t.is(orderOf('k', viewOf([node('n1', {})]).scene), undefined);
});

test('while a node is replaced, top shows the new node as a learner, then the old and new voters, then only the new members', (t) => {
  const linesAt = (at: number): string[] =>
    viewOf(replacement().filter((event) => event.at <= at)).lines(
      { columns: 78, rows: 24 },
      colours,
    );

  t.regex(linesAt(2_000).join('\n'), /^n4 +learner .*\n.*\nA learner replicates/m);
  t.deepEqual(linesAt(3_000).slice(1, 11), [
    'Joint consensus: n4 becomes a voter, and n2 stops voting.',
    '',
    'node  role              term      log   commit  applied',
    'n1    * leader             1        1        1        1',
    'n2      follower, old      1        1        1        1',
    'n3      follower           1        1        1        1',
    'n4      follower, new      1        1        1        1',
    'old voters: n1, n2 and n3',
    'new voters: n1, n3 and n4',
    'Elections and commits need a majority of both the old and the new voters.',
  ]);
  t.notRegex(linesAt(5_000).join('\n'), /^n2/m);
  t.true(linesAt(5_000).includes('    5.0 s  n2 was removed'));
});

test('a fault that extends to a new node is reported once', (t) => {
  const lines = viewOf([...recording, { ...cut, at: 2_000, links: [] }]).lines(size, colours);

  t.is(lines.filter((line) => line.endsWith('s  n3 is cut off from n1')).length, 1);
});

test('a long name with an escape character keeps the table columns aligned', (t) => {
  const lines = viewOf(replacement(`\u001b[2J${'x'.repeat(40)}`)).lines(size, colours);

  t.is(new Set(lines.slice(3, 7).map(({ length }) => length)).size, 1);
  t.regex(lines[6] ?? '', /^\\u001b\[2Jx+… /);
  t.notRegex(lines.join(' '), /\p{Cc}/u);
});

test('the + key adds a voter, the e key adds a learner, and a digit selects the node that is currently in that row', (t) => {
  const { scene } = viewOf(replacement());

  t.deepEqual(orderOf('+', scene), { order: 'add' });
  t.deepEqual(orderOf('e', scene), { order: 'add', isLearner: true });
  t.deepEqual(orderOf('3', scene), { order: 'crash', node: 'n4' });
});

test('a node is removed, replaced or promoted only after its name is typed and Enter is pressed', (t) => {
  const question = new NodePrompt();
  const type = (keys: string): unknown[] => [...keys].flatMap((key) => question.press(key) ?? []);

  t.false(question.handlesKey('q'));
  t.deepEqual(type('-n1q\u007f2'), []);
  t.is(question.line, 'Remove which node? n12_');
  t.true(question.handlesKey('q'));
  t.deepEqual(type('\r'), [{ order: 'remove', node: 'n12' }]);
  t.deepEqual(type('-\r-n1\u001b'), []);
  t.is(question.line, undefined);
  t.deepEqual(type('rn2\rvn4\r'), [
    { order: 'replace', node: 'n2' },
    { order: 'promote', node: 'n4' },
  ]);
});

test('Screen restores the terminal once when disposed, and removes its exit and input listeners', (t) => {
  const written: string[] = [];
  const raw: boolean[] = [];
  const keys: string[] = [];
  const input = Object.assign(new EventEmitter(), {
    isTTY: true,
    setRawMode: (isRaw: boolean) => raw.push(isRaw),
    resume: () => input,
    pause: () => input,
  });
  const output = Object.assign(new EventEmitter(), {
    columns: 80,
    rows: 24,
    write: (text: string) => written.push(text),
  });
  const streams = { input, output } as unknown as ScreenStreams;
  const exits = process.listenerCount('exit');

  const screen = new Screen({ onKey: (key) => keys.push(key), onResize: () => {} }, streams);
  t.is(process.listenerCount('exit'), exits + 1);
  const [f5, pageUp, ctrlLeft] = ['\u001b[15~', '\u001b[5~', '\u001b[1;5D'];
  input.emit('data', `k${f5}${pageUp}${ctrlLeft}q`);
  screen[Symbol.dispose]();
  screen[Symbol.dispose]();
  screen.draw(['too late']);

  t.deepEqual(keys, ['k', 'q']);
  t.deepEqual(raw, [true, false]);
  t.deepEqual(written, ['\u001b[?1049h\u001b[?25l', '\u001b[?25h\u001b[?1049l']);
  t.is(process.listenerCount('exit'), exits);
  t.is(input.listenerCount('data') + output.listenerCount('resize'), 0);
});

// This test starts a real cluster with worker threads.
test('without a terminal, balsa top prints a live cluster once, as plain text', async (t) => {
  const { exitCode, stdout, stderr } = await balsaHere(['top', '--nodes', '3']);

  t.is(stderr, '');
  t.is(exitCode, 0);
  t.regex(stdout, /^n\d is the leader in term \d+\.\n/);
  t.regex(stdout, /\nn\d {4}\* leader /);
  t.regex(stdout, / calls per second, median /);
  t.false(stdout.includes('\u001b'));
});
