/** One part of the view of the store: it asks its question again and again, and has pages. */
import type { StoreOrder } from '../../../src/lab/recording/live.js';
import type { Answers, Part, Reply, StoreQueries } from '../../../src/lab/recording/store-view.js';
import { element, make, makeButton, put } from '../elements.js';

export type Ask = <Name extends Part>(
  part: Name,
  question: StoreQueries[Name],
) => Promise<Reply<Name>>;

/** What the panels need of the page. */
export interface StoreContext {
  readonly ask: Ask;
  readonly isShown: () => boolean;
  /** With a question, the person has to confirm it. */
  readonly change: (order: StoreOrder, question?: string) => void;
  readonly showText: (title: string, text: string) => void;
}

export interface PanelPlan<Name extends Part> {
  readonly part: Name;
  /** `undefined`: there is nothing to ask now. */
  readonly question: () => StoreQueries[Name] | undefined;
  /** Returns a remark for below the table. */
  readonly show: (answer: Answers[Name], page: { readonly isFirst: boolean }) => string;
}

export type Refreshable = Pick<Panel<Part>, 'refresh'>;

const everyMs = 1_000;
/** After a slow answer, it waits so many times as long. */
const restFactor = 10;
const restMsMax = 15_000;

export class Panel<Name extends Part> {
  readonly #ask: Ask;
  readonly #plan: PanelPlan<Name>;
  readonly #section: HTMLElement;
  readonly #remark = make('span', '', 'note');
  readonly #back = makeButton('Previous', () => this.#turn(this.#starts.slice(0, -1)));
  readonly #forth = makeButton('Next', () => this.#turn([...this.#starts, this.#next]));
  /** Where each page up to the present one begins. */
  #starts: readonly (string | undefined)[] = [];
  #next: string | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #asked = 0;

  constructor(ask: Ask, plan: PanelPlan<Name>) {
    this.#ask = ask;
    this.#plan = plan;
    this.#section = element(`store-${plan.part}`);
    const foot = make('p', '', 'buttons');
    this.#back.hidden = true;
    this.#forth.hidden = true;
    foot.append(this.#back, this.#forth, this.#remark);
    this.#section.append(foot);
  }

  /** Shows the first page of another question. */
  reset(): void {
    this.#turn([]);
  }

  /** Asks now. An answer that is still on its way is dropped. */
  async refresh(): Promise<void> {
    clearTimeout(this.#timer);
    this.#asked += 1;
    const [asked, beganMs] = [this.#asked, performance.now()];
    const question = document.hidden ? undefined : this.#plan.question();
    const from = this.#starts.at(-1);
    const reply =
      question &&
      (await this.#ask(this.#plan.part, { ...question, ...(from !== undefined && { from }) }));
    if (asked !== this.#asked) return;
    if (reply) this.#show(reply);
    const restMs = reply?.isDone ? restFactor * (performance.now() - beganMs) : 0;
    this.#timer = setTimeout(
      () => void this.refresh(),
      Math.min(restMsMax, Math.max(everyMs, restMs)),
    );
  }

  #turn(starts: readonly (string | undefined)[]): void {
    this.#starts = starts;
    // It belongs to the page before, until the answer is there.
    this.#next = starts.at(-1);
    this.#forth.disabled = true;
    void this.refresh();
  }

  /** Without an answer the last one stays, and looks stale. */
  #show(reply: Reply<Name>): void {
    this.#section.classList.toggle('stale', !reply.isDone);
    const page = { isFirst: this.#starts.length === 0 };
    put(this.#remark, reply.isDone ? this.#plan.show(reply.answer, page) : reply.text);
    if (!reply.isDone) return;
    this.#next = (reply.answer as { readonly next?: string }).next;
    const hasPages = this.#next !== undefined || this.#starts.length > 0;
    this.#back.hidden = !hasPages;
    this.#forth.hidden = !hasPages;
    this.#back.disabled = this.#starts.length === 0;
    this.#forth.disabled = this.#next === undefined;
  }
}
