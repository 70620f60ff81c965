/** Asks for the name of a node. A removal is for good, so one stray key must not cause it. */
import type { Order } from '../../../lab/recording/live.js';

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

  /** The question and what was typed so far. `undefined` while none is open. */
  get line(): string | undefined {
    return this.#question && `${this.#question.text} ${this.#typed.join('')}_`;
  }

  /** Whether this key is for the question: it opens one, or one is open. */
  takes(key: string): boolean {
    return this.#question !== undefined || Object.hasOwn(questions, key);
  }

  /** Returns an order when Enter ends a name. Escape, or Enter without a name, cancels. */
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
