/**
 * Functions that colour text for a terminal. The caller decides whether an output gets colours,
 * because `styleText` can only examine a real stream and the environment of this process.
 */
import { styleText } from 'node:util';

type Style = 'bold' | 'dim' | 'green' | 'red' | 'yellow';

export interface Colours extends Readonly<Record<Style, (text: string) => string>> {
  /** If false, the functions return the text unchanged. */
  readonly isEnabled: boolean;
}

export function createColours({ isEnabled }: Pick<Colours, 'isEnabled'>): Colours {
  const painter = (style: Style) => (text: string) =>
    isEnabled ? styleText(style, text, { validateStream: false }) : text;
  return {
    isEnabled,
    bold: painter('bold'),
    dim: painter('dim'),
    green: painter('green'),
    red: painter('red'),
    yellow: painter('yellow'),
  };
}
