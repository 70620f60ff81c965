/**
 * The live web dashboard's store view, which shows the store's data rather than its Raft nodes, and
 * the switch between those two views.
 *
 * `StorePage` creates the panels for processes, keys, queues, caches and locks. They query the
 * server through `Panel` (`panel.ts`). The overview of processes polls in both views, because its
 * response also carries the page's permissions. The other panels poll only while this view is
 * shown.
 *
 * Buttons that change data call back into this class, which sends the command (`StoreOrder`), shows
 * the result and refreshes all panels. If the button supplies a question, the user must confirm it
 * first.
 */
import type { OrderResult, StoreOrder } from '../../../src/lab/recording/live.ts';
import type { LoadEvent } from '../../../src/lab/recording/recording.ts';
import type { Overview } from '../../../src/lab/recording/store-view.ts';
import { durationText } from '../../../src/lab/recording/times.ts';
import { counted } from '../../shared/words.ts';
import { element, setText } from '../elements.ts';
import { cachePanel } from './cache-panel.ts';
import { HostPanel } from './host-panel.ts';
import { KeyPanel } from './key-panel.ts';
import { lockPanel } from './lock-panel.ts';
import { Panel, type Refreshable, type SendQuery, type StoreContext } from './panel.ts';
import { QueuePanel } from './queue-panel.ts';

export interface StoreParts {
  readonly sendQuery: SendQuery;
  readonly order: (order: StoreOrder) => Promise<OrderResult>;
  /**
   * Receives the page's current permissions: which commands the server accepts (`access`), and
   * whether another process runs the cluster (`isAttached`). Both can change when an application
   * takes over the data directory.
   */
  readonly onRights: (rights: Pick<Overview, 'access' | 'isAttached'>) => void;
  /** Whether the page opens on this view if the URL does not select one. */
  readonly isFirst: boolean;
}

/** How long the result of a change stays on screen. */
const resultMs = 8_000;

export class StorePage {
  readonly #parts: StoreParts;
  readonly #panels: readonly Refreshable[];
  /** The commands in progress, as JSON. One remains here until the panels show its effect. */
  readonly #pending = new Set<string>();
  #isLive = true;
  #result: ReturnType<typeof setTimeout> | undefined;

  constructor(parts: StoreParts) {
    this.#parts = parts;
    const context: StoreContext = {
      sendQuery: parts.sendQuery,
      isShown: () => this.#isShown,
      change: (order, question) => void this.#change(order, question),
      send: (order) => this.#send(order),
      showResult: (result) => this.#showResult(result),
      showText,
    };
    const hosts = new HostPanel();
    const overview = new Panel(parts.sendQuery, {
      part: 'overview',
      question: () => (this.#isLive ? {} : undefined),
      show: (response) => {
        parts.onRights(response);
        return hosts.show(response);
      },
    });
    const [keys, queues] = [new KeyPanel(context), new QueuePanel(context)];
    this.#panels = [
      overview,
      ...keys.panels,
      ...queues.panels,
      cachePanel(context),
      lockPanel(context),
    ];
    for (const view of ['store', 'nodes']) {
      element(`show-${view}`).addEventListener('click', () => {
        // Keep the view in the URL, so that it survives a reload.
        history.replaceState(null, '', `#${view}-view`);
        this.#switch();
      });
    }
    ignoreRepeats(element('store'));
    // An error describes the previous action, so it must not remain on screen during the next one.
    element('store').addEventListener('click', (event) => this.#dismissError(event), true);
    element('text-close').addEventListener('click', () =>
      element<HTMLDialogElement>('text').close(),
    );
    this.#switch();
  }

  /**
   * Hides this view and stops querying the server, because the page now shows a saved recording.
   */
  close(): void {
    this.#isLive = false;
    this.#switch();
  }

  /** Shows the current write rate and latency. */
  showLoad(load: LoadEvent | undefined): void {
    const { writesPerSecond = 0, p50Ms = null, p99Ms = null } = load ?? {};
    const latency =
      p50Ms === null || p99Ms === null
        ? ''
        : `, median ${durationText(p50Ms)}, p99 ${durationText(p99Ms)}`;
    setText(element('store-load'), `${counted(writesPerSecond, 'write')} per second${latency}`);
  }

  get #isShown(): boolean {
    const isChosen = location.hash === '' ? this.#parts.isFirst : location.hash === '#store-view';
    return this.#isLive && isChosen;
  }

  #switch(): void {
    const isShown = this.#isShown;
    document.body.classList.toggle('on-store', isShown);
    element('show-store').ariaPressed = String(isShown);
    element('show-nodes').ariaPressed = String(!isShown);
    void this.#refresh();
  }

  async #refresh(): Promise<void> {
    await Promise.all(this.#panels.map((panel) => panel.refresh()));
  }

  async #change(order: StoreOrder, question: string | undefined): Promise<void> {
    if (this.#pending.has(JSON.stringify(order))) return;
    if (question !== undefined && !confirm(question)) return;
    // Show progress, because retrying thousands of failed jobs takes a while.
    this.#showResult({ isDone: true, text: 'Working…' });
    clearTimeout(this.#result);
    const result = await this.#send(order);
    if (result !== undefined) this.#showResult(result);
  }

  async #send(order: StoreOrder): Promise<OrderResult | undefined> {
    const json = JSON.stringify(order);
    if (this.#pending.has(json)) return undefined;
    this.#pending.add(json);
    const result = await this.#parts.order(order);
    const refreshing = this.#refresh();
    // After a success, the button that sent the command is out of date until the refresh.
    if (result.isDone) void refreshing.then(() => this.#pending.delete(json));
    else this.#pending.delete(json);
    return result;
  }

  #showResult({ isDone, text }: OrderResult): void {
    const line = element('store-result');
    setText(line, text);
    line.classList.toggle('refused', !isDone);
    clearTimeout(this.#result);
    this.#result = setTimeout(() => setText(line, ''), resultMs);
  }

  #dismissError({ target }: Event): void {
    const line = element('store-result');
    if (target instanceof HTMLButtonElement && line.classList.contains('refused'))
      setText(line, '');
  }
}

/**
 * Makes a double click, or an Enter key that is held down, press a button only once. By the second
 * click, another row's button may have moved under the pointer, or "Pause" may read "Resume".
 */
function ignoreRepeats(view: HTMLElement): void {
  const ignore = (event: Event): void => {
    if (!(event.target instanceof HTMLButtonElement)) return;
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  view.addEventListener('click', (event) => event.detail > 1 && ignore(event), true);
  view.addEventListener('keydown', (event) => {
    if (event.repeat && event.key === 'Enter') ignore(event);
  });
}

function showText(title: string, text: string): void {
  setText(element('text-name'), title);
  setText(element('text-body'), text);
  element<HTMLDialogElement>('text').showModal();
}
