/** The links of one page to the types and methods of all pages. */
import { plainText, type TypeText } from '../types/model.js';
import { itemsOf, type Layout, membersBelow, type Page } from './layout.js';
import { anchorOf, code } from './markdown.js';
import { type Item, receiverOf, titleOf } from './titles.js';

export class Links {
  readonly #byKey = new Map<string, string>();
  readonly #byName = new Map<string, string>();

  constructor(layout: Layout, here: Page | undefined) {
    // Two entries may export one name. The page's own entry comes last, so it wins.
    const isOwn = (page: Page): number => Number(page.entry === here?.entry);
    for (const page of layout.pages.toSorted((a, b) => isOwn(a) - isOwn(b))) {
      const targetOf = (item: Item): string =>
        `${page === here ? '' : page.file}#${anchorOf(titleOf(item))}`;
      for (const item of itemsOf([page])) {
        const { declaration, member } = item;
        const methods = membersBelow(declaration, layout).filter(({ signature }) => signature);
        for (const one of member ? [member] : methods) {
          const target = targetOf({ declaration, member: one });
          this.#byName.set(`${declaration.name}.${one.name}`, target);
          this.#byName.set(`${receiverOf(declaration)}.${one.name}`, target);
        }
        if (member !== undefined) continue;
        this.#byKey.set(declaration.key, targetOf(item));
        if (isOwn(page)) this.#byName.set(declaration.name, targetOf(item));
      }
    }
  }

  /** Where a name in a docstring leads: `Store`, `Store.get` or `store.get()`. */
  toName(name: string): string | undefined {
    return this.#byName.get(name.replace(/\(.*\)$/, ''));
  }

  /** A type, with a link at each name that has a heading. */
  type(type: TypeText): string {
    const pieces = type.map((piece) => {
      if (typeof piece === 'string') {
        const [, before = '', text = '', after = ''] =
          /^( \| | & |,? ?)(.*?)( \| | & | ?)$/.exec(piece) ?? [];
        return text === '' ? piece : `${before}${code(text)}${after}`;
      }
      return `[${code(piece.name)}](${this.#byKey.get(piece.key)})`;
    });
    return type.some((piece) => typeof piece !== 'string')
      ? pieces.join('')
      : code(plainText(type));
  }
}
