/** Methods with their signatures; fields and options as tables. */
import type { LimitTable } from '../options/limits.ts';
import { optionRow } from '../options/option-row.ts';
import { limitTables } from '../options/tables.ts';
import {
  type Documented,
  isTag,
  type Member,
  plainText,
  type Signature,
  type TypeText,
} from '../types/model.ts';
import type { Links } from './links.ts';
import { blocks, code } from './markdown.ts';
import { phraseTable } from './phrase-table.ts';
import { prose } from './prose.ts';
import { labelOf } from './titles.ts';

/** What the parts of a page are written with. */
export interface Writer {
  readonly links: Links;
  /** Names what is being written, such as `Store.get`. */
  readonly path: string;
  /** Hears what the source has to mend. */
  readonly report: (problem: string) => void;
}

export function within(writer: Writer, name: string): Writer {
  return { ...writer, path: `${writer.path}.${name}` };
}

/** A docstring as Markdown. It has to exist. */
export function described({ doc, source }: Documented, { links, path, report }: Writer): string {
  if (doc === '') report(`${source}: ${path} has no description`);
  return prose(doc, links);
}

/** What stands below the heading of a method or a property. `note` follows its type. */
export function memberBody(member: Member, writer: Writer, note: string): string {
  const { type, signature } = member;
  if (signature !== undefined) return callBody(signature, member, writer, note);
  return blocks(`Type: ${writer.links.type(type)}. ${note}`, described(member, writer));
}

export function callBody(
  signature: Signature,
  docstring: Documented,
  writer: Writer,
  note = '',
): string {
  const { parameters } = signature;
  const { links, path } = writer;
  return blocks(
    [links.type(signatureText(signature)), note].join(' '),
    described(docstring, writer),
    parameters.map(({ name, fields }) =>
      name === 'options'
        ? optionTable(fields, limitTables[path], writer)
        : fieldTable(fields, writer),
    ),
  );
}

/** As TypeScript writes it: `<T>(key: Key, by?: number): T`. */
function signatureText({ typeParameters, parameters, result }: Signature): TypeText {
  return [
    `${typeParameters}(`,
    ...parameters.flatMap((one, at) => [
      `${at === 0 ? '' : ', '}${one.standard ? one.name : labelOf(one)}: `,
      ...one.type,
      one.standard ? ` = ${one.standard}` : '',
    ]),
    result.length === 0 ? ')' : '): ',
    ...result,
  ];
}

export function fieldTable(fields: readonly Member[], writer: Writer): string {
  const rowsOf = (field: Member, prefix: string): string[][] => {
    const name = prefix + field.name;
    // The type tells all about `kind: 'drop'`.
    const description =
      isTag(field) && field.doc === '' ? '' : described(field, within(writer, name));
    const type = field.fields.length > 0 ? code('object') : writer.links.type(field.type);
    return [
      [code(prefix + labelOf(field)), type, description],
      ...field.fields.flatMap((inner) => rowsOf(inner, `${name}.`)),
    ];
  };
  return phraseTable(
    ['Field', 'Type', 'Description'],
    fields.flatMap((field) => rowsOf(field, '')),
  );
}

export function optionTable(
  options: readonly Member[],
  limits: LimitTable | undefined,
  writer: Writer,
): string {
  const rows = options.map((option) => {
    const inner = within(writer, option.name);
    const { accepts, standard, description } = optionCells(option, limits, inner);
    return [
      code(option.name),
      accepts,
      standard,
      described({ ...option, doc: description }, inner),
    ];
  });
  return phraseTable(['Option', 'Accepts', 'Default', 'Description'], rows);
}

export function optionCells(
  option: Member,
  limits: LimitTable | undefined,
  { links, path, report }: Writer,
): { accepts: string; standard: string; description: string } {
  const { range, standard, description, problems } = optionRow(option, limits?.get(option.name));
  for (const problem of problems) report(`${option.source}: ${path} ${problem}`);
  const shown = option.isOptional ? withoutUndefined(option.type) : option.type;
  const type = links.type(shown);
  const isUnion = plainText(shown).startsWith('number |') && !range?.includes(' or a ');
  const accepts =
    isUnion && range ? `${range}; or ${links.type(withoutNumber(shown))}` : (range ?? type);
  return { accepts, standard: prose(standard, links), description };
}

/** Most options accept `undefined`, so the table notes only those that reject it. */
function withoutUndefined(type: TypeText): TypeText {
  const last = type.at(-1);
  if (typeof last !== 'string') return type;
  return type.with(-1, last.replace(/ \| undefined$/, ''));
}

function withoutNumber([first = '', ...rest]: TypeText): TypeText {
  return [`${first}`.replace('number | ', ''), ...rest];
}
