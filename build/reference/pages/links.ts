/** The links of one page to the types and methods of all pages. */
import { plainText, type TypeText } from '../types/model.ts';
import { type Layout, membersBelow, type Page } from './layout.ts';
import { anchorOf, code } from './markdown.ts';
import { type Item, receiverOf, tagOf, titleOf } from './titles.ts';

/** Bars, commas and spaces beside a link stay outside of the code span. */
const joints = /^( \| | & |,? ?)(.*?)( \| | & | ?)$/;

export class Links {
  readonly #byKey = new Map<string, string>();
  readonly #byName = new Map<string, string>();

  /** `here` is the page that the links stand on, unless it has no types. */
  constructor(layout: Layout, here: Page | undefined) {
    // Two entries may export one name. The page's own entry comes last, so it wins.
    const isOwn = (page: Page): number => Number(page.entry === (here?.entry ?? 'balsa'));
    for (const page of layout.pages.toSorted((a, b) => isOwn(a) - isOwn(b))) {
      for (const [item, anchor] of anchorsOf(page, layout)) {
        const target = `${page === here ? '' : page.file}#${anchor}`;
        const { declaration, member } = item;
        this.#byKey.set(keyOf(item), target);
        if (member !== undefined) {
          this.#byName.set(`${declaration.name}.${member.name}`, target);
          this.#byName.set(`${receiverOf(declaration)}.${member.name}`, target);
        } else if (isOwn(page)) this.#byName.set(declaration.name, target);
      }
    }
  }

  /** The name of an item, as a link to its heading. */
  item(item: Item): string {
    return `[${code((item.member ?? item.declaration).name)}](${this.#byKey.get(keyOf(item))})`;
  }

  /** Where a name in a docstring leads: `Store`, `Store.get` or `store.get()`. */
  toName(name: string): string | undefined {
    return this.#byName.get(name.replace(/\(.*\)$/, ''));
  }

  /** A type, with a link at each name that has a heading. */
  type(type: TypeText): string {
    if (type.every((piece) => typeof piece === 'string')) return code(plainText(type));
    const pieces = joined(type).map((piece) => {
      if (typeof piece !== 'string') return `[${code(piece.name)}](${this.#byKey.get(piece.key)})`;
      const [, before = '', text = '', after = ''] = joints.exec(piece) ?? [];
      return text === '' ? piece : `${before}${code(text)}${after}`;
    });
    return pieces.join('');
  }
}

/** Neighbouring strings become one, and so one code span. */
function joined(type: TypeText): TypeText {
  const pieces: TypeText[number][] = [];
  for (const piece of type) {
    const isText = typeof pieces.at(-1) === 'string' && typeof piece === 'string';
    pieces.push(isText ? `${pieces.pop()}${piece}` : piece);
  }
  return pieces;
}

function keyOf({ declaration, member }: Item): string {
  return member ? `${declaration.key}.${member.name}` : declaration.key;
}

/** `cluster.status()` and `ClusterStatus` would have one anchor. GitHub numbers the later ones. */
function* anchorsOf(page: Page, layout: Layout): Generator<readonly [Item, string]> {
  const counts = new Map<string, number>();
  const next = (title: string): string => {
    const anchor = anchorOf(title);
    const count = counts.get(anchor) ?? 0;
    counts.set(anchor, count + 1);
    return count === 0 ? anchor : `${anchor}-${count}`;
  };
  next(page.title);
  for (const { title, items } of page.sections) {
    next(title);
    for (const item of items) {
      yield [item, next(titleOf(item))];
      const { declaration } = item;
      if (page.unfolded?.includes(declaration.name)) declaration.variants.map(tagOf).forEach(next);
      for (const member of item.member ? [] : membersBelow(declaration, layout)) {
        if (member.signature)
          yield [{ declaration, member }, next(titleOf({ declaration, member }))];
      }
    }
  }
}
