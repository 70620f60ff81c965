/**
 * Renders the web dashboard's swimlane table for a failed simulation test. Each client has a lane
 * (column) that shows its calls and faults in time order, and clicking a row's time seeks the
 * cluster view to that moment. `lanesOf` computes the rows from the recording.
 */

import { type LaneRow, type Lanes, lanesOf } from '../../src/lab/recording/lanes.ts';
import type { RecordedEvent } from '../../src/lab/recording/recording.ts';
import { momentText } from '../../src/lab/recording/times.ts';
import { element, make, makeButton, setText } from './elements.ts';

/**
 * The number of rows shown initially, counted from the end. "Show earlier rows" adds this many
 * more.
 */
const rowsPerPage = 300;

/** The decimals of a row's time. Simulated calls are often less than a millisecond apart. */
export const laneDecimals = 4;

export class LaneTable {
  readonly #seek: (at: number) => void;
  readonly #earlier = element('earlier');
  readonly #body = element('lane-rows');
  #lanes: Lanes | undefined;
  /** The index of the first row that is shown. */
  #first = 0;

  constructor(seek: (at: number) => void) {
    this.#seek = seek;
    this.#earlier.addEventListener('click', () => this.#showEarlier());
  }

  /**
   * Fills the table from a recording's events, or hides it if they are not those of a failed
   * simulation.
   */
  open(events: readonly RecordedEvent[]): void {
    const lanes = lanesOf(events);
    this.#lanes = lanes;
    element('program').hidden = lanes === undefined;
    this.#body.replaceChildren();
    if (lanes === undefined) return;
    setText(element('failure'), lanes.failure);
    const heads = ['Time', ...lanes.names].map((name) => make('th', name));
    for (const head of heads) head.scope = 'col';
    element('lane-names').replaceChildren(...heads);
    element('lanes').style.setProperty('--lanes', String(lanes.names.length));
    this.#first = lanes.rows.length;
    this.#showEarlier();
  }

  #showEarlier(): void {
    const { rows = [], names = [] } = this.#lanes ?? {};
    const end = this.#first;
    this.#first = Math.max(0, end - rowsPerPage);
    this.#body.prepend(...rows.slice(this.#first, end).map((row) => this.#rowOf(row, names)));
    this.#earlier.hidden = this.#first === 0;
    setText(this.#earlier, `Show earlier rows (${this.#first.toLocaleString('en')} more)`);
  }

  #rowOf(row: LaneRow, names: readonly string[]): HTMLElement {
    const time = make('th');
    time.scope = 'row';
    const button = makeButton(momentText(row.at, { decimals: laneDecimals }), () => {
      this.#seek(row.at);
      element('cluster').scrollIntoView();
    });
    button.title = 'Show the nodes at this time';
    time.append(button);
    const cells = names.map((name, lane) => {
      const cell = make('td', '', row.hurt.includes(lane) ? 'hurt' : '');
      if (lane === row.lane) cell.append(cardOf(row, name));
      return cell;
    });
    const line = make('tr');
    line.append(time, ...cells);
    return line;
  }
}

function cardOf(
  { kind, text, result, outcome, note, isRepeat }: LaneRow,
  lane: string,
): HTMLElement {
  const card = make('div', '', `card is-${kind} is-${outcome ?? 'open'}`);
  if (isRepeat) card.classList.add('is-repeat');
  const isCode = kind === 'call' || kind === 'response';
  card.append(make('b', lane, 'lane'), make(isCode ? 'code' : 'span', text));
  if (result !== undefined) card.append(make('code', `→ ${result}`, 'result'));
  if (note) card.append(make('small', note));
  return card;
}
