/** Reads one function, constant, class or type from its declaration. */
import {
  isClassDeclaration,
  isConditionalTypeNode,
  isConstructorDeclaration,
  isFunctionDeclaration,
  isIntersectionTypeNode,
  isLiteralTypeNode,
  isMappedTypeNode,
  isParenthesizedTypeNode,
  isTypeAliasDeclaration,
  isTypeLiteralNode,
  isUnionTypeNode,
  isVariableDeclaration,
  type Node,
  type TypeNode,
  type UnionTypeNode,
} from 'typescript/ast';
import type { Type, Symbol as TypeSymbol } from 'typescript/sync';
import { type Compiler, isPublic, propertyOf, signatureOf } from './members.ts';
import type { Declaration, Member, TypeName, Variant } from './model.ts';
import { messageVariants } from './raft-messages.ts';
import { docBefore, docstringOf, findAll, typeParametersOf, typeTextOf } from './syntax.ts';

/** Programs pass these on, and do not look inside. */
const opaque = ['ClientPort', 'GuestPort', 'Host', 'LinkBuffers'];

/** More words than this are a list that has its own page, as the error codes have. */
const wordsMax = 20;

type Shape = Pick<Declaration, 'kind'> & Partial<Declaration>;

interface Reader extends Compiler {
  /** The exported type whose declaration a member stands in. */
  readonly ownerOf: (member: Node) => TypeName | undefined;
  /** Whether it is exported as a value, and not only as a type. */
  readonly isValue: (symbol: TypeSymbol) => boolean;
}

export function declarationOf(name: TypeName, symbol: TypeSymbol, reader: Reader): Declaration {
  const node = shownNodesOf(symbol)[0] as Node;
  return {
    ...name,
    ...docstringOf(isVariableDeclaration(node) ? node.parent.parent : node),
    typeParameters: typeParametersOf(node),
    type: [],
    signatures: [],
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

/** `@hidden` marks a signature that is there only for the compiler. */
function shownNodesOf({ declarations }: TypeSymbol): Node[] {
  return declarations
    .map((one) => one.resolve() as Node)
    .filter((node) => !docBefore(node).startsWith('@hidden'));
}

function shapeOf(name: TypeName, symbol: TypeSymbol, node: Node, reader: Reader): Shape {
  if (isFunctionDeclaration(node)) {
    // The last declaration of an overloaded function is its implementation.
    const overloads = shownNodesOf(symbol).slice(0, -1);
    const nodes = overloads.length > 0 ? overloads : [node];
    return { kind: 'function', signatures: nodes.map((one) => signatureOf(one, reader)) };
  }
  if (isVariableDeclaration(node)) {
    return { kind: 'constant', type: typeTextOf(node.type, reader.resolve) };
  }
  if (opaque.includes(name.name)) return { kind: 'object' };
  const type = reader.checker.getDeclaredTypeOfSymbol(symbol);
  if (name.name === 'Message' && type.isUnionType()) {
    return { kind: 'union', variants: messageVariants(node, type, reader.checker) };
  }
  // Its definition names only private types, so its description stands alone.
  if (name.name === 'MessageOf') return { kind: 'alias', type: [] };
  if (isTypeAliasDeclaration(node) && !isTypeLiteralNode(node.type)) {
    return aliasOf(node.type, type, reader);
  }
  if (!isClassDeclaration(node)) return { kind: 'object', ...objectOf(name, type, [], reader) };
  const bases = node.heritageClauses?.flatMap(({ types }) => [...types]) ?? [];
  const makers = reader.isValue(symbol) ? node.members.filter(isConstructorDeclaration) : [];
  const signatures = makers.filter(isPublic).map((maker) => signatureOf(maker, reader));
  return { kind: 'class', ...objectOf(name, type, bases, reader), signatures };
}

/**
 * The members of an object type. Those of another exported type are only named. So is a method of
 * a class that says nothing beyond the interface that it implements.
 */
function objectOf(
  self: TypeName,
  type: Type,
  bases: readonly Node[],
  reader: Reader,
): Partial<Declaration> {
  const { checker } = reader;
  const promised = bases.flatMap((base) => {
    return checker.getPropertiesOfType(checker.getTypeAtLocation(base) as Type).filter(isOwn);
  });
  const members: Member[] = [];
  const inherited = new Map<string, { from: TypeName; names: string[] }>();
  const properties = checker.getPropertiesOfType(type);
  for (const property of properties.filter(isOwn)) {
    const own = shownNodesOf(property)[0];
    // The compiler calls `Symbol.dispose` `__@dispose@123`.
    if (own === undefined || !isPublic(own) || property.name.startsWith('__@')) continue;
    const base = promised.findLast(({ name }) => name === property.name)?.declarations[0];
    const node = docBefore(own) === '' ? (base?.resolve() ?? own) : own;
    const from = reader.ownerOf(node) ?? self;
    const names = [...(inherited.get(from.key)?.names ?? []), property.name];
    if (from.key !== self.key) inherited.set(from.key, { from, names });
    else members.push({ ...propertyOf(property, own, reader), ...docstringOf(node) });
  }
  const has = (name: string): boolean => properties.some((one) => one.name.startsWith(name));
  const disposal = has('__@asyncDispose') ? 'await using' : has('__@dispose') ? 'using' : undefined;
  return { members, inherited: [...inherited.values()], disposal };
}

/** A union is listed by its variants if they are objects or have docstrings. */
function aliasOf(node: TypeNode, type: Type, reader: Reader): Shape {
  const parts = factorsOf(node);
  const union = parts.find(isUnionTypeNode);
  const variants = union ? variantsOf(union, reader) : [];
  if (variants.some(({ doc, fields }) => doc !== '' || fields.length > 0)) {
    const shared = parts.filter((part) => part !== union);
    return { kind: 'union', variants, members: shared.flatMap((part) => fieldsOf(part, reader)) };
  }
  // Words that the compiler takes from a list, or from another type, are spelt out.
  const all = type.isUnionType() ? type.getTypes() : [];
  const words = all.flatMap((one) => (one.isStringLiteralType() ? `'${one.value}'` : []));
  const isComputed = !union?.types.every(isLiteralTypeNode);
  if (isComputed && words.length > 0 && words.length === all.length) {
    return { kind: 'alias', type: words.length > wordsMax ? [] : [words.toSorted().join(' | ')] };
  }
  const isProgram = findAll(node, isMappedTypeNode).length > 0 || isConditionalTypeNode(node);
  return { kind: 'alias', type: isProgram ? [] : typeTextOf(node, reader.resolve) };
}

function variantsOf(union: UnionTypeNode, reader: Reader): Variant[] {
  // The docstring of a variant stands before its bar. The formatter puts the first one before a
  // parenthesis.
  const start = (isParenthesizedTypeNode(union.parent) ? union.parent : union).getFullStart();
  return union.types.map((node, at) => ({
    ...docstringOf(node, union.types[at - 1]?.getEnd() ?? start),
    type: typeTextOf(node, reader.resolve),
    fields: factorsOf(node).some(hasFields) ? fieldsOf(node, reader) : [],
  }));
}

function hasFields(node: TypeNode): boolean {
  return isTypeLiteralNode(node) && node.members.length > 0;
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
