/**
 * The status line of the web dashboard's cluster view. It shows that a slow command is running, or
 * why the latest command failed. An error stays until it is dismissed or the user does something
 * else.
 */
import type { OrderResult } from '../../src/lab/recording/live.ts';
import { element, setText } from './elements.ts';

export class StatusLine {
  /** What the commands in progress are doing, oldest first. */
  readonly #doing = new Set<{ readonly text: string }>();
  #error = '';

  constructor() {
    element('status-close').addEventListener('click', () => this.showError(''));
  }

  /**
   * Shows `doing` until the command has ended, and then its error, if any. Success needs no
   * message, because the page shows the command's effect.
   */
  async report(command: Promise<OrderResult>, doing = ''): Promise<OrderResult> {
    const progress = { text: doing };
    if (doing !== '') this.#doing.add(progress);
    this.showError('');
    const result = await command;
    this.#doing.delete(progress);
    // Keep the error of a command that was given while this one was running.
    this.showError(result.isDone ? this.#error : result.text);
    return result;
  }

  /** Shows an error, or removes it if `text` is empty. */
  showError(text: string): void {
    this.#error = text;
    setText(element('status-text'), text || ([...this.#doing].at(-1)?.text ?? ''));
    element('status').classList.toggle('refused', text !== '');
  }
}
