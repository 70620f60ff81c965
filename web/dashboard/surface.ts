/**
 * A canvas for the web dashboard that fills its container. It tracks the container's size, scales
 * for the device pixel ratio, and provides a `Brush` with the current light or dark theme's
 * colours.
 */
import { Brush } from '../shared/brush.ts';

export class Surface {
  width = 1;
  height = 1;
  brush: Brush | undefined;
  /**
   * Incremented on every change of size or theme. Each such change clears the canvas, so callers
   * compare this to know when to redraw.
   */
  version = 0;
  readonly #canvas: HTMLCanvasElement;

  /**
   * `redraw` is called after each such change, before the browser paints. A canvas that is not
   * drawn on every frame would otherwise be blank for a moment.
   */
  constructor(view: HTMLElement, redraw: () => void = () => {}) {
    const refit = (): void => {
      this.#fit(view);
      redraw();
    };
    this.#canvas = view.querySelector('canvas') as HTMLCanvasElement;
    // Observe the size, because querying it on every frame would cost more than drawing the frame.
    new ResizeObserver(refit).observe(view);
    const dark = window.matchMedia('(prefers-color-scheme: dark)');
    dark.addEventListener('change', refit);
    this.#fit(view);
  }

  /** Clears the canvas and returns its brush, which draws in CSS pixels. */
  clear(): Brush | undefined {
    this.brush?.pen.clearRect(0, 0, this.width, this.height);
    return this.brush;
  }

  #fit(view: HTMLElement): void {
    const ratio = window.devicePixelRatio || 1;
    this.width = view.clientWidth;
    this.height = view.clientHeight;
    this.#canvas.width = Math.round(this.width * ratio);
    this.#canvas.height = Math.round(this.height * ratio);
    const pen = this.#canvas.getContext('2d');
    if (pen === null) return;
    pen.scale(ratio, ratio);
    this.brush = new Brush(this.#canvas, pen);
    this.version += 1;
  }
}
