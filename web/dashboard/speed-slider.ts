/**
 * The web dashboard's speed control: a slider from slow to fast, the current speed in words, and a
 * button that returns to normal speed. While the page follows a live cluster, it slows down the
 * cluster itself by delaying every message. Otherwise it sets the playback speed of the recording.
 */
import { exactDurationText } from '../../src/lab/recording/times.ts';
import { element, setText } from './elements.ts';

/** The steps for a live cluster: the delay per message in milliseconds. 0 is normal speed. */
const hops = [2_000, 1_000, 500, 250, 100, 50, 0];

/** The steps for playback: how many times slower than real time the recording is played. */
const slownesses = [1_000, 100, 10, 5, 2, 1, 0.1];

/** How long the slider waits for the cluster to confirm a new speed. */
const confirmationMs = 3_000;

export interface SpeedSliderListeners {
  readonly pace: (hopMs: number) => void;
  readonly slow: (times: number) => void;
}

interface Speed {
  /** Whether the speed is that of a live cluster (`hopMs`) rather than of playback (`slowness`). */
  readonly isLive: boolean;
  readonly canChange: boolean;
  readonly hopMs: number;
  readonly slowness: number;
}

export class SpeedSlider {
  #isLive = false;
  /** The speed that the user chose last, and until when to wait for the cluster to report it. */
  #requested = { value: 0, untilMs: 0 };
  readonly #input = element<HTMLInputElement>('dial');

  constructor({ pace, slow }: SpeedSliderListeners) {
    this.#input.max = String(hops.length - 1);
    this.#input.addEventListener('input', () => this.#showLabel(this.#selected));
    this.#input.addEventListener('change', () => {
      this.#requested = { value: this.#selected, untilMs: performance.now() + confirmationMs };
      (this.#isLive ? pace : slow)(this.#selected);
    });
    element('normal-speed').addEventListener('click', () => {
      if (this.#isLive) pace(0);
      else slow(1);
      // The clicked button is about to be hidden, so move the focus.
      this.#input.focus();
    });
  }

  /** Shows the current speed, and highlights the toolbar during slow motion. */
  show({ isLive, canChange, hopMs, slowness }: Speed): void {
    // While the user drags the slider, it neither moves nor changes from playback to the cluster.
    if (this.#input.matches(':active')) return;
    if (isLive !== this.#isLive) this.#requested.untilMs = 0;
    this.#isLive = isLive;
    const [steps, value, normal] = isLive ? [hops, hopMs, 0] : [slownesses, slowness, 1];
    // Moving the slider back before the cluster has caught up would undo quick key presses.
    if (value === this.#requested.value) this.#requested.untilMs = 0;
    if (isLive && performance.now() < this.#requested.untilMs) return;
    this.#input.value = String(steps.findIndex((step) => step <= value));
    this.#showLabel(value);
    setText(element('dial-name'), isLive ? 'Speed' : 'Playback speed');
    element('toolbar').classList.toggle('slow', value > normal);
    element('pace').hidden = !canChange && value === normal;
    element('slider').hidden = !canChange;
    element('speed').hidden = value === normal;
    element('normal-speed').hidden = !canChange || value === normal;
  }

  /** The delay or slowness at the slider's position. */
  get #selected(): number {
    return (this.#isLive ? hops : slownesses)[Number(this.#input.value)] as number;
  }

  #showLabel(value: number): void {
    const text = this.#isLive ? hopText(value) : slownessText(value);
    setText(element('speed'), text);
    this.#input.setAttribute('aria-valuetext', text);
  }
}

function hopText(hopMs: number): string {
  if (hopMs === 0) return 'Normal speed';
  return `Slow motion: ${exactDurationText(hopMs)} per message`;
}

function slownessText(times: number): string {
  if (times === 1) return 'Normal speed';
  if (times < 1) return `Fast forward: ${1 / times}× faster`;
  return `Slow motion: ${Math.round(times).toLocaleString('en')}× slower`;
}
