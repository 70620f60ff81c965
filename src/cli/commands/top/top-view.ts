/**
 * Renders the screen of `balsa top` as lines of text: a headline, a table of nodes and their
 * message rates, the client load, and a list of recent events.
 *
 * `TopView` is fed the cluster's recorded events, such as elections, faults and load samples. A
 * `Projector` folds them into a `Scene`, the state of the cluster at one moment, and the view
 * renders the latest scene. This file does no terminal I/O.
 */
import { ms } from '../../../base/format/figures.ts';
import { printable } from '../../../base/runtime/printable.ts';
import {
  electionText,
  faultEndText,
  headline,
  rolesExplained,
  subline,
  termExplained,
  verdictText,
} from '../../../lab/recording/headline.ts';
import {
  conditionOf,
  jointExplained,
  learnerExplained,
  listed,
  MemberNarrator,
  membershipStatusOf,
} from '../../../lab/recording/members.ts';
import type { NodeEvent, RecordedEvent } from '../../../lab/recording/recording.ts';
import { Projector, type Scene } from '../../../lab/recording/scene.ts';
import type { Output } from '../../terminal/terminal.ts';

export interface TopSize {
  readonly columns: number;
  readonly rows: number;
}

type Colours = Output['colours'];

/** A segment of a line, with an optional function that colors it. */
type Part = readonly [text: string, paint?: ((text: string) => string) | undefined];

/**
 * The number of events at which the recording is compacted to its latest state. The view shows only
 * the present, so older events are not needed.
 */
const eventsMax = 5_000;
const recentEventsMax = 50;
const loadsMax = 40;

/** Symbols for a node's role or state, so that the table is readable without colors. */
const marks: Readonly<Record<string, string>> = {
  leader: '*',
  candidate: '?',
  'pre-candidate': '?',
  paused: '=',
  down: 'x',
  starting: '+',
};

/**
 * Suffixes for the voters that are in only one of the two configurations during joint consensus.
 */
const sides: Readonly<Record<string, string>> = { 'old voter': ', old', 'new voter': ', new' };

export class TopView {
  readonly #narrator = new MemberNarrator();
  #recording: Projector;
  readonly #recentEvents: { readonly at: number; readonly text: string }[] = [];
  readonly #loads: number[] = [];
  /**
   * When each active fault began, so that it is listed only once. A fault is reported again
   * whenever a membership change alters the links it affects.
   */
  readonly #faults = new Map<string, number>();

  constructor(nodes: readonly string[]) {
    this.#recording = new Projector([], nodes);
  }

  /** The latest state of the cluster. */
  get scene(): Scene {
    return this.#recording.sceneAt(this.#recording.endsAt);
  }

  add(events: readonly RecordedEvent[]): void {
    this.#recording.add(events);
    for (const event of events) {
      if (event.kind === 'fault') {
        const begunAt = this.#faults.get(event.fault);
        if (event.isOver) this.#faults.delete(event.fault);
        else if (begunAt === undefined) this.#faults.set(event.fault, event.at);
        // An instantaneous fault has no separate line for its end.
        if (event.isOver ? begunAt === event.at : begunAt !== undefined) continue;
      }
      const texts = event.kind === 'members' ? this.#narrator.describe(event) : [eventText(event)];
      for (const text of texts) if (text) this.#recentEvents.push({ at: event.at, text });
      if (event.kind === 'load') this.#loads.push(event.callsPerSecond);
    }
    this.#recentEvents.splice(0, this.#recentEvents.length - recentEventsMax);
    this.#loads.splice(0, this.#loads.length - loadsMax);
    if (this.#recording.events.length < eventsMax) return;
    this.#recording = new Projector(this.#recording.eventsFrom(this.#recording.endsAt));
  }

  /**
   * Renders the screen, ending with `footer`. The lines above it are truncated to the terminal's
   * width and to the remaining height.
   */
  lines({ columns, rows }: TopSize, colours: Colours, footer: readonly string[] = []): string[] {
    const { scene } = this;
    const space = Math.max(0, rows - footer.length);
    const upper: (readonly Part[])[] = [
      [[headline(scene), colours.bold]],
      ...wrapped(subline(scene).split(' '), { columns }).map((line): Part[] => [
        [line, scene.faults.size > 0 ? colours.red : colours.dim],
      ]),
      [],
      ...this.#table(scene, columns, colours),
      ...jointLines(scene).map((line): Part[] => [[line, colours.yellow]]),
      ...explanations(scene).map((line): Part[] => [[line, colours.dim]]),
      [],
      ...loadLines(scene, this.#loads),
      [],
    ];
    const recentEvents = this.#recentEvents
      .slice(-Math.max(0, space - upper.length))
      .map(({ at, text }): Part[] => [[`${(at / 1_000).toFixed(1).padStart(7)} s  `], [text]]);
    const shown = [...upper, ...(space > upper.length ? recentEvents : [])].slice(0, space);
    return [...shown.map((line) => painted(line, columns)), ...footer];
  }

  /**
   * Renders a row for each node. If the terminal is wide enough, the row ends with the messages per
   * second that the node sends to each other node.
   */
  #table({ nodes, members, traffic, faults }: Scene, columns: number, colours: Colours): Part[][] {
    const longest = Math.max(0, ...members.nodes.map((id) => printable(id).length));
    const nameWidth = Math.min(nameWidthMax, Math.max(nameWidthMin, longest + 1));
    const row = (cells: readonly string[]): string => rowOf(cells, nameWidth);
    const head = row(['node', 'role', 'term', 'log', 'commit', 'applied']);
    const hasLinks = head.length + linkWidth * members.nodes.length <= columns;
    const links = hasLinks ? members.nodes : [];
    const title: Part[] = [
      [
        head + links.map((to) => shortened(`to ${to}`, linkWidth - 1).padStart(linkWidth)).join(''),
        colours.dim,
      ],
    ];
    const activeFaults = [...faults.values()];
    const cell = (from: string, to: string): Part => {
      const fault = activeFaults.filter((one) =>
        one.links.some(([a, b]) => a === from && b === to),
      );
      if (from === to) return ['-'.padStart(linkWidth), colours.dim];
      if (fault.some(({ isCut }) => isCut)) return ['cut'.padStart(linkWidth), colours.red];
      const link = traffic.find((one) => one.from === from && one.to === to);
      const text = `${fault.length > 0 ? '~' : ''}${count(link?.perSecond ?? 0)}`;
      return [text.padStart(linkWidth), fault.length > 0 ? colours.yellow : undefined];
    };
    const rows = members.nodes.map((id): Part[] => {
      const node = nodes.get(id);
      if (node === undefined) return [[row([id, '', '', '', '', ''])]];
      const { term, lastLogIndex, commitIndex, lastApplied } = node;
      const condition = conditionOf(node, members);
      const side = sides[membershipStatusOf(id, members)] ?? '';
      const role = `${marks[condition] ?? ' '} ${condition}${side}`;
      const numbers = [term, lastLogIndex, commitIndex, lastApplied].map(String);
      return [
        [row([id, role, ...numbers]), paintOf(node, colours)],
        ...links.map((to) => cell(id, to)),
      ];
    });
    return [title, ...rows];
  }
}

const linkWidth = 8;
const nameWidthMin = 6;
const nameWidthMax = 16;
/** The combined width of the role and term columns. */
const roleWidth = 22;
const numberWidth = 9;

/** Lays out a table row, with text aligned left and numbers aligned right. */
function rowOf(cells: readonly string[], nameWidth: number): string {
  const [name = '', role = '', term = '', ...indexes] = cells;
  return [
    shortened(name, nameWidth - 1).padEnd(nameWidth),
    `${role} ${term.padStart(roleWidth - role.length - 1)}`,
    ...indexes.map((index) => index.padStart(numberWidth)),
  ].join('');
}

function shortened(raw: string, width: number): string {
  const text = printable(raw);
  return text.length <= width ? text : `${text.slice(0, width - 1)}…`;
}

function paintOf({ role, state }: NodeEvent, colours: Colours): Part[1] {
  if (state === 'down') return colours.red;
  if (state !== 'running') return colours.yellow;
  if (role === 'leader') return colours.green;
  return role === 'follower' ? undefined : colours.yellow;
}

/**
 * Returns short explanations for newcomers: what a term or joint consensus is, and what the less
 * common roles that are currently on screen mean.
 */
function explanations({ nodes, members }: Scene): string[] {
  const conditions = [...nodes.values()].map((node) => conditionOf(node, members));
  const roles = (['pre-candidate', 'candidate'] as const).filter((one) => conditions.includes(one));
  return [
    members.outgoing ? jointExplained : termExplained,
    ...roles.map((role) => `A ${role} ${rolesExplained[role]}.`),
    ...(members.learners.length > 0 ? [`A learner ${learnerExplained}.`] : []),
  ];
}

function jointLines({ members: { voters, outgoing } }: Scene): string[] {
  return outgoing ? [`old voters: ${listed(outgoing)}`, `new voters: ${listed(voters)}`] : [];
}

function loadLines({ load }: Scene, loads: readonly number[]): Part[][] {
  if (load === undefined) return [[['no calls yet']]];
  const { callsPerSecond, p50Ms, p99Ms } = load;
  const time = (value: number | null): string => (value === null ? '-' : ms(value));
  const latency = `median ${time(p50Ms)}, p99 ${time(p99Ms)}`;
  const history = `throughput history: ${sparkline(loads)} peak ${count(Math.max(...loads))}`;
  return [[[`${count(callsPerSecond)} calls per second, ${latency}`]], [[history]]];
}

const bars = '▁▂▃▄▅▆▇█';

/** Draws each number as a bar, scaled so that the largest has full height. */
function sparkline(numbers: readonly number[]): string {
  const most = Math.max(1, ...numbers);
  return numbers.map((one) => bars[Math.round((one / most) * (bars.length - 1))]).join('');
}

function eventText(event: RecordedEvent): string | undefined {
  switch (event.kind) {
    case 'election':
      return electionText(event);
    case 'fault':
      return event.isOver ? faultEndText(event.text) : event.text;
    case 'verdict':
      return verdictText(event);
    default:
      return undefined;
  }
}

/** Wraps words into lines of at most `columns` characters, without splitting a word. */
export function wrapped(
  words: readonly string[],
  { columns, gap = ' ' }: { readonly columns: number; readonly gap?: string },
): string[] {
  const lines: string[] = [];
  for (const word of words) {
    const longer = `${lines.at(-1)}${gap}${word}`;
    if (lines.length > 0 && longer.length <= columns) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return lines;
}

/**
 * Truncates a line to the given width and then colors it. The order matters, because color codes
 * add characters that take no space on screen.
 */
function painted(parts: readonly Part[], columns: number): string {
  let space = columns;
  const texts = parts.map(([raw, paint]) => {
    const text = printable(raw);
    const shown = text.length <= space ? text : `${text.slice(0, Math.max(0, space - 1))}…`;
    space = Math.max(0, space - text.length);
    return paint === undefined || shown === '' ? shown : paint(shown);
  });
  return texts.join('').trimEnd();
}

function count(value: number): string {
  return Math.round(value).toLocaleString('en');
}
