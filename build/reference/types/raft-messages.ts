/**
 * The variants of Raft's `Message`. The compiler computes them from the table `messageFields`,
 * which is also where their docstrings are.
 */
import { isPropertyAssignment, isVariableDeclaration, type Node } from 'typescript/ast';
import { type Checker, SymbolFlags, type Type, type UnionType } from 'typescript/sync';
import type { Member, Variant } from './model.ts';
import { docBefore, docstringOf, findAll } from './syntax.ts';

export function messageVariants(alias: Node, union: UnionType, checker: Checker): Variant[] {
  const table = findAll(alias.getSourceFile(), isVariableDeclaration).find(
    ({ name }) => name.getText() === 'messageFields',
  );
  const rows = findAll(table as Node, isPropertyAssignment);
  const variants = union.getTypes().map((type) => fieldsOf(type, checker));
  return rows.flatMap((row) => {
    const kind = `'${row.name.getText().replaceAll("'", '')}'`;
    const fields = variants.find((all) => all.some(({ type }) => type[0] === kind));
    if (fields === undefined || row.parent.parent.parent !== table) return [];
    const cells = findAll(row.initializer, isPropertyAssignment);
    const listed = cells.map((cell) => {
      const field = fields.find(({ name }) => name === cell.name.getText()) as Member;
      return { ...field, ...docstringOf(cell) };
    });
    const others = fields.filter(({ name }) => !listed.some((field) => field.name === name));
    return { ...docstringOf(row), type: [], fields: [...listed, ...others] };
  });
}

/** All but those of the envelope. */
function fieldsOf(message: Type, checker: Checker): Member[] {
  const fields = checker.getPropertiesOfType(message);
  return fields
    .filter(({ name }) => !['from', 'to', 'term'].includes(name))
    .map((field) => {
      const node = field.declarations[0]?.resolve();
      const text = checker.typeToString(checker.getTypeOfSymbol(field) as Type);
      return {
        name: field.name,
        doc: node ? docBefore(node) : '',
        source: '',
        isOptional: (field.flags & SymbolFlags.Optional) !== 0,
        type: [
          text.replaceAll('"', "'").replace(/^readonly |<ArrayBufferLike>| \| undefined$/g, ''),
        ],
        fields: [],
      };
    });
}
