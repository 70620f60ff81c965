/**
 * Implements `balsa top`, an interactive terminal view of a Raft cluster, with hotkeys that inject
 * faults and change the membership.
 *
 * The command creates a demo cluster with some client load, or with `--data-dir` attaches to an
 * existing one, read-only unless `--control` is given. A `Broadcaster` streams the cluster's events
 * to `TopView`, which renders them. A key press becomes an `Order` (an action such as "crash n2"),
 * which `Controls` performs. If the output is not a terminal, the command prints one frame and
 * exits.
 */

import { optional, text } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { sleep, systemClock } from '../../../base/time/clock.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import { createCluster } from '../../../cluster/create-cluster.ts';
import { clusterSeed, clusterSize } from '../../../cluster/options.ts';
import type { AttachedCluster } from '../../../lab/live/attached-cluster.ts';
import { Broadcaster } from '../../../lab/live/broadcaster.ts';
import { Controls } from '../../../lab/live/controls.ts';
import { leadersOf } from '../../../lab/recording/headline.ts';
import type { Order, OrderResult } from '../../../lab/recording/live.ts';
import type { Scene } from '../../../lab/recording/scene.ts';
import type { CommandMaker } from '../../command.ts';
import { define } from '../../define-command.ts';
import { attach, controlFlag } from '../../running-cluster.ts';
import { Screen } from '../../terminal/screen.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { Hotkeys } from './hotkeys.ts';
import { TopView, wrapped } from './top-view.ts';

const options = {
  nodes: setting(
    'number of nodes (default: 3, or the number stored in --data-dir)',
    optional(clusterSize),
  ),
  seed: setting('random seed that makes election timeouts repeatable', optional(clusterSeed)),
  dataDir: setting(
    'show the cluster in this data directory, whether or not it is running',
    optional(text('a directory')),
  ),
  control: controlFlag,
};

export const topCommand: CommandMaker = define({
  name: 'top',
  summary: 'watch a cluster in the terminal, and inject faults',
  description:
    'Starts a demo cluster with three clients, and shows its leader, log indexes, message rates ' +
    'and call latency. Hotkeys crash, pause, isolate, add and remove nodes. If the output is not ' +
    'a terminal, the command prints the status once and exits. With --data-dir, it shows the ' +
    'cluster in that directory instead, and is read-only unless you pass --control. While an ' +
    'application runs that cluster, each fault requires confirmation.',
  options,
  examples: `
Examples:
  balsa top                  start a demo cluster
  balsa top --nodes 5        use five nodes
  balsa top --data-dir data  watch your application's cluster
  balsa top > snapshot.txt   print the status once

Keys:
  k        crash the leader
  p        isolate the leader
  s        pause the leader
  1 to 9   crash the node in that row, or restart it if it is down
  +, e     add a voter (+) or a learner (e)
  -, r, v  ask for a node's name, and remove (-), replace (r) or promote (v) it
  h        heal all faults and start all nodes
  c        check that the clients' last minute of calls is linearizable
  l        start or stop the clients
  y        confirm a fault after reading how it will affect your application
  q        quit

A key that you hold down, or press twice in quick succession, acts once.

Columns such as "to n2" show the messages per second from each node to n2. "cut"
means that no messages get through, and "~" marks a slow or unreliable link.
These columns are hidden if the terminal is too narrow.`,
  run: async (flags, terminal) => {
    const isOwn = flags.dataDir === undefined;
    const isReadOnly = !isOwn && !flags.control;
    const opened = await clusterOf(flags, terminal.signal);
    await using cluster = opened.cluster;
    using broadcaster = new Broadcaster(cluster, { isAlwaysRecording: true, onEmpty: () => {} });
    await using controls = new Controls(cluster, broadcaster, {
      access: isReadOnly ? 'read' : 'control',
    });
    const view = new TopView(cluster.nodes);
    using _viewing = broadcaster.show((events) => view.add(events));
    // Start the load only on a demo cluster. A directory may hold real data, so there the clients
    // start only when the user presses their hotkey.
    if (isOwn) await controls.execute({ order: 'load', isOn: true });
    const { stdout, signal } = terminal;
    if (stdout.isTerminal) {
      const carryOut: Orders | undefined = isReadOnly ? undefined : (one) => controls.execute(one);
      await show(view, { carryOut, attached: opened.attached }, terminal);
      return undefined;
    }
    const deadlineMs = systemClock.nowMs() + readyTimeoutMs;
    const isReady = isOwn ? isServing : isMeasured;
    while (!isReady(view.scene) && !signal.aborted && systemClock.nowMs() < deadlineMs) {
      await sleep(systemClock, drawEveryMs, { signal });
    }
    stdout.write(`${view.lines(nonTerminalSize, stdout.colours).join('\n').trimEnd()}\n`);
    return undefined;
  },
});

/**
 * When the output is not a terminal: how long to wait for the cluster to become active before
 * printing it anyway.
 */
const readyTimeoutMs = 60_000;
/** The screen size that is used when the output is not a terminal. */
const nonTerminalSize = { columns: 120, rows: 60 };
const drawEveryMs = 200;
/** The maximum number of lines for a prompt or an error message in the footer. */
const messageLinesMax = 4;

type Orders = (order: Order) => Promise<OrderResult>;

function isServing({ nodes, load }: Scene): boolean {
  return leadersOf(nodes).length > 0 && (load?.callsPerSecond ?? 0) > 0;
}

function isMeasured({ load }: Scene): boolean {
  return load !== undefined;
}

async function clusterOf(
  flags: ValuesOf<typeof options>,
  signal: AbortSignal,
): Promise<{ readonly cluster: Cluster | AttachedCluster; readonly attached?: AbortSignal }> {
  const { nodes: size = 3, seed, dataDir } = flags;
  if (dataDir !== undefined) return await attach(dataDir, flags, signal);
  return { cluster: await createCluster({ size, ...(seed === undefined ? {} : { seed }) }) };
}

/**
 * Runs the interactive screen until the user presses `q` or the command is interrupted. Without
 * `carryOut`, the screen is read-only. The `attached` signal aborts once an application runs the
 * cluster, and from then on each fault requires confirmation.
 */
async function show(
  view: TopView,
  { carryOut, attached }: { carryOut: Orders | undefined; attached: AbortSignal | undefined },
  terminal: Terminal,
): Promise<void> {
  const { stdout, signal } = terminal;
  const quitting = new AbortController();
  const ending = AbortSignal.any([signal, quitting.signal]);
  let errorText = '';
  const hotkeys =
    carryOut &&
    new Hotkeys({
      clock: systemClock,
      scene: () => view.scene,
      isAttached: () => attached?.aborted === true,
      carryOut: async (order) => {
        errorText = '';
        const { isDone, text } = await carryOut(order);
        // Show only failures. A successful order is visible in the table and in the list of events.
        if (!isDone) errorText = text;
      },
    });
  const { question, confirmation } = hotkeys ?? {};
  const draw = (): void => {
    const { columns } = screen.size;
    const usual = question?.line ? promptHelp : carryOut ? help : readOnlyHelp;
    const offered = confirmation?.line ? confirmationHelp : usual;
    const keys = wrapped(offered, { columns, gap: '   ' }).map(stdout.colours.dim);
    const messageLines = wrapped(
      printable(confirmation?.line ?? question?.line ?? errorText).split(' '),
      {
        columns,
      },
    );
    const footer = [
      ...messageLines.slice(0, messageLinesMax).map((line) => line.slice(0, columns)),
      ...keys,
    ];
    screen.draw(view.lines(screen.size, stdout.colours, footer));
  };
  const press = (key: string): void => {
    if (key === 'q' && !hotkeys?.isPrompting) quitting.abort();
    else void hotkeys?.press(key);
    if (!ending.aborted) draw();
  };
  using screen = new Screen({ onKey: press, onResize: draw });
  while (!ending.aborted) {
    draw();
    await sleep(systemClock, drawEveryMs, { signal: ending });
  }
}

const help = [
  'k crash leader',
  'p isolate leader',
  's pause leader',
  '1-9 crash/restart node',
  'h heal all',
  '+ add node',
  '- remove node',
  'r replace node',
  'e add learner',
  'v promote learner',
  'l start/stop clients',
  'c check linearizability',
  'q quit',
];

const promptHelp = ['Type the node name and press Enter', 'Esc cancel'];

const confirmationHelp = ['y confirm', 'any other key cancels'];

const readOnlyHelp = ['read-only (use --control to inject faults)', 'q quit'];
