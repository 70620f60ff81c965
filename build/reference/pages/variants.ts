/** The variants of a union: as a table, or with a heading each. */
import { limitTables } from '../options/tables.js';
import { isTag, type Member, plainText, type Variant } from '../types/model.js';
import { blocks, code, heading, list, table } from './markdown.js';
import { described, optionCells, type Writer, within } from './members.js';
import { prose } from './prose.js';
import { labelOf, tagOf } from './titles.js';

export function variantTable(variants: readonly Variant[], writer: Writer): string {
  const rows = variants.map(({ doc, type, fields }) => {
    const [tag] = fields.filter(isTag);
    const inner = within(writer, tag ? wordOf(tag) : plainText(type));
    if (fields.length === 0) return [writer.links.type(type), '', prose(doc, writer.links)];
    const others = fields.filter((field) => field !== tag);
    return [
      tag
        ? code(`${tag.name}: ${plainText(tag.type)}`)
        : code(`{ ${fields.map(labelOf).join(', ')} }`),
      others.map((field) => fieldLine(field, inner)).join('\n'),
      prose(doc, writer.links),
    ];
  });
  return table(['One of', 'Fields', 'Description'], rows);
}

/** For events and faults, which readers look up by their kind. */
export function variantSections(variants: readonly Variant[], writer: Writer): string[] {
  return variants.map((variant) => {
    const { fields } = variant;
    const tag = fields.find(isTag) as Member;
    const inner = within(writer, wordOf(tag));
    const lines = fields.filter((one) => one !== tag).map((field) => fieldLine(field, inner));
    return blocks(heading(4, tagOf(variant)), described(variant, inner), list(lines));
  });
}

/** The description of the variant speaks for a field that has none. */
function fieldLine(field: Member, writer: Writer): string {
  const limits = limitTables[writer.path];
  const label = code(labelOf(field));
  const sentences = (...all: string[]): string => all.filter((one) => one !== '').join('. ');
  if (limits === undefined) {
    const type = writer.links.type(field.type);
    return sentences(`${label}: ${type}`, prose(field.doc, writer.links));
  }
  const { accepts, standard, description } = optionCells(field, limits, within(writer, field.name));
  const otherwise = field.isOptional ? `; default ${standard}` : '';
  return sentences(`${label}: ${accepts}${otherwise}`, prose(description, writer.links));
}

function wordOf({ type }: Member): string {
  return plainText(type).replaceAll("'", '');
}
