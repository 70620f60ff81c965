/** The variants of a union: as a list, or with a heading each. */
import { limitTables } from '../options/tables.ts';
import { isTag, type Member, plainText, type Variant } from '../types/model.ts';
import { blocks, code, heading, list } from './markdown.ts';
import { described, optionCells, type Writer, within } from './members.ts';
import { prose } from './prose.ts';
import { labelOf, tagOf } from './titles.ts';

export function variantList(variants: readonly Variant[], writer: Writer): string {
  const items = variants.map(({ doc, type, fields }) => {
    const [tag] = fields.filter(isTag);
    const inner = within(writer, tag ? wordOf(tag) : plainText(type));
    const shape = fields.toSorted((a, b) => Number(b === tag) - Number(a === tag));
    const pieces = shape.flatMap((one, at) => [
      `${at === 0 ? '{' : ','} ${labelOf(one)}: `,
      ...one.type,
    ]);
    const head = writer.links.type(fields.length === 0 ? type : [...pieces, ' }']);
    const notes = fields
      .filter((field) => field.doc !== '')
      .map((field) => `\n  - ${code(field.name)}: ${described(field, inner)}`);
    return [head, doc === '' ? '' : `: ${prose(doc, writer.links)}`, ...notes].join('');
  });
  return items.length === 0 ? '' : blocks('One of:', list(items));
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
