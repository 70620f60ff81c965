/** `balsa top`: a cluster at work in the terminal, with a key for each fault. */

import { sleep, systemClock } from '../../../clock.js';
import { createCluster } from '../../../cluster/cluster.js';
import { clusterSeed, clusterSize } from '../../../cluster/options.js';
import { Broadcaster } from '../../../lab/live/broadcaster.js';
import { Controls } from '../../../lab/live/controls.js';
import { leadersOf } from '../../../lab/recording/headline.js';
import type { Order, OrderResult } from '../../../lab/recording/live.js';
import type { Scene } from '../../../lab/recording/scene.js';
import { optional } from '../../../options.js';
import { setting } from '../../../setting.js';
import type { CommandMaker } from '../../command.js';
import { define } from '../../define-command.js';
import { Screen } from '../../terminal/screen.js';
import type { Terminal } from '../../terminal/terminal.js';
import { TopView, wrapped } from './top-view.js';

const options = {
  nodes: setting('nodes of the cluster', clusterSize),
  seed: setting('makes election timeouts repeatable', optional(clusterSeed)),
};

export const topCommand: CommandMaker = define({
  name: 'top',
  summary: 'see a cluster live in the terminal, and hurt it with a key',
  description:
    'Runs a cluster with a few clients and shows it: who leads, how far each log is, what the ' +
    'links carry, and how fast calls are. Keys crash, pause and cut off nodes. If the output is ' +
    'not a terminal, it prints the cluster once and ends.',
  options,
  examples: `
Examples:
  balsa top
  balsa top --nodes 5
  balsa top > snapshot.txt`,
  run: async ({ nodes: size, seed }, terminal) => {
    await using cluster = await createCluster({ size, ...(seed === undefined ? {} : { seed }) });
    using broadcaster = new Broadcaster(cluster, { isAlwaysRecording: true, onEmpty: () => {} });
    await using controls = new Controls(cluster, broadcaster);
    const view = new TopView(cluster.nodes);
    using _viewing = broadcaster.show((events) => view.add(events));
    await controls.carryOut({ order: 'load', isOn: true });
    const { stdout, signal } = terminal;
    if (stdout.isTerminal) {
      await show(view, (order) => controls.carryOut(order), terminal);
      return undefined;
    }
    const deadlineMs = systemClock.nowMs() + patienceMs;
    while (!isAtWork(view.scene) && !signal.aborted && systemClock.nowMs() < deadlineMs) {
      await sleep(systemClock, drawEveryMs, { signal });
    }
    stdout.write(`${view.lines(paper, stdout.colours).join('\n').trimEnd()}\n`);
    return undefined;
  },
});

/** After this time, the cluster is printed even if it does not work. */
const patienceMs = 60_000;
const paper = { columns: 120, rows: 60 };
const drawEveryMs = 200;

type Orders = (order: Order) => Promise<OrderResult>;

function isAtWork({ nodes, load }: Scene): boolean {
  return leadersOf(nodes).length > 0 && (load?.callsPerSecond ?? 0) > 0;
}

/** Resolves when somebody presses `q`, or when the command is told to end. */
async function show(view: TopView, carryOut: Orders, terminal: Terminal): Promise<void> {
  const { stdout, signal } = terminal;
  const quitting = new AbortController();
  const ending = AbortSignal.any([signal, quitting.signal]);
  let refusal = '';
  const draw = (): void => {
    const { columns } = screen.size;
    const keys = wrapped(help, { columns, gap: '   ' }).map(stdout.colours.dim);
    const footer = [refusal.slice(0, columns), ...keys];
    screen.draw(view.lines(screen.size, stdout.colours, footer));
  };
  const press = async (key: string): Promise<void> => {
    if (key === 'q') quitting.abort();
    const order = orderOf(key, view.scene);
    if (order === undefined) return;
    const { isDone, text } = await carryOut(order);
    // What was done shows in the table and among the events.
    refusal = isDone ? '' : text;
    if (!ending.aborted) draw();
  };
  using screen = new Screen({ onKey: (key) => void press(key), onResize: draw });
  while (!ending.aborted) {
    draw();
    await sleep(systemClock, drawEveryMs, { signal: ending });
  }
}

const help = [
  'k crash the leader',
  'p cut it off',
  's pause it',
  '1-9 crash or restart a node',
  'h heal',
  'c check linearizability',
  'q quit',
];

/** What a key asks for now. `undefined`: nothing, as while nobody leads. */
export function orderOf(key: string, { nodes }: Scene): Order | undefined {
  const [leader] = leadersOf(nodes);
  const node = leader?.id;
  switch (key) {
    case 'k':
      return node === undefined ? undefined : { order: 'crash', node };
    case 'p':
      return node === undefined ? undefined : { order: 'isolate', node };
    case 's':
      return node === undefined ? undefined : { order: 'pause', node };
    case 'h':
      return { order: 'heal' };
    case 'c':
      return { order: 'check' };
    default: {
      const named = [...nodes.values()][Number(key) - 1];
      if (named === undefined) return undefined;
      return { order: named.state === 'down' ? 'restart' : 'crash', node: named.id };
    }
  }
}
