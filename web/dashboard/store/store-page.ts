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
import type { OrderResult, StoreOrder } from '../../../src/lab/recording/live.js';
import type { LoadEvent } from '../../../src/lab/recording/recording.js';
import type { Overview } from '../../../src/lab/recording/store-view.js';
import { durationText } from '../../../src/lab/recording/times.js';
import { counted } from '../../shared/words.js';
import { element, setText } from '../elements.js';
import { cachePanel } from './cache-panel.js';
import { HostPanel } from './host-panel.js';
import { KeyPanel } from './key-panel.js';
import { lockPanel } from './lock-panel.js';
import { Panel, type Refreshable, type SendQuery, type StoreContext } from './panel.js';
import { QueuePanel } from './queue-panel.js';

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
  #isLive = true;
  #result: ReturnType<typeof setTimeout> | undefined;

  constructor(parts: StoreParts) {
    this.#parts = parts;
    const context: StoreContext = {
      sendQuery: parts.sendQuery,
      isShown: () => this.#isShown,
      change: (order, question) => void this.#change(order, question),
      showText,
    };
    const hosts = new HostPanel();
    const overview = new Panel(parts.sendQuery, {
      part: 'overview',
      question: () => (this.#isLive ? {} : undefined),
      show: (answer) => {
        parts.onRights(answer);
        return hosts.show(answer);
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
    this.#refresh();
  }

  #refresh(): void {
    for (const panel of this.#panels) void panel.refresh();
  }

  async #change(order: StoreOrder, question: string | undefined): Promise<void> {
    if (question !== undefined && !confirm(question)) return;
    const result = element('store-result');
    clearTimeout(this.#result);
    // Show progress, because retrying thousands of failed jobs takes a while.
    setText(result, 'Working…');
    result.classList.remove('refused');
    const { isDone, text } = await this.#parts.order(order);
    setText(result, text);
    result.classList.toggle('refused', !isDone);
    clearTimeout(this.#result);
    this.#result = setTimeout(() => setText(result, ''), resultMs);
    this.#refresh();
  }
}

function showText(title: string, text: string): void {
  setText(element('text-name'), title);
  setText(element('text-body'), text);
  element<HTMLDialogElement>('text').showModal();
}
