/**
 * Browser entry point of the web dashboard, which visualizes a Raft cluster. The same page shows a
 * live cluster, a recorded run or a simulation, because all three arrive as a recording: a
 * time-ordered list of events, either embedded in the page or streamed from the server.
 *
 * Events flow into a `Projector`, which computes the cluster's state (a `Scene`) at any moment, and
 * a `RecordingSummary`, which summarizes the whole recording. On each animation frame,
 * `renderFrame` advances the `Playhead` and passes the scene at that time to the widgets: the ring
 * of nodes, the log table, the charts and so on. User actions go back to the server as commands
 * (`Order`). A live page also has a second view for the store's data, `StorePage`.
 */

import { confirmationFor } from '../../src/lab/recording/fault-confirmation.ts';
import {
  headline,
  leadersOf,
  remarksOf,
  rolesExplained,
  subline,
  termExplained,
} from '../../src/lab/recording/headline.ts';
import type { Order, OrderResult, PageData } from '../../src/lab/recording/live.ts';
import { jointExplained, learnerExplained } from '../../src/lab/recording/members.ts';
import type { MembersEvent, RecordedEvent } from '../../src/lab/recording/recording.ts';
import { Projector, type Scene } from '../../src/lab/recording/scene.ts';
import { steadyLogs } from '../../src/lab/recording/steady-logs.ts';
import { momentText } from '../../src/lab/recording/times.ts';
import { ServerConnection } from './connection.ts';
import { ControlPanel } from './controls.ts';
import { element, make, setText } from './elements.ts';
import { EventList } from './event-list.ts';
import { LaneTable, laneDecimals } from './lane-table.ts';
import { LoadCharts } from './load-charts.ts';
import { LogRows } from './log-rows.ts';
import { MemberPanel } from './member-panel.ts';
import { Playhead } from './playhead.ts';
import { Prompt } from './prompt.ts';
import { readRecording, saveRecording } from './recording-file.ts';
import { RecordingSummary } from './recording-summary.ts';
import { type Choice, Ring } from './ring.ts';
import { ignoreRepeatedClicks } from './single-click.ts';
import { SpeedSlider } from './speed-slider.ts';
import { StatusLine } from './status-line.ts';
import { StorePage } from './store/store-page.ts';
import { TimelineStrip } from './timeline-strip.ts';
import { VerdictLine } from './verdict-line.ts';
import { showWrite } from './write-line.ts';

/**
 * For a live cluster, the page keeps the last five minutes of events, plus up to one more minute.
 */
const retainedMs = 300_000;
const spareMs = 60_000;

/** Text is updated ten times per second. Only the ring is redrawn on every animation frame. */
const textMs = 100;

/** The message delay for watching an election, which then takes about five seconds. */
const electionHopMs = 500;

const timerExplained = 'Each orange arc is an election timer counting down.';

const given = JSON.parse(element('data').textContent ?? '') as PageData;
let { recording, isLive } = given;
let projector = new Projector();
let summary = new RecordingSummary();
let playhead = new Playhead(isLive);
/** Whether the panels show a past moment of a live cluster. */
let isPast = false;
let isConnected = false;
let { access = 'control', isAttached = false } = given;
/** The membership that the widgets are currently laid out for. */
let shown: MembersEvent | undefined;
let chosen: Choice = [''];
let panelsUpdatedAt = Number.NEGATIVE_INFINITY;

const connection = given.isLive
  ? new ServerConnection({ onEvents, onConnectionChange })
  : undefined;
const cut = (links: readonly (readonly [string, string])[]): void => {
  order(...links.map((between): Order => ({ order: 'link', between, fault: 'cut' })));
};
const ring = new Ring({ choose, cut });
const controls = new ControlPanel({ choose, order, watchElection });
const status = new StatusLine();
const verdictLine = new VerdictLine(() => sendAndReport({ order: 'check' }));
const panel = new MemberPanel({ send: sendAndReport, isConfirmed });
const prompt = new Prompt((call) => {
  // A call runs in the present, so that is where its effect can be seen.
  playhead.isFollowing = true;
  return send(call);
});
const rows = new LogRows();
const strip = new TimelineStrip();
const charts = new LoadCharts();
const eventList = new EventList(seek);
const lanes = new LaneTable(seek);
const speedSlider = new SpeedSlider({
  pace: (hopMs) => order({ order: 'pace', hopMs }),
  slow: (times) => {
    playhead.rate = 1 / times;
  },
});
const store =
  connection &&
  new StorePage({
    sendQuery: (part, question) => connection.query(part, question),
    order: send,
    onRights: (rights) => {
      if (rights.access === access && rights.isAttached === isAttached) return;
      ({ access, isAttached } = rights);
      showAccess();
      showTense();
    },
    isFirst: given.isStoreFirst === true,
  });
const scrub = element<HTMLInputElement>('scrub');

/** Loads a recording and shows it from the start, or shows a live cluster at the present moment. */
function open(next: PageData): void {
  ({ recording, isLive } = next);
  replaceEvents(recording.events);
  playhead = new Playhead(isLive);
  playhead.at = startTime();
  document.title = recording.title;
  setText(element('title'), recording.title);
  document.body.classList.toggle('live', isLive);
  element('back').hidden = isLive || connection === undefined;
  if (!isLive) setText(element('connection'), recording.leftOut ?? 'Recording');
  showAccess();
  panel.hasDisks = next.hasDisks ?? false;
  prompt.open();
  verdictLine.open();
  status.showError('');
  lanes.open(recording.events);
  // A moment reads the same in the lanes and in the event log.
  eventList.decimals = element('program').hidden ? 1 : laneDecimals;
  ring.arrange([]);
  controls.open({ hasDisks: panel.hasDisks });
  shown = undefined;
  chosen = [''];
  arrange(projector.sceneAt(playhead.at).members);
}

/** Shows or hides controls according to what the server allows. */
function showAccess(): void {
  document.body.classList.toggle('read-only', isLive && access === 'read');
  document.body.classList.toggle('no-control', isLive && access !== 'control');
  const examples = access === 'read' ? 'get x, keys, help' : 'set x 1, get x, help';
  element<HTMLInputElement>('line').placeholder = examples;
}

/** Updates all widgets for a membership, and resets the selection if a selected node is gone. */
function arrange(members: MembersEvent): void {
  if (members === shown) return;
  const { nodes } = members;
  if (JSON.stringify(nodes) !== JSON.stringify(shown?.nodes)) {
    for (const part of [ring, prompt, rows, controls]) part.arrange(nodes);
  }
  shown = members;
  panel.show(members);
  choose(chosen.every((name) => nodes.includes(name)) ? chosen : [nodes[0] ?? '']);
}

/** Replaces all stored events with these. */
function replaceEvents(events: readonly RecordedEvent[]): void {
  projector = new Projector(events, recording.nodes);
  summary = new RecordingSummary();
  summary.add(events);
}

function startTime(): number {
  return projector.events[0]?.at ?? 0;
}

function onEvents(events: readonly RecordedEvent[], isNew: boolean): void {
  if (isNew) {
    replaceEvents(events);
  } else {
    projector.add(events);
    summary.add(events);
  }
  playhead.onEvents(projector.endsAt, { screenMs: performance.now(), isNew });
  const tooOld = projector.endsAt - retainedMs;
  if (startTime() < tooOld - spareMs) replaceEvents(projector.eventsFrom(tooOld));
}

function onConnectionChange(isThere: boolean): void {
  isConnected = isThere;
  document.body.classList.toggle('lost', !isThere);
  setText(element('connection'), connectionText());
}

function connectionText(): string {
  if (!isConnected) return 'Connection lost. Reconnecting…';
  if (isPast) return 'Viewing the past';
  return { read: 'Live (read-only)', write: 'Live (read-write)', control: 'Live' }[access];
}

/**
 * Shows whether the page is in the past of a live cluster. The controls are labelled from the
 * displayed moment, so they are disabled unless that is the present. A check changes nothing, and
 * stays available.
 */
function showTense(): void {
  isPast = isLive && !playhead.isFollowing;
  document.body.classList.toggle('past', isPast);
  if (isConnected) setText(element('connection'), connectionText());
  const isCurrent = isConnected && !isPast;
  ring.canCut = isCurrent && access === 'control';
  const selector = 'button.for-orders, .for-orders button:not(#check)';
  for (const button of document.querySelectorAll<HTMLButtonElement>(selector)) {
    if (button.disabled === isCurrent) button.disabled = !isCurrent;
  }
}

/** Sends a command whose result the caller shows. */
async function send(order: Order): Promise<OrderResult> {
  status.showError('');
  return (
    (await connection?.order(order)) ?? {
      isDone: false,
      text: 'A recording does not accept commands.',
    }
  );
}

/** Sends a command, and shows its progress and any error in the status line. */
function sendAndReport(order: Order, doing?: string): Promise<OrderResult> {
  return status.report(send(order), doing);
}

/**
 * Returns whether to send these commands. If an application is using the cluster, the user must
 * confirm any that could disrupt it.
 */
function isConfirmed(...orders: Order[]): boolean {
  const question = isAttached && confirmationFor(orders, projector.sceneAt(projector.endsAt));
  return !question || confirm(question);
}

/** Sends commands, and shows the reason if one is rejected. Their effects arrive as events. */
function order(...orders: Order[]): void {
  if (isConfirmed(...orders)) void sendInOrder(orders);
}

/** Sends commands one after another, and stops at the first that is rejected. */
async function sendInOrder(orders: readonly Order[]): Promise<void> {
  for (const one of orders) {
    if (!(await sendAndReport(one)).isDone) return;
  }
}

/**
 * Slows down the cluster unless it is slow already, and crashes its leader.
 * Nodes that are down are restarted first if the others could not hold an election without them.
 */
function watchElection(): void {
  const { nodes, members, hopMs } = projector.sceneAt(projector.endsAt);
  const [leader] = leadersOf(nodes);
  if (leader === undefined) return;
  const down = members.voters.filter((id) => nodes.get(id)?.state === 'down');
  const isQuorumAtRisk = 2 * (down.length + 1) >= members.voters.length;
  const orders: Order[] = isQuorumAtRisk ? down.map((node) => ({ order: 'restart', node })) : [];
  if (hopMs < electionHopMs) orders.push({ order: 'pace', hopMs: electionHopMs });
  order(...orders, { order: 'crash', node: leader.id });
}

function choose(choice: Choice): void {
  chosen = choice;
  for (const part of [ring, controls, panel]) part.choose(choice);
}

function seek(at: number): void {
  playhead.seek(at);
  panelsUpdatedAt = Number.NEGATIVE_INFINITY;
}

function play(): void {
  const isAtEnd = !isLive && playhead.at >= projector.endsAt;
  const isPlaying = playhead.isFollowing || (playhead.isPlaying && !isAtEnd);
  if (isAtEnd) playhead.at = startTime();
  playhead.isFollowing = false;
  playhead.isPlaying = !isPlaying;
}

function seekEvent(step: -1 | 1): void {
  const moments = summary.notableEvents.map(({ at }) => at);
  const next = step === 1 ? moments.find((at) => at > playhead.at) : undefined;
  const before = step === -1 ? moments.findLast((at) => at < playhead.at) : undefined;
  const at = next ?? before;
  if (at !== undefined) seek(at);
}

/** Renders one animation frame and schedules the next. */
function renderFrame(screenMs: number): void {
  requestAnimationFrame(renderFrame);
  if (document.body.classList.contains('on-store')) {
    // The store view always shows the present.
    playhead.isFollowing = true;
    if (screenMs - panelsUpdatedAt < textMs) return;
    panelsUpdatedAt = screenMs;
    store?.showLoad(projector.sceneAt(projector.endsAt).load);
    showTense();
    return;
  }
  const end = isConnected ? Math.max(startTime(), playhead.now(screenMs)) : projector.endsAt;
  playhead.move(screenMs, { end });
  if (isLive && playhead.isPlaying && playhead.at >= end) playhead.isFollowing = true;
  const scene = projector.sceneAt(playhead.at);
  arrange(scene.members);
  ring.draw(scene, { rate: playhead.isFollowing ? 1 : playhead.rate, screenMs });
  const isSameTense = isPast === (isLive && !playhead.isFollowing);
  if (isSameTense && screenMs - panelsUpdatedAt < textMs) return;
  panelsUpdatedAt = screenMs;
  updatePanels(scene, end);
}

/** Updates everything except the ring. Runs at most once per `textMs`. */
function updatePanels(scene: Scene, end: number): void {
  const span = { from: startTime(), to: end };
  setText(element('headline'), headline(scene));
  const hasTimers = scene.hopMs > 0 && scene.timers.size > 0;
  setText(element('term'), hasTimers ? timerExplained : termExplained);
  // Omit active faults from this line, because they have their own list.
  setText(element('subline'), scene.faults.size === 0 ? subline(scene) : remarksOf(scene));
  // A paused or slowed-down timeline shows the logs exactly as they were recorded.
  const isAtSpeed =
    playhead.isFollowing || (playhead.isPlaying && playhead.rate >= 1 && scene.at < end);
  rows.show(scene, isAtSpeed ? steadyLogs(projector, scene) : scene.logs);
  showWrite(scene);
  controls.show(scene);
  showTense();
  eventList.show(summary, scene.at);
  strip.draw(summary, span);
  charts.show(summary, scene, span);
  showTime(scene, end);
  const latest = isLive ? projector.sceneAt(projector.endsAt).verdict : undefined;
  verdictLine.show({ displayed: scene.verdict, latest });
}

function showTime({ at, hopMs, lastCall }: Scene, end: number): void {
  const { isFollowing, rate } = playhead;
  const isPlaying = isFollowing || (playhead.isPlaying && at < end);
  scrub.min = String(startTime());
  scrub.max = String(end);
  scrub.value = String(at);
  // Use a constant label during playback, or a screen reader would announce every change of time.
  const moment = isFollowing ? 'live' : isPlaying ? 'playing' : momentText(at);
  scrub.setAttribute('aria-valuetext', moment);
  setText(element('moment'), isFollowing ? '' : `${momentText(at)} of ${momentText(end)}`);
  // Hide the last call during playback, when calls change too quickly to read.
  setText(
    element('call'),
    isPlaying || !lastCall ? '' : `Last call: ${lastCall.text} (${lastCall.outcome})`,
  );
  element('now').hidden = !isLive;
  element('play').setAttribute('aria-label', isPlaying ? 'Pause playback' : 'Play');
  element('play').classList.toggle('playing', isPlaying);
  // On a live cluster the slider slows down the cluster itself, which requires `control` access.
  const canChange = !isFollowing || access === 'control';
  speedSlider.show({ isLive: isFollowing, canChange, hopMs, slowness: 1 / rate });
}

async function openFile(file: File | undefined): Promise<void> {
  if (file === undefined) return;
  try {
    const next = await readRecording(file);
    connection?.close();
    store?.close();
    isConnected = false;
    open({ recording: next, isLive: false });
  } catch (error) {
    status.showError((error as Error).message);
  }
}

element('open').addEventListener('click', () => element('file').click());
element('file').addEventListener('change', ({ target }) => {
  void openFile((target as HTMLInputElement).files?.[0]);
});
document.addEventListener('dragover', (event) => event.preventDefault());
document.addEventListener('drop', (event) => {
  event.preventDefault();
  void openFile(event.dataTransfer?.files[0]);
});
element('save').addEventListener('click', () =>
  saveRecording({ ...recording, events: projector.events }),
);
// Reload to return to the live cluster. The server still has the events that this page discarded.
element('back').addEventListener('click', () => location.reload());
element('play').addEventListener('click', play);
element('before').addEventListener('click', () => seekEvent(-1));
element('after').addEventListener('click', () => seekEvent(1));
element('now').addEventListener('click', () => {
  playhead.isFollowing = true;
});
scrub.addEventListener('input', () => seek(Number(scrub.value)));

for (const [role, meaning] of Object.entries(rolesExplained)) {
  element('roles').append(make('dt', role), make('dd', meaning));
}
element('roles').append(make('dt', 'learner'), make('dd', learnerExplained));
element('joint').append(` ${jointExplained}`);
ignoreRepeatedClicks();
open(given);
requestAnimationFrame(renderFrame);
