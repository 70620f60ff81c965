/**
 * A thin wrapper around a canvas context, shared by the dashboard and the history page. It selects
 * colours by their names in the CSS theme, and draws text in the page's font, truncated to fit.
 */

/** Where to draw a line of text. */
interface TextBox {
  readonly x: number;
  /** The vertical centre of the text. */
  readonly y: number;
  /** The available width in pixels. Longer text is truncated. */
  readonly space: number;
  /** The font size in pixels. Default 12. */
  readonly size?: number;
}

export class Brush {
  readonly pen: CanvasRenderingContext2D;
  readonly #face: string = getComputedStyle(document.body).fontFamily;
  readonly #canvas: HTMLCanvasElement;
  readonly #colours = new Map<string, string>();

  constructor(canvas: HTMLCanvasElement, pen: CanvasRenderingContext2D) {
    this.#canvas = canvas;
    this.pen = pen;
    pen.textBaseline = 'middle';
  }

  /** Sets the fill and stroke colour to the theme's CSS variable `--name`. */
  readonly useColour = (name: string): void => {
    const colour = this.#colours.get(name) ?? this.#resolve(name);
    this.#colours.set(name, colour);
    this.pen.fillStyle = colour;
    this.pen.strokeStyle = colour;
  };

  /** Sets the font size, and returns the width of `text` in pixels. */
  readonly measure = (text: string, size: number): number => {
    this.pen.font = `${size}px ${this.#face}`;
    return this.pen.measureText(text).width;
  };

  /**
   * Draws text, truncated with an ellipsis if it is wider than `space`. The cut is estimated from
   * the average character width, so the result may be slightly too wide or too narrow. If no
   * character would remain, nothing is drawn.
   *
   * Returns the width of the full text or `space`, whichever is smaller.
   */
  readonly write = (text: string, { x, y, space, size = 12 }: TextBox): number => {
    const width = this.measure(text, size);
    const length = Math.floor((text.length * space) / width) - 1;
    if (width <= space) this.pen.fillText(text, x, y);
    else if (length > 0) this.pen.fillText(`${text.slice(0, length)}…`, x, y);
    return Math.min(space, width);
  };

  /**
   * Resolves a CSS variable through the element's style, because a canvas context cannot use
   * variables.
   */
  #resolve(name: string): string {
    this.#canvas.style.color = `var(--${name})`;
    return getComputedStyle(this.#canvas).color;
  }
}
