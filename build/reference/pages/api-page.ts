/** A page of functions and types. */
import { limitTables } from '../options/tables.ts';
import type { Declaration } from '../types/model.ts';
import {
  entriesOf,
  isOptions,
  type Layout,
  membersBelow,
  otherTypes,
  type Page,
} from './layout.ts';
import { Links } from './links.ts';
import { anchorOf, blocks, code, heading, list } from './markdown.ts';
import {
  callBody,
  described,
  fieldTable,
  memberBody,
  optionTable,
  type Writer,
  within,
} from './members.ts';
import { ownerNote } from './owners.ts';
import { linked, prose } from './prose.ts';
import { callOf, type Item, titleOf } from './titles.ts';
import { variantList, variantSections } from './variants.ts';

export function apiPage(page: Page, layout: Layout, report: Writer['report']): string {
  const links = new Links(layout, page);
  const sections = page.sections.filter(({ items }) => items.length > 0);
  const entryDoc = page.hasEntryDoc ? layout.library.entries.get(page.entry)?.doc : undefined;
  const [opening = '', ...chapters] = entryDoc?.split(/\n\n(?=## )/) ?? [];
  return blocks(
    heading(1, page.title),
    linked(page.introduction, links),
    prose(opening, links),
    list([
      ...chapters.map((chapter) => contentsLine(/^## (.*)/.exec(chapter)?.[1] ?? '', [], links)),
      ...sections.map(({ title, items }) => contentsLine(title, items, links)),
    ]),
    chapters.map((chapter) => prose(chapter, links)),
    sections.flatMap(({ title, items }) => [
      heading(2, title),
      ...items.map((item) => {
        const writer = { links, report, path: item.declaration.name };
        const body = item.member
          ? memberBody(
              item.member,
              within(writer, item.member.name),
              ownerNote(item, layout.library, links),
            )
          : declarationBody(item.declaration, { page, layout }, writer);
        return blocks(heading(3, titleOf(item)), body);
      }),
    ]),
  );
}

/** A section with its functions and members. Types are reached by their links, and by the index. */
function contentsLine(title: string, items: readonly Item[], links: Links): string {
  const section = `[${title}](#${anchorOf(title)})`;
  const named = items.filter(
    ({ declaration, member }) => member || ['function', 'class'].includes(declaration.kind),
  );
  if (named.length === 0 || title === otherTypes) return section;
  return `${section}: ${named.map((item) => links.item(item)).join(', ')}`;
}

interface Place {
  readonly page: Page;
  readonly layout: Layout;
}

function declarationBody(declaration: Declaration, place: Place, writer: Writer): string {
  const { name, kind, type, signatures, variants } = declaration;
  if (kind === 'function') return functionBody(declaration, writer);
  const members = membersBelow(declaration, place.layout);
  const fields = members.filter((member) => member.signature === undefined);
  const methods = members.filter((member) => member.signature !== undefined);
  return blocks(
    type.length > 0 ? `Type: ${writer.links.type(type)}` : '',
    described(declaration, writer),
    notesOn(declaration, place).join(' '),
    isOptions(declaration)
      ? optionTable(fields, limitTables[name], writer)
      : fieldTable(fields, writer),
    inheritanceLine(declaration, place, writer),
    place.page.unfolded?.includes(name)
      ? variantSections(variants, writer)
      : variantList(variants, writer),
    signatures.flatMap((signature) => [
      heading(4, code(`new ${callOf(name, signature)}`)),
      callBody(signature, signature, within(writer, 'constructor')),
    ]),
    methods.flatMap((member) => [
      heading(4, titleOf({ declaration, member })),
      memberBody(
        member,
        within(writer, member.name),
        ownerNote({ declaration, member }, place.layout.library, writer.links),
      ),
    ]),
  );
}

/** Each overload has a heading of its own. */
function functionBody({ name, signatures }: Declaration, writer: Writer): string {
  return blocks(
    ...signatures.map((signature) => [
      signatures.length > 1 ? heading(4, code(callOf(name, signature))) : '',
      callBody(signature, signature, writer),
    ]),
  );
}

function notesOn(declaration: Declaration, { layout: { library } }: Place): string[] {
  const { name, typeParameters, disposal } = declaration;
  return [
    ...(typeParameters === '' ? [] : [`Generic: ${code(name + typeParameters)}.`]),
    ...(disposal === undefined ? [] : [`Supports ${code(disposal)}.`]),
    ...(entriesOf(declaration, library).length === 0 ? ['This type is not exported.'] : []),
  ];
}

/** Names the members that a type takes from another, or else the few that it lacks. */
function inheritanceLine(
  { members, inherited }: Declaration,
  { layout }: Place,
  { links }: Writer,
): string {
  const all = [...members.map(({ name }) => name), ...inherited.flatMap(({ names }) => names)];
  const parts = inherited.map(({ from, names }) => {
    const base = layout.library.declarations.get(from.key) as Declaration;
    const lacks = base.members.map(({ name }) => name).filter((name) => !all.includes(name));
    const type = links.type([from]);
    if (names.length < 4 || lacks.length >= names.length)
      return `${names.map(code).join(', ')} from ${type}`;
    return `the members of ${type}${lacks.length === 0 ? '' : ` except ${lacks.map(code).join(', ')}`}`;
  });
  return parts.length === 0 ? '' : `Also has ${parts.join('; ')}.`;
}
