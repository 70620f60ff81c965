/** Reads fields, methods and parameters from their declarations. */
import {
  isIdentifier,
  isIndexedAccessTypeNode,
  isTypeLiteralNode,
  type Node,
  SyntaxKind,
} from 'typescript/ast';
import {
  type Checker,
  ModifierFlags,
  SignatureKind,
  SymbolFlags,
  type Symbol as TypeSymbol,
} from 'typescript/sync';
import type { Member, Signature } from './model.ts';
import {
  docBefore,
  docstringOf,
  findAll,
  type Resolver,
  typeParametersOf,
  typeTextOf,
} from './syntax.ts';

export interface Compiler {
  readonly checker: Checker;
  readonly resolve: Resolver;
}

/** The parts that the nodes of fields, methods, functions and parameters share. */
interface Declared extends Node {
  readonly name?: Node;
  readonly type?: Node;
  readonly parameters?: readonly Declared[];
  readonly modifierFlags?: number;
  readonly initializer?: Node;
  readonly questionToken?: Node;
  readonly postfixToken?: Node;
  readonly dotDotDotToken?: Node;
}

/**
 * Whether programs may use it. `@internal` marks what is public only for other modules, and
 * `@hidden` a signature that is there only for the compiler.
 */
export function isPublic(node: Declared): boolean {
  const isHidden = ((node.modifierFlags ?? 0) & ModifierFlags.NonPublicAccessibilityModifier) !== 0;
  return (
    !isHidden && !node.name?.getText().startsWith('#') && !/@internal|@hidden/.test(docBefore(node))
  );
}

/** A property of a type. Its symbol knows whether `Partial` or `Required` was applied. */
export function propertyOf(symbol: TypeSymbol, node: Declared, compiler: Compiler): Member {
  const isOptional = (symbol.flags & SymbolFlags.Optional) !== 0;
  const member = { ...memberOf(node, compiler), name: symbol.name, isOptional };
  if (node.type === undefined || !isIndexedAccessTypeNode(node.type)) return member;
  // `get: Client['get']` is shown as the method that it names.
  const type = compiler.checker.getTypeOfSymbol(symbol);
  const [signature] = type ? compiler.checker.getSignaturesOfType(type, SignatureKind.Call) : [];
  const method = signature?.declaration?.resolve();
  if (method === undefined) return member;
  return { ...member, type: [], signature: signatureOf(method, compiler) };
}

export function signatureOf(node: Declared, compiler: Compiler): Signature {
  return {
    ...docstringOf(node),
    typeParameters: typeParametersOf(node),
    parameters: (node.parameters ?? [])
      .map((parameter) => memberOf(parameter, compiler))
      // A caller does not pass `this`.
      .filter(({ name }) => name !== 'this'),
    result: typeTextOf(node.type, compiler.resolve),
  };
}

function memberOf(node: Declared, compiler: Compiler): Member {
  const isParameter = node.kind === SyntaxKind.Parameter;
  const name = node.name && isIdentifier(node.name) ? node.name.text : nameByType(node);
  const mark = isParameter ? (node.questionToken ?? node.initializer) : node.postfixToken;
  const head = {
    name: node.dotDotDotToken ? `...${name}` : name,
    ...docstringOf(node),
    isOptional: mark !== undefined,
  };
  if (node.kind === SyntaxKind.MethodDeclaration || node.kind === SyntaxKind.MethodSignature) {
    return { ...head, type: [], fields: [], signature: signatureOf(node, compiler) };
  }
  const type = node.type ? typeTextOf(node.type, compiler.resolve) : inferredType(node, compiler);
  // `{}` only makes the options optional, and a private field says nothing to a caller.
  const standard = isParameter
    ? node.initializer?.getText().replace(/^\{\}$|^this\..*/, '')
    : undefined;
  return { ...head, type, standard, fields: fieldsIn(node.type, compiler) };
}

/** A parameter that is taken apart has no name. A `DownNotice` is called `notice`. */
function nameByType({ type }: Declared): string {
  return /([A-Z][a-z]+)$/.exec(type?.getText() ?? '')?.[1]?.toLowerCase() ?? 'options';
}

function inferredType({ name }: Declared, { checker }: Compiler): string[] {
  const type = name && checker.getTypeAtLocation(name);
  return [type ? checker.typeToString(type) : 'unknown'];
}

function fieldsIn(type: Node | undefined, compiler: Compiler): Member[] {
  const [literal] = type ? findAll(type, isTypeLiteralNode) : [];
  const fields = literal?.members.map((field) => memberOf(field, compiler)) ?? [];
  return fields.some(({ doc }) => doc !== '') ? fields : [];
}
