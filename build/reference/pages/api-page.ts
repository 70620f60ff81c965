/** A page of functions and types. */
import { limitTables } from '../options/tables.js';
import type { Declaration, Inheritance } from '../types/model.js';
import { entriesOf, isOptions, type Layout, membersBelow, type Page } from './layout.js';
import { Links } from './links.js';
import { anchorOf, blocks, code, heading, list } from './markdown.js';
import {
  callBody,
  described,
  fieldTable,
  memberBody,
  optionTable,
  type Writer,
  within,
} from './members.js';
import { linked, prose } from './prose.js';
import { callOf, type Item, titleOf } from './titles.js';
import { variantSections, variantTable } from './variants.js';

export function apiPage(page: Page, layout: Layout, report: Writer['report']): string {
  const links = new Links(layout, page);
  const sections = page.sections.filter(({ items }) => items.length > 0);
  const entryDoc = page.hasEntryDoc ? layout.library.entries.get(page.entry)?.doc : undefined;
  return blocks(
    heading(1, page.title),
    linked(page.introduction, links),
    list(sections.map(({ title, items }) => contentsLine(title, items))),
    prose(entryDoc ?? '', links),
    sections.flatMap(({ title, introduction = '', items }) => [
      heading(2, title),
      linked(introduction, links),
      ...items.map((item) => {
        const writer = { links, report, path: item.declaration.name };
        const body = item.member
          ? memberBody(item.member, within(writer, item.member.name))
          : declarationBody(item.declaration, { page, layout }, writer);
        return blocks(heading(3, titleOf(item)), body);
      }),
    ]),
  );
}

/** A section with its items. Those of the last one are too many, and are reached by links. */
function contentsLine(title: string, items: readonly Item[]): string {
  const names = items.map((item) => {
    return `[${code((item.member ?? item.declaration).name)}](#${anchorOf(titleOf(item))})`;
  });
  const section = `[${title}](#${anchorOf(title)})`;
  return title === 'Other types' ? section : `${section}: ${names.join(', ')}`;
}

interface Place {
  readonly page: Page;
  readonly layout: Layout;
}

function declarationBody(declaration: Declaration, place: Place, writer: Writer): string {
  const { name, kind, doc, type, signature, variants, inherited } = declaration;
  if (kind === 'function' && signature) return callBody(signature, doc, writer);
  const members = membersBelow(declaration, place.layout);
  const fields = members.filter((member) => member.signature === undefined);
  const methods = members.filter((member) => member.signature !== undefined);
  const isMade = place.layout.library.entries.get(place.page.entry)?.values.has(name);
  return blocks(
    type.length > 0 ? list([`Type: ${writer.links.type(type)}`]) : '',
    described(doc, writer),
    notesOn(declaration, place).join(' '),
    isOptions(declaration)
      ? optionTable(fields, limitTables[name], writer)
      : fieldTable(fields, writer),
    inherited.map((one) => inheritanceLine(one, writer)).join(' '),
    place.page.unfolded?.includes(name)
      ? variantSections(variants, writer)
      : variantTable(variants, writer),
    isMade && signature
      ? [
          heading(4, code(`new ${callOf(name, signature)}`)),
          callBody(signature, signature.doc, within(writer, 'constructor')),
        ]
      : '',
    methods.flatMap((member) => [
      heading(4, titleOf({ declaration, member })),
      memberBody(member, within(writer, member.name)),
    ]),
  );
}

function notesOn(declaration: Declaration, { page, layout: { library } }: Place): string[] {
  const { name, key, typeParameters, disposal } = declaration;
  const exports = [...(library.entries.get(page.entry)?.exports ?? [])];
  const others = exports.filter(([alias, target]) => target === key && alias !== name);
  return [
    ...(typeParameters === '' ? [] : [`Generic: ${code(name + typeParameters)}.`]),
    ...(disposal === undefined ? [] : [`Works with ${code(disposal)}.`]),
    ...others.map(([alias]) => `${code(alias)} is a deprecated name of it.`),
    ...(entriesOf(declaration, library).length === 0 ? ['The name is not exported.'] : []),
  ];
}

function inheritanceLine({ from, names }: Inheritance, { links }: Writer): string {
  const some = names.length > 8 ? 'the members' : names.map(code).join(', ');
  return `It also has ${some} of ${links.type([from])}.`;
}
