/**
 * The web dashboard's main view of a cluster: the nodes arranged in a circle. Each node is a
 * button, on top of a canvas that shows links, traffic, messages and election timers. The user can
 * click a node or link to select it, or drag a line across links to cut them.
 */

import { rolesExplained } from '../../src/lab/recording/headline.ts';
import {
  conditionOf,
  learnerExplained,
  membershipStatusOf,
} from '../../src/lab/recording/members.ts';
import type { MembersEvent, NodeEvent } from '../../src/lab/recording/recording.ts';
import type { Scene } from '../../src/lab/recording/scene.ts';
import { votesFor } from '../../src/lab/recording/votes.ts';
import { counted } from '../shared/words.ts';
import { element, make, setText } from './elements.ts';
import { type LinkCondition, LinkPainter, type SentMessage } from './link-painter.ts';
import { type Point, pair, RingShape } from './ring-shape.ts';
import { Surface } from './surface.ts';
import { drawTimers } from './timer-painter.ts';

/** The current selection: one node, or the link between two. */
export type Choice = readonly [string] | readonly [string, string];

export interface RingListeners {
  readonly choose: (choice: Choice) => void;
  /**
   * Called when the user has dragged a line across these links, which is possible only if `canCut`
   * is set.
   */
  readonly cut: (links: readonly (readonly [string, string])[]) => void;
}

/** In pixels. A node with a smaller radius has no space to show its term. */
const crowdedRadius = 28;
/** A node with a smaller radius has no space to show its role. */
const tinyRadius = 22;

const meanings = new Map(Object.entries({ ...rolesExplained, learner: learnerExplained }));

export class Ring {
  canCut = false;
  #nodes: readonly string[] = [];
  #members: MembersEvent | undefined;
  #choice: Choice | undefined;
  #shape = new RingShape([], { width: 1, height: 1 });
  /** The canvas version (`Surface.version`) for which `#shape` was computed. */
  #version = -1;
  /** The points of the line that the user is dragging. */
  #stroke: Point[] | undefined;
  #hovered: readonly [string, string] | undefined;
  readonly #view = element('ring');
  readonly #surface = new Surface(this.#view);
  readonly #buttons = new Map<string, HTMLButtonElement>();
  readonly #shown = new Map<string, NodeEvent | undefined>();
  readonly #listeners: RingListeners;
  readonly #isStill = window.matchMedia('(prefers-reduced-motion: reduce)');

  constructor(listeners: RingListeners) {
    this.#listeners = listeners;
    this.#view.addEventListener('pointerdown', (event) => this.#press(event));
    this.#view.addEventListener('pointermove', (event) => this.#drag(event));
    this.#view.addEventListener('pointerup', (event) => this.#release(event));
    this.#view.addEventListener('pointercancel', () => {
      this.#stroke = undefined;
    });
  }

  /**
   * Sets the nodes to show. Existing buttons are reused, because one of them may have the focus.
   */
  arrange(nodes: readonly string[]): void {
    this.#nodes = nodes;
    this.#version = -1;
    this.#shown.clear();
    for (const [name, button] of this.#buttons) {
      if (nodes.includes(name)) continue;
      button.remove();
      this.#buttons.delete(name);
    }
    for (const name of nodes) {
      if (this.#buttons.has(name)) continue;
      const button = make('button', '', 'node');
      button.type = 'button';
      button.append(make('b', name), make('span'), make('span'));
      button.addEventListener('click', () => this.#listeners.choose([name]));
      this.#buttons.set(name, button);
      this.#view.append(button);
    }
  }

  choose(choice: Choice): void {
    this.#choice = choice;
    for (const [name, button] of this.#buttons) {
      button.setAttribute('aria-pressed', String(choice.length === 1 && choice[0] === name));
    }
  }

  /** Draws one animation frame. `rate` is the playback speed, and `screenMs` the browser's time. */
  draw(scene: Scene, { rate, screenMs }: { rate: number; screenMs: number }): void {
    if (this.#version !== this.#surface.version) this.#layOut();
    if (scene.members !== this.#members) this.#shown.clear();
    this.#members = scene.members;
    for (const name of this.#nodes) this.#updateButton(name, scene);
    const brush = this.#surface.clear();
    if (brush === undefined) return;
    const isStill = this.#isStill.matches;
    const painter = new LinkPainter(brush, this.#shape);
    painter.drawLinks(conditionsOf(scene), [this.#hovered, this.#choice]);
    drawTimers(brush, this.#shape, scene);
    const marks = scene.messages.filter((message) => isSlowEnough(message, rate));
    if (marks.length > 0) painter.drawMessages(marks, scene, isStill);
    else painter.drawTraffic(scene.traffic, isStill ? 0 : screenMs);
    if (this.#stroke) painter.drawStroke(this.#stroke, this.#crossed());
  }

  #layOut(): void {
    this.#version = this.#surface.version;
    this.#shape = new RingShape(this.#nodes, this.#surface);
    const { radius, positions } = this.#shape;
    this.#view.style.setProperty('--radius', `${radius}px`);
    this.#view.classList.toggle('crowded', radius < crowdedRadius);
    this.#view.classList.toggle('tiny', radius < tinyRadius);
    for (const [name, { x, y }] of positions) {
      const button = this.#buttons.get(name);
      button?.style.setProperty('translate', `${x - radius}px ${y - radius}px`);
    }
  }

  /** Updates the text and style of a node's button, if the node's state has changed. */
  #updateButton(name: string, { nodes, members }: Scene): void {
    const node = nodes.get(name);
    const button = this.#buttons.get(name);
    if (button === undefined || node === undefined) return;
    // The count changes with the other nodes, so it is updated even if this node is unchanged.
    const votes = votesFor(node, nodes);
    const badge = votes && counted(votes.length, 'vote');
    if (badge === undefined) delete button.dataset['votes'];
    else if (button.dataset['votes'] !== badge) button.dataset['votes'] = badge;
    if (this.#shown.get(name) === node) return;
    this.#shown.set(name, node);
    const [, role, term] = button.children as unknown as HTMLElement[];
    const condition = conditionOf(node, members);
    if (role) setText(role, condition);
    if (term) setText(term, `term ${node.term}`);
    const meaning = meanings.get(condition);
    button.title = meaning === undefined ? '' : `A ${condition} ${meaning}.`;
    button.dataset['standing'] = membershipStatusOf(name, members);
    button.dataset['condition'] = condition;
    button.dataset['term'] = String(node.term % 6);
  }

  #pointOf({ clientX, clientY }: PointerEvent): Point {
    const { left, top } = this.#view.getBoundingClientRect();
    return { x: clientX - left, y: clientY - top };
  }

  #press(event: PointerEvent): void {
    if ((event.target as HTMLElement).closest('button')) return;
    this.#stroke = [this.#pointOf(event)];
    this.#view.setPointerCapture(event.pointerId);
  }

  #drag(event: PointerEvent): void {
    const spot = this.#pointOf(event);
    if (this.#stroke && this.canCut) this.#stroke.push(spot);
    this.#hovered = this.#stroke ? undefined : this.#shape.linkAt(spot);
    this.#view.classList.toggle('pointed', this.#hovered !== undefined);
  }

  #release(event: PointerEvent): void {
    const [begin] = this.#stroke ?? [];
    const end = this.#pointOf(event);
    if (begin === undefined) return;
    const crossed = this.#crossed();
    this.#stroke = undefined;
    const link = this.#shape.linkAt(end);
    if (Math.hypot(end.x - begin.x, end.y - begin.y) < 5 && link) this.#listeners.choose(link);
    else if (crossed.length > 0) this.#listeners.cut(crossed);
  }

  #crossed(): readonly (readonly [string, string])[] {
    const stroke = this.#stroke ?? [];
    const crossed = new Map<string, readonly [string, string]>();
    for (const [number, point] of stroke.entries()) {
      const before = stroke[number - 1];
      if (before === undefined) continue;
      for (const link of this.#shape.linksAcross(before, point)) crossed.set(link.join(' '), link);
    }
    return [...crossed.values()];
  }
}

/** Returns the condition of every impaired link, keyed by its sorted node names (`pair`). */
function conditionsOf({ faults, nodes }: Scene): ReadonlyMap<string, LinkCondition> {
  const conditions = new Map<string, LinkCondition>();
  const all = [...nodes.values()];
  for (const { id, state } of all) {
    if (state !== 'down') continue;
    for (const other of all) conditions.set(pair(id, other.id).join(' '), 'unused');
  }
  for (const { links, isCut } of faults.values()) {
    for (const [from, to] of links) {
      const link = pair(from, to).join(' ');
      if (isCut || conditions.get(link) !== 'cut') conditions.set(link, isCut ? 'cut' : 'poor');
    }
  }
  return conditions;
}

/**
 * Whether a message stays on screen long enough to be drawn individually. One that arrives within
 * about three frames is shown only as traffic.
 */
function isSlowEnough({ at, until }: SentMessage, rate: number): boolean {
  return until === null || (until - at) / rate > 50;
}
