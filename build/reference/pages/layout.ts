/** Gives each declaration its place: where the outline says, or on the first page that names it. */
import { limitTables } from '../options/tables.ts';
import { outline, type PageOutline, type SectionOutline } from '../outline.ts';
import {
  type Declaration,
  type Library,
  type Member,
  namesInHead,
  namesInMember,
} from '../types/model.ts';
import { withoutRepeats } from './repeats.ts';
import type { Item } from './titles.ts';

export interface Section extends Omit<SectionOutline, 'items'> {
  readonly items: Item[];
}

export interface Page extends Omit<PageOutline, 'sections'> {
  /** The last ones have the types that the outline does not name. */
  readonly sections: readonly Section[];
}

export interface Layout {
  readonly library: Library;
  readonly pages: readonly Page[];
  /** The members that the outline names. */
  readonly outlined: ReadonlySet<Member>;
}

/** The title of the section that ends each page. */
export const otherTypes = 'Other types';

export function layOut(whole: Library): Layout {
  const named = outline.flatMap((page) =>
    page.sections.flatMap(({ items }) => items.map((path) => itemAt(path, page, whole))),
  );
  const library = withoutRepeats(whole, [...new Set(named.map((one) => one.declaration.key))]);
  const pages = outline.map((page): Page => {
    const sections = page.sections.map((section) => {
      return { ...section, items: section.items.map((path) => itemAt(path, page, library)) };
    });
    return {
      ...page,
      sections: [...sections, { title: otherTypes, items: [] }],
    };
  });
  const outlined = new Set(itemsOf(pages).flatMap(({ member }) => member ?? []));
  const layout = { library, pages, outlined };
  const placed = new Set(itemsOf(pages).flatMap((one) => (one.member ? [] : one.declaration.key)));
  const place = (key: string, page: Page): void => {
    if (placed.has(key)) return;
    placed.add(key);
    const declaration = library.declarations.get(key) as Declaration;
    const home = homeOf(declaration, page, layout);
    home.sections.at(-1)?.items.push({ declaration });
    follow({ declaration }, home);
  };
  const follow = (item: Item, page: Page): void => {
    const members = item.member ? [item.member] : membersBelow(item.declaration, layout);
    const names = item.member ? [] : namesInHead(item.declaration);
    for (const { key } of [...names, ...members.flatMap(namesInMember)]) place(key, page);
  };
  for (const page of pages) for (const item of itemsOf([page])) follow(item, page);
  for (const page of pages) {
    for (const key of library.entries.get(page.entry)?.exports.values() ?? []) place(key, page);
  }
  for (const { items } of pages.flatMap(({ sections }) => sections.slice(-1))) {
    items.sort((a, b) => (a.declaration.name < b.declaration.name ? -1 : 1));
  }
  return layout;
}

/** The members that stand below the heading of their type, because they have no other place. */
export function membersBelow({ members }: Declaration, { outlined }: Layout): Member[] {
  return members.filter((member) => !outlined.has(member));
}

function itemsOf(pages: readonly Page[]): Item[] {
  return pages.flatMap(({ sections }) => sections.flatMap(({ items }) => items));
}

/** The entries that export a declaration. */
export function entriesOf({ key }: Declaration, { entries }: Library): string[] {
  const exporters = [...entries].filter(([, { exports }]) => [...exports.values()].includes(key));
  return exporters.map(([name]) => name);
}

/** Whether a program writes objects of this type to configure something. */
export function isOptions({ name, kind }: Declaration): boolean {
  return kind === 'object' && (name in limitTables || /(?<!^Resolved)Options$/.test(name));
}

/** An export stays on a page of its entry. */
function homeOf(declaration: Declaration, wanted: Page, { library, pages }: Layout): Page {
  const entries = entriesOf(declaration, library);
  if (entries.length === 0 || entries.includes(wanted.entry)) return wanted;
  return pages.find(({ entry }) => entries.includes(entry)) ?? wanted;
}

/** `Store` or `Store.get`. Throws if there is no such thing. */
function itemAt(path: string, { entry }: PageOutline, library: Library): Item {
  const [name = '', memberName] = path.split('.');
  const key = library.entries.get(entry)?.exports.get(name);
  const declaration = [...library.declarations.values()].find((one) =>
    key === undefined ? one.name === name : one.key === key,
  );
  const member = declaration?.members.find((one) => one.name === memberName);
  if (declaration === undefined || (memberName !== undefined && member === undefined)) {
    throw new Error(`the outline of the reference names ${path}, which ${entry} does not have`);
  }
  return member ? { declaration, member } : { declaration };
}
