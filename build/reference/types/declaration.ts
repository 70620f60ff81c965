/** Reads one function, constant, class or type from its declaration. */
import {
  isClassDeclaration,
  isConstructorDeclaration,
  isFunctionDeclaration,
  isIntersectionTypeNode,
  isParenthesizedTypeNode,
  isTypeAliasDeclaration,
  isTypeLiteralNode,
  isUnionTypeNode,
  isVariableDeclaration,
  type Node,
  type TypeNode,
  type UnionTypeNode,
} from 'typescript/unstable/ast';
import type { Type, Symbol as TypeSymbol } from 'typescript/unstable/sync';
import { type Compiler, isPublic, propertyOf, signatureOf } from './members.js';
import type { Declaration, Member, TypeName, Variant } from './model.js';
import { docBefore, typeParametersOf, typeTextOf } from './syntax.js';

/** Programs pass these on, and do not look inside. */
const opaque = ['ClientPort', 'GuestPort'];

type Shape = Pick<Declaration, 'kind'> & Partial<Declaration>;

/** The exported type whose declaration a member stands in. */
export type OwnerOf = (member: Node) => TypeName | undefined;

interface Reader extends Compiler {
  readonly ownerOf: OwnerOf;
}

export function declarationOf(name: TypeName, symbol: TypeSymbol, reader: Reader): Declaration {
  const node = symbol.declarations[0]?.resolve() as Node;
  return {
    ...name,
    doc: docBefore(isVariableDeclaration(node) ? node.parent.parent : node),
    typeParameters: typeParametersOf(node),
    type: [],
    members: [],
    inherited: [],
    variants: [],
    ...shapeOf(name, symbol, node, reader),
  };
}

/** Whether this project declares it. */
export function isOwn({ declarations }: TypeSymbol): boolean {
  return declarations.some(({ path }) => !/node_modules|^bundled:/.test(path));
}

function shapeOf(name: TypeName, symbol: TypeSymbol, node: Node, reader: Reader): Shape {
  if (isFunctionDeclaration(node)) {
    return { kind: 'function', signature: signatureOf(node, reader) };
  }
  if (isVariableDeclaration(node)) {
    return { kind: 'constant', type: typeTextOf(node.type, reader.resolve) };
  }
  if (opaque.includes(name.name)) return { kind: 'object' };
  if (isTypeAliasDeclaration(node) && !isTypeLiteralNode(node.type)) {
    return aliasOf(node.type, reader);
  }
  const parts = partsOf(name, reader.checker.getDeclaredTypeOfSymbol(symbol), reader);
  if (!isClassDeclaration(node)) return { kind: 'object', ...parts };
  const maker = node.members.filter(isConstructorDeclaration).find(isPublic);
  const signature = maker && signatureOf(maker, reader);
  return { kind: 'class', ...parts, signature };
}

/** The members of an object type. Those of another exported type are only named. */
function partsOf(self: TypeName, type: Type, reader: Reader): Partial<Declaration> {
  const members: Member[] = [];
  const inherited = new Map<string, { from: TypeName; names: string[] }>();
  const properties = reader.checker.getPropertiesOfType(type);
  for (const property of properties.filter(isOwn)) {
    const node = property.declarations[0]?.resolve();
    // The compiler calls `Symbol.dispose` `__@dispose@123`.
    if (node === undefined || !isPublic(node) || property.name.startsWith('__@')) continue;
    const from = reader.ownerOf(node) ?? self;
    if (from.key === self.key) members.push(propertyOf(property, node, reader));
    else {
      const names = [...(inherited.get(from.key)?.names ?? []), property.name];
      inherited.set(from.key, { from, names });
    }
  }
  const has = (name: string): boolean => properties.some((one) => one.name.startsWith(name));
  const disposal = has('__@asyncDispose') ? 'await using' : has('__@dispose') ? 'using' : undefined;
  return { members, inherited: [...inherited.values()], disposal };
}

/** A union is listed by its variants if they are objects or have docstrings. */
function aliasOf(node: TypeNode, reader: Reader): Shape {
  const parts = factorsOf(node);
  const union = parts.find(isUnionTypeNode);
  const variants = union ? variantsOf(union, reader) : [];
  if (!variants.some(({ doc, fields }) => doc !== '' || fields.length > 0)) {
    return { kind: 'alias', type: typeTextOf(node, reader.resolve) };
  }
  const members = parts.filter((part) => part !== union).flatMap((part) => fieldsOf(part, reader));
  return { kind: 'union', variants, members };
}

function variantsOf(union: UnionTypeNode, reader: Reader): Variant[] {
  return union.types.map((node, at) => ({
    // The docstring of a variant stands before its bar.
    doc: docBefore(node, union.types[at - 1]?.getEnd() ?? union.getFullStart()),
    type: typeTextOf(node, reader.resolve),
    fields: factorsOf(node).some(isTypeLiteralNode) ? fieldsOf(node, reader) : [],
  }));
}

/** The parts of `A & (B)`. Any other type is its own only part. */
function factorsOf(node: TypeNode): TypeNode[] {
  if (isParenthesizedTypeNode(node)) return factorsOf(node.type);
  return isIntersectionTypeNode(node) ? node.types.flatMap(factorsOf) : [node];
}

function fieldsOf(node: TypeNode, reader: Reader): Member[] {
  const type = reader.checker.getTypeFromTypeNode(node) as Type;
  return reader.checker.getPropertiesOfType(type).map((property) => {
    return propertyOf(property, property.declarations[0]?.resolve() as Node, reader);
  });
}
