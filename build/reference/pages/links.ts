/** The links of one page to the types and methods of all pages. */
import { plainText, type TypeText } from '../types/model.js';
import type { Layout, Page } from './layout.js';
import { anchorOf, code } from './markdown.js';
import { titleOf } from './titles.js';

export class Links {
  readonly #byKey = new Map<string, string>();
  readonly #byName = new Map<string, string>();

  constructor({ pages }: Layout, here: Page | undefined) {
    // Two entries may export one name. The page's own entry comes last, so it wins.
    const isOwn = (page: Page): number => Number(page.entry === here?.entry);
    for (const page of pages.toSorted((a, b) => isOwn(a) - isOwn(b))) {
      for (const item of page.sections.flatMap(({ items }) => items)) {
        const target = `${page === here ? '' : page.file}#${anchorOf(titleOf(item))}`;
        const { declaration, member } = item;
        if (member === undefined) this.#byKey.set(declaration.key, target);
        if (member === undefined && isOwn(page)) this.#byName.set(declaration.name, target);
      }
    }
  }

  toKey(key: string): string | undefined {
    return this.#byKey.get(key);
  }

  /** Where a name in a docstring leads. */
  toName(name: string): string | undefined {
    return this.#byName.get(name);
  }

  /** A type, with a link at each name that has a heading. */
  type(type: TypeText): string {
    const pieces = type.map((piece) => {
      if (typeof piece === 'string') {
        const [, before = '', text = '', after = ''] =
          /^( \| | & |,? ?)(.*?)( \| | & | ?)$/.exec(piece) ?? [];
        return text === '' ? piece : `${before}${code(text)}${after}`;
      }
      return `[${code(piece.name)}](${this.toKey(piece.key)})`;
    });
    return type.some((piece) => typeof piece !== 'string')
      ? pieces.join('')
      : code(plainText(type));
  }
}
