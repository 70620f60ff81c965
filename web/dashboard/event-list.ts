/**
 * The web dashboard's event list. It shows the notable events of a cluster recording, such as
 * elections and faults, as sentences in chronological order. It scrolls to keep the current event
 * in view, unless the user has scrolled away. Clicking an event seeks playback to its time.
 */
import { momentText } from '../../src/lab/recording/times.ts';
import { element, make, makeButton } from './elements.ts';
import type { NotableEvent, RecordingSummary } from './recording-summary.ts';

/** The maximum number of events in the list. */
const linesMax = 300;

export class EventList {
  /** The number of decimals of the times in new lines. */
  decimals = 1;
  /** The first event of the displayed recording. If it changes, the list is rebuilt. */
  #first: NotableEvent | undefined;
  #count = 0;
  #at = -1;
  /** The last line at or before the playback time. */
  #current: HTMLElement | undefined;
  readonly #list = element('events');
  readonly #seek: (at: number) => void;

  constructor(seek: (at: number) => void) {
    this.#seek = seek;
    // The list shrinks when the console grows.
    new ResizeObserver(() => this.#reveal()).observe(this.#list);
  }

  /** Adds any new events, and marks those later than the playback time `at`. */
  show({ notableEvents }: RecordingSummary, at: number): void {
    if (notableEvents[0] !== this.#first) this.#list.replaceChildren();
    if (notableEvents[0] !== this.#first) this.#count = 0;
    this.#first = notableEvents[0];
    const isSame = this.#count === notableEvents.length && this.#at === at;
    if (isSame) return;
    const before = this.#current;
    const isFollowing = !before?.isConnected || this.#overflowOf(before) < before.offsetHeight;
    // Keep the existing lines, because one of them may have the focus.
    for (const happening of notableEvents.slice(
      Math.max(this.#count, notableEvents.length - linesMax),
    )) {
      this.#list.append(this.#lineOf(happening));
    }
    this.#count = notableEvents.length;
    this.#at = at;
    while (this.#list.childElementCount > linesMax) this.#list.firstElementChild?.remove();
    for (const line of this.#list.children as Iterable<HTMLElement & Element>) {
      const isLater = line.classList.toggle('later', Number(line.dataset['at']) > at);
      if (!isLater) this.#current = line;
    }
    if (isFollowing && this.#current !== before) this.#reveal();
  }

  /** Scrolls the list, but not the page, until the current line is in view. */
  #reveal(): void {
    const line = this.#current;
    if (line === undefined) return;
    const scrollTop = this.#list.scrollTop + Math.max(0, this.#overflowOf(line));
    this.#list.scrollTop = Math.min(line.offsetTop, scrollTop);
  }

  /** Returns how many pixels a line extends below the visible part of the list. */
  #overflowOf({ offsetTop, offsetHeight }: HTMLElement): number {
    return offsetTop + offsetHeight - this.#list.scrollTop - this.#list.clientHeight;
  }

  #lineOf({ at, text, kind }: NotableEvent): HTMLElement {
    const line = make('li', '', kind);
    line.dataset['at'] = String(at);
    const button = makeButton('', () => this.#seek(at));
    button.append(make('time', momentText(at, { decimals: this.decimals })), make('span', text));
    line.append(button);
    return line;
  }
}
