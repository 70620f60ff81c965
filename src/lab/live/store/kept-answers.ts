/** Answers that cost more in a larger store. So their share of its time is the same for any size. */
import { systemClock } from '../../../base/time/clock.js';

/** An answer is kept so many times as long as it took. */
const keptFactor = 20;
const keptMax = 32;

export class KeptAnswers<Answer> {
  readonly #kept = new Map<string, { readonly answer: Promise<Answer>; untilMs: number }>();

  get(question: string, ask: () => Promise<Answer>): Promise<Answer> {
    const beganMs = systemClock.nowMs();
    const known = this.#kept.get(question);
    if (known !== undefined && known.untilMs > beganMs) return known.answer;
    const kept = { answer: ask(), untilMs: Number.POSITIVE_INFINITY };
    if (this.#kept.size === keptMax) this.#kept.clear();
    this.#kept.set(question, kept);
    kept.answer.then(
      () => {
        kept.untilMs = beganMs + keptFactor * (systemClock.nowMs() - beganMs);
      },
      () => this.#kept.delete(question),
    );
    return kept.answer;
  }
}
