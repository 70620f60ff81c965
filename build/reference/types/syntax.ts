/** What the text of the source says: docstrings, and types as their author wrote them. */
import { isTypeReferenceNode, type Node } from 'typescript/ast';
import type { Documented, TypeName, TypeText } from './model.ts';

/** The type that a name in the source stands for, if the reference can link to it. */
export type Resolver = (name: Node) => TypeName | undefined;

const docstrings = /\/\*\*([\s\S]*?)\*\//g;

/** The docstring before a node, or the last one from `start` on. */
export function docBefore(node: Node, start: number = node.getFullStart()): string {
  const before = node.getSourceFile().text.slice(start, node.getStart());
  const last = Array.from(before.matchAll(docstrings)).at(-1);
  // An empty line follows the comment at the top of a file, which belongs to no declaration.
  if (last === undefined || before.slice(last.index + last[0].length).includes('\n\n')) return '';
  return withoutStars(last[1] ?? '');
}

/** The same, with the place of the node. */
export function docstringOf(node: Node, start?: number): Documented {
  const file = node.getSourceFile();
  const { line } = file.getLineAndCharacterOfPosition(node.getStart());
  const path = file.fileName.slice(file.fileName.lastIndexOf('/src/') + 1);
  return { doc: docBefore(node, start), source: `${path}:${line + 1}` };
}

/** The comment at the top of a file. */
export function docOfFile(text: string): string {
  const [first] = text.matchAll(docstrings);
  return first?.index === 0 ? withoutStars(first[1] ?? '') : '';
}

function withoutStars(comment: string): string {
  return comment.replace(/^ *\*(?: |$)/gm, '').trim();
}

/** All nodes below and at `node` that pass the test, in the order of the text. */
export function findAll<T extends Node>(node: Node, test: (node: Node) => node is T): T[] {
  const found = test(node) ? [node] : [];
  node.forEachChild((child) => void found.push(...findAll(child, test)));
  return found;
}

/** A type on one line, without comments and without `readonly`. */
export function typeTextOf(node: Node | undefined, resolve: Resolver): TypeText {
  if (node === undefined) return [];
  const { text } = node.getSourceFile();
  const names: TypeName[] = [];
  let marked = '';
  let at = node.getStart();
  for (const { typeName } of findAll(node, isTypeReferenceNode)) {
    const name = resolve(typeName);
    if (name === undefined) continue;
    names.push(name);
    // No type has a §, so it can keep the place of a name while the text is tidied.
    marked += `${text.slice(at, typeName.getStart()).replace(docstrings, '')}§`;
    at = typeName.getEnd();
  }
  marked += text.slice(at, node.getEnd()).replace(docstrings, '');
  return oneLine(marked)
    .split('§')
    .flatMap((piece, index) => [piece, names[index] ?? ''])
    .filter((piece) => piece !== '');
}

/** Such as `<T = Value>`, or empty. */
export function typeParametersOf(node: Node): string {
  const { typeParameters = [] } = node as { readonly typeParameters?: readonly Node[] };
  if (typeParameters.length === 0) return '';
  return `<${typeParameters.map((one) => oneLine(one.getText())).join(', ')}>`;
}

function oneLine(type: string): string {
  return type
    .replace(/\/\/.*|\breadonly /g, '')
    .replace(/\s+/g, ' ')
    .replace(/^ ?\| /, '')
    .replace(/([(<[]) (?:\| )?/g, '$1')
    .replace(/,? ([)\]])|(?<!=),? (>)/g, '$1$2')
    .replace(/; }/g, ' }')
    .replace('(string & {})', 'string');
}
