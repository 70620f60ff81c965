/** Draws on a canvas with the colours and the font of the page. */

interface Spot {
  readonly x: number;
  /** Of the middle of the line. */
  readonly y: number;
  /** A longer text is cut. */
  readonly space: number;
  /** Of the font, in pixels. Default 12. */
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

  /** Takes a colour of the theme, for all that follows. */
  readonly use = (name: string): void => {
    const colour = this.#colours.get(name) ?? this.#resolve(name);
    this.#colours.set(name, colour);
    this.pen.fillStyle = colour;
    this.pen.strokeStyle = colour;
  };

  /** How wide a text is. */
  readonly measure = (text: string, size: number): number => {
    this.pen.font = `${size}px ${this.#face}`;
    return this.pen.measureText(text).width;
  };

  /** Writes as much of a text as there is room for; how wide that is. */
  readonly write = (text: string, { x, y, space, size = 12 }: Spot): number => {
    const width = this.measure(text, size);
    const length = Math.floor((text.length * space) / width) - 1;
    if (width <= space) this.pen.fillText(text, x, y);
    else if (length > 0) this.pen.fillText(`${text.slice(0, length)}…`, x, y);
    return Math.min(space, width);
  };

  /** A canvas does not know the variables of the page, but its style does. */
  #resolve(name: string): string {
    this.#canvas.style.color = `var(--${name})`;
    return getComputedStyle(this.#canvas).color;
  }
}
