/**
 * The polling and pagination behind each panel of the web dashboard's store view (keys, queues,
 * locks and so on).
 *
 * A `Panel` repeatedly sends one query to the server, passes the response to its owner to render,
 * and provides Previous and Next buttons. It polls once per second, backs off if the server is
 * slow, and sends nothing while the browser tab is hidden.
 */
import type { OrderResult, StoreOrder } from '../../../src/lab/recording/live.ts';
import type {
  Part,
  QueryResponse,
  StoreQueries,
  StoreResponses,
} from '../../../src/lab/recording/store-view.ts';
import { element, make, makeButton, setText } from '../elements.ts';

/** Sends the query for one part of the store view to the server. */
export type SendQuery = <Name extends Part>(
  part: Name,
  question: StoreQueries[Name],
) => Promise<QueryResponse<Name>>;

/** The services that the page provides to its panels. */
export interface StoreContext {
  readonly sendQuery: SendQuery;
  readonly isShown: () => boolean;
  /**
   * Sends a command that changes the store. If `question` is given, the user must confirm it first.
   */
  readonly change: (order: StoreOrder, question?: string) => void;
  /**
   * Like `change`, but leaves showing the result to the caller. Resolves to `undefined` if the
   * command was dropped, because an identical one is in progress.
   */
  readonly send: (order: StoreOrder) => Promise<OrderResult | undefined>;
  readonly showResult: (result: OrderResult) => void;
  readonly showText: (title: string, text: string) => void;
}

export interface PanelPlan<Name extends Part> {
  readonly part: Name;
  /** Returns the query to send, or `undefined` to skip this poll. */
  readonly question: () => StoreQueries[Name] | undefined;
  /** Renders a response, and returns a footnote to show below the table. */
  readonly show: (response: StoreResponses[Name], page: { readonly isFirst: boolean }) => string;
}

export type Refreshable = Pick<Panel<Part>, 'refresh'>;

const pollIntervalMs = 1_000;
/**
 * The delay before the next poll is this many times the last response time, but at least
 * `pollIntervalMs` and at most `pollIntervalMsMax`.
 */
const backoffFactor = 10;
const pollIntervalMsMax = 15_000;

/** Returns the prefix that a filter stands for. `user/` and `user/*` mean the same. */
export function prefixOfFilter(filter: string): string {
  return filter.replace(/\*$/, '');
}

export class Panel<Name extends Part> {
  readonly #sendQuery: SendQuery;
  readonly #plan: PanelPlan<Name>;
  readonly #section: HTMLElement;
  readonly #remark = make('span', '', 'note');
  readonly #back = makeButton('Previous', () => this.#goToPage(this.#starts.slice(0, -1)));
  readonly #forward = makeButton('Next', () => this.#goToPage([...this.#starts, this.#next]));
  /** The start cursor of each page after the first, up to the current one. */
  #starts: readonly (string | undefined)[] = [];
  #next: string | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #requestId = 0;

  constructor(sendQuery: SendQuery, plan: PanelPlan<Name>) {
    this.#sendQuery = sendQuery;
    this.#plan = plan;
    this.#section = element(`store-${plan.part}`);
    const foot = make('p', '', 'buttons');
    this.#back.hidden = true;
    this.#forward.hidden = true;
    foot.append(this.#back, this.#forward, this.#remark);
    this.#section.append(foot);
  }

  /** Returns to the first page and reloads. Call this when the query has changed. */
  reset(): void {
    this.#goToPage([]);
  }

  /** Polls immediately and schedules the next poll. A response still in flight is discarded. */
  async refresh(): Promise<void> {
    clearTimeout(this.#timer);
    this.#requestId += 1;
    const [requestId, beganMs] = [this.#requestId, performance.now()];
    const question = document.hidden ? undefined : this.#plan.question();
    const from = this.#starts.at(-1);
    const response =
      question &&
      (await this.#sendQuery(this.#plan.part, {
        ...question,
        ...(from !== undefined && { from }),
      }));
    if (requestId !== this.#requestId) return;
    if (response) this.#show(response);
    const restMs = response?.isDone ? backoffFactor * (performance.now() - beganMs) : 0;
    this.#timer = setTimeout(
      () => void this.refresh(),
      Math.min(pollIntervalMsMax, Math.max(pollIntervalMs, restMs)),
    );
  }

  #goToPage(starts: readonly (string | undefined)[]): void {
    this.#starts = starts;
    // The old `#next` belongs to the previous page, so it must not be used until the response
    // arrives.
    this.#next = starts.at(-1);
    this.#forward.disabled = true;
    void this.refresh();
  }

  /** Renders a response. If the query failed, the previous content remains and is styled as stale. */
  #show(response: QueryResponse<Name>): void {
    this.#section.classList.toggle('stale', !response.isDone);
    const page = { isFirst: this.#starts.length === 0 };
    setText(this.#remark, response.isDone ? this.#plan.show(response.answer, page) : response.text);
    if (!response.isDone) return;
    this.#next = (response.answer as { readonly next?: string }).next;
    const hasPages = this.#next !== undefined || this.#starts.length > 0;
    this.#back.hidden = !hasPages;
    this.#forward.hidden = !hasPages;
    this.#back.disabled = this.#starts.length === 0;
    this.#forward.disabled = this.#next === undefined;
  }
}
