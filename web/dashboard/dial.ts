/**
 * The dial for time. It slows down a live cluster itself, and any other recording as it is shown.
 */
import { element, put } from './elements.js';

/** How long a message of a live cluster needs, in ms. 0: as fast as it can. */
const hops = [0, 50, 100, 250, 500, 1_000, 2_000];

/** How many times slower than it happened a recording is shown. */
const slownesses = [0.1, 1, 2, 5, 10, 100, 1_000];

export interface DialListeners {
  readonly pace: (hopMs: number) => void;
  readonly slow: (times: number) => void;
}

export class Dial {
  #isLive = false;
  readonly #input = element<HTMLInputElement>('dial');

  constructor({ pace, slow }: DialListeners) {
    this.#input.max = String(hops.length - 1);
    this.#input.addEventListener('input', () => this.#tell());
    this.#input.addEventListener('change', () => {
      const position = Number(this.#input.value);
      if (this.#isLive) pace(hops[position] ?? 0);
      else slow(slownesses[position] ?? 1);
    });
  }

  /**
   * Shows how fast time passes: in the live cluster (`hopMs`), or in the recording that is shown.
   */
  show(isLive: boolean, { hopMs, slowness }: { hopMs: number; slowness: number }): void {
    this.#isLive = isLive;
    // Nobody wants a knob that moves while it is dragged.
    if (this.#input.matches(':active')) return;
    const position = isLive
      ? hops.findLastIndex((each) => each <= hopMs)
      : slownesses.findLastIndex((each) => each <= slowness);
    this.#input.value = String(Math.max(0, position));
    this.#tell();
  }

  #tell(): void {
    const position = Number(this.#input.value);
    const text = this.#isLive
      ? hopText(hops[position] ?? 0)
      : slownessText(slownesses[position] ?? 1);
    put(element('speed'), text);
    this.#input.setAttribute('aria-valuetext', text);
  }
}

function hopText(hopMs: number): string {
  if (hopMs === 0) return 'real time';
  return hopMs < 1_000 ? `${hopMs} ms per hop` : `${hopMs / 1_000} s per hop`;
}

function slownessText(times: number): string {
  if (times === 1) return 'as it happened';
  return times < 1 ? `${1 / times} times faster` : `${times.toLocaleString('en')} times slower`;
}
