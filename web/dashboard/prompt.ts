/**
 * The web dashboard's console. The user types a command such as `set x 1`, which is sent to any
 * node or to a selected one, and the result is appended to a transcript. The arrow keys recall
 * earlier commands.
 */
import type { Order, OrderResult } from '../../src/lab/recording/live.ts';
import { element, make } from './elements.ts';

/** The number of commands that the transcript keeps, each with its result. */
const transcriptMax = 100;

export class Prompt {
  readonly #node = element<HTMLSelectElement>('node');
  readonly #line = element<HTMLInputElement>('line');
  readonly #transcript = element('responses');
  readonly #history: string[] = [];
  #historyIndex = 0;

  constructor(order: (order: Order) => Promise<OrderResult>) {
    element('console').addEventListener('submit', (event) => {
      event.preventDefault();
      const line = this.#line.value.trim();
      if (line === '') return;
      this.#history.push(line);
      this.#historyIndex = this.#history.length;
      this.#line.value = '';
      void this.#run(line, order);
    });
    this.#line.addEventListener('keydown', (event) => {
      const step = { ArrowUp: -1, ArrowDown: 1 }[event.key];
      if (step === undefined) return;
      event.preventDefault();
      this.#historyIndex = Math.max(0, Math.min(this.#history.length, this.#historyIndex + step));
      this.#line.value = this.#history[this.#historyIndex] ?? '';
    });
  }

  /** Clears the transcript for a new recording. */
  open(): void {
    this.#transcript.replaceChildren();
  }

  /** Rebuilds the node selector. The current selection is kept if that node still exists. */
  arrange(nodes: readonly string[]): void {
    const { value } = this.#node;
    const options = nodes.map((name) => new Option(`Only ${name}`, name));
    this.#node.replaceChildren(new Option('Any node', ''), ...options);
    if (nodes.includes(value)) this.#node.value = value;
  }

  async #run(line: string, order: (order: Order) => Promise<OrderResult>): Promise<void> {
    const node = this.#node.value;
    const request = make('div', `${node}> ${line}`);
    const response = make('div', '…', 'response');
    this.#transcript.append(request, response);
    while (this.#transcript.childElementCount > 2 * transcriptMax)
      this.#transcript.firstChild?.remove();
    this.#transcript.scrollTop = this.#transcript.scrollHeight;
    const { isDone, text } = await order({ order: 'call', line, ...(node === '' ? {} : { node }) });
    response.textContent = text;
    if (!isDone) response.classList.add('refused');
    this.#transcript.scrollTop = this.#transcript.scrollHeight;
  }
}
