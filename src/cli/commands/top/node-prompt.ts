/**
 * The prompt in which a user of `balsa top` types the name of the node to remove (`-`), replace
 * (`r`) or promote (`v`). Removal is permanent, so a single stray key press must not be enough to
 * cause it. The result is an `Order`, an action for `balsa top` to perform on the cluster.
 */
import type { Order } from '../../../lab/recording/live.ts';

const questions = {
  '-': { order: 'remove', text: 'Remove which node?' },
  r: { order: 'replace', text: 'Replace which node?' },
  v: { order: 'promote', text: 'Promote which learner?' },
} as const;

const enterKeys = ['\r', '\n'];
const backKeys = ['\u007f', '\b'];
const escapeKey = '\u001b';
const nameLengthMax = 200;

export class NodePrompt {
  #question: (typeof questions)[keyof typeof questions] | undefined;
  #typed: string[] = [];

  /** The question followed by the input so far, or `undefined` if no prompt is open. */
  get line(): string | undefined {
    return this.#question && `${this.#question.text} ${this.#typed.join('')}_`;
  }

  /** Whether to pass this key to `press`: either the key opens a prompt, or one is already open. */
  handlesKey(key: string): boolean {
    return this.#question !== undefined || Object.hasOwn(questions, key);
  }

  /**
   * Handles a key. Returns an order when Enter confirms a name. Escape, or Enter without a name,
   * cancels the prompt.
   */
  press(key: string): Order | undefined {
    const question = this.#question;
    if (question === undefined) {
      this.#question = questions[key as keyof typeof questions];
      this.#typed = [];
    } else if (enterKeys.includes(key) || key === escapeKey) {
      this.#question = undefined;
      const node = this.#typed.join('');
      if (key !== escapeKey && node !== '') return { order: question.order, node };
    } else if (backKeys.includes(key)) {
      this.#typed.pop();
    } else if (this.#typed.length < nameLengthMax) {
      this.#typed.push(key);
    }
    return undefined;
  }
}
