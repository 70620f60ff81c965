/**
 * Shows the result of a linearizability check in the web dashboard. That is normally the last
 * result before the displayed moment. A check that the user starts covers the present, however, so
 * its result is shown even while the timeline is in the past.
 */
import { verdictText } from '../../src/lab/recording/headline.ts';
import type { OrderResult } from '../../src/lab/recording/live.ts';
import type { Scene } from '../../src/lab/recording/scene.ts';
import { element, setText } from './elements.ts';

type Verdict = Scene['verdict'];

export class VerdictLine {
  /** The last verdict before the displayed moment, and the last one of the whole recording. */
  #verdicts: { readonly displayed?: Verdict; readonly latest?: Verdict } = {};
  /** The latest verdict when the user started the check that is still running. */
  #pending: { readonly before: Verdict } | undefined;
  /** The result of the user's check, which is shown until the timeline passes another verdict. */
  #own: Verdict;

  constructor(check: () => Promise<OrderResult>) {
    element('check').addEventListener('click', async () => {
      if (this.#pending !== undefined) return;
      this.#pending = { before: this.#verdicts.latest };
      this.#render();
      // On success, the verdict arrives as an event in the recording.
      if (!(await check()).isDone) this.#pending = undefined;
    });
  }

  /** Resets the line for a new recording. */
  open(): void {
    this.#pending = undefined;
    this.#own = undefined;
  }

  show(verdicts: { readonly displayed: Verdict; readonly latest: Verdict }): void {
    if (verdicts.displayed !== this.#verdicts.displayed) this.#own = undefined;
    if (this.#pending !== undefined && verdicts.latest !== this.#pending.before) {
      this.#pending = undefined;
      this.#own = verdicts.latest;
    }
    this.#verdicts = verdicts;
    this.#render();
  }

  #render(): void {
    const verdict = this.#pending ? undefined : (this.#own ?? this.#verdicts.displayed);
    setText(element('verdict'), this.#pending ? 'Checking…' : verdict ? verdictText(verdict) : '');
    element('verdict').className = verdict?.verdict ?? '';
  }
}
