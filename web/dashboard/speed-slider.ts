/**
 * The web dashboard's speed slider. While the page follows a live cluster, the slider slows down
 * the cluster itself by delaying every message. Otherwise it sets the playback speed of the
 * recording.
 */
import { element, setText } from './elements.js';

/**
 * The slider's steps for a live cluster: the delay per message in milliseconds. 0 is full speed.
 */
const hops = [0, 50, 100, 250, 500, 1_000, 2_000];

/**
 * The slider's steps for playback: how many times slower than real time the recording is played.
 */
const slownesses = [0.1, 1, 2, 5, 10, 100, 1_000];

export interface SpeedSliderListeners {
  readonly pace: (hopMs: number) => void;
  readonly slow: (times: number) => void;
}

export class SpeedSlider {
  #isLive = false;
  readonly #input = element<HTMLInputElement>('dial');

  constructor({ pace, slow }: SpeedSliderListeners) {
    this.#input.max = String(hops.length - 1);
    this.#input.addEventListener('input', () => this.#showLabel());
    this.#input.addEventListener('change', () => {
      const position = Number(this.#input.value);
      if (this.#isLive) pace(hops[position] ?? 0);
      else slow(slownesses[position] ?? 1);
    });
  }

  /**
   * Moves the slider to the current speed: `hopMs` for a live cluster, or `slowness` for playback.
   */
  show(isLive: boolean, { hopMs, slowness }: { hopMs: number; slowness: number }): void {
    this.#isLive = isLive;
    // Don't move the slider while the user is dragging it.
    if (this.#input.matches(':active')) return;
    const position = isLive
      ? hops.findLastIndex((each) => each <= hopMs)
      : slownesses.findLastIndex((each) => each <= slowness);
    this.#input.value = String(Math.max(0, position));
    this.#showLabel();
  }

  #showLabel(): void {
    const position = Number(this.#input.value);
    const text = this.#isLive
      ? hopText(hops[position] ?? 0)
      : slownessText(slownesses[position] ?? 1);
    setText(element('speed'), text);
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
