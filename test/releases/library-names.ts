/**
 * The public names of the library, as the compiler sees them.
 *
 *     export balsa createCluster                 a value
 *     type balsa ClusterOptions                  a type
 *     member balsa ClusterOptions.restart        a member, an option, or a field of a result
 *     member balsa Store.get(1)                  the second parameter; `()` is the result
 *     value balsa ClusterEvent.kind node-down    a word: an event, an error code, a choice
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  API,
  type Checker,
  ModifierFlags,
  type Project,
  SignatureKind,
  SymbolFlags,
  type Type,
  type Symbol as TypeSymbol,
} from 'typescript/sync';
import { entryFiles } from '../../build/reference/types/library.ts';
import { docBefore } from '../../build/reference/types/syntax.ts';

/** Types that applications only pass on, and whose members are not public. */
const opaque = ['ClientPort', 'GuestPort', 'Layout'];

/** `listed`: the names that are known already. Their paths are followed into exported types. */
export async function libraryNames(root: string, listed: readonly string[]): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const names = Object.keys(exports).map((entry) => `entry balsa${entry.slice(1)}`);
  const api = new API({ cwd: root });
  try {
    const snapshot = api.createSnapshot({ openProjects: [join(root, 'tsconfig.json')] });
    const [{ program, checker }] = snapshot.getProjects() as [Project];
    const roots: (readonly [path: string, type: Type])[] = [];
    for (const [entry, file] of Object.entries(entryFiles)) {
      const values = await import(pathToFileURL(join(root, `${file}.ts`)).href);
      const source = program.getSourceFile(join(root, `${file}.ts`));
      const module = source && checker.getSymbolAtLocation(source);
      for (const exported of module ? checker.getExportsOfModule(module) : []) {
        const path = `${entry} ${exported.name}`;
        const isAlias = exported.flags & SymbolFlags.Alias;
        const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
        if (exported.name in values) {
          names.push(`export ${path}`);
          roots.push([path, checker.getTypeOfSymbol(symbol) as Type]);
        }
        if (symbol.flags & SymbolFlags.Type) {
          names.push(`type ${path}`);
          roots.push([path, checker.getDeclaredTypeOfSymbol(symbol)]);
        }
      }
    }
    const walk = new TypeWalk(checker, { exported: roots.map(([, type]) => type), listed });
    for (const [path, type] of roots) walk.visit(type, path, []);
    return [...names, ...walk.names];
  } finally {
    api.close();
  }
}

/** Lists what can be reached from a type. An exported type is listed under its own name only. */
class TypeWalk {
  readonly names = new Set<string>();
  readonly #checker: Checker;
  readonly #exported: ReadonlySet<TypeSymbol | Type | undefined>;
  /** Paths below which something is listed, for a type that was exported only later. */
  readonly #followed: ReadonlySet<string>;
  readonly #listed: ReadonlySet<string>;

  constructor(checker: Checker, known: { exported: readonly Type[]; listed: readonly string[] }) {
    this.#checker = checker;
    this.#exported = new Set(known.exported.map(identityOf));
    this.#listed = new Set(known.listed);
    this.#followed = new Set(known.listed.flatMap(pathsAbove));
  }

  visit(type: Type | undefined, path: string, above: readonly Type[]): void {
    if (type === undefined || above.includes(type)) return;
    const checker = this.#checker;
    const symbol = type.getSymbol();
    if (opaque.includes(symbol?.name ?? '')) return;
    if (type.isStringLiteralType()) return void this.names.add(`value ${path} ${type.value}`);
    // A class that is not exported is a part of the implementation.
    const isElsewhere = this.#exported.has(identityOf(type)) || isOwnClass(symbol);
    if (above.length > 0 && isElsewhere && !this.#followed.has(path)) return;
    const visit = (part: Type | undefined, step = ''): void =>
      this.visit(part, path + step, [...above, type]);
    if (type.isUnionType()) {
      for (const part of type.getTypes()) visit(part);
    } else if (type.isTypeReference() && !isOwn(symbol)) {
      // For a promise, an array or a map, list the type of its contents.
      for (const part of checker.getTypeArguments(type)) visit(part);
    } else if (type.isObjectType() || type.isIntersectionType()) {
      for (const [step, member] of this.#membersOf(type, path)) {
        if (member === undefined || step !== '()') this.names.add(`member ${path}${step}`);
        visit(member, step);
      }
      for (const { valueType } of checker.getIndexInfosOfType(type)) visit(valueType, '[]');
    }
  }

  *#membersOf(
    type: Type,
    path: string,
  ): Generator<readonly [step: string, type: Type | undefined]> {
    const checker = this.#checker;
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of checker.getSignaturesOfType(type, kind)) {
        for (const [at, parameter] of signature.getParameters().entries()) {
          yield [`(${at})`, checker.getTypeOfSymbol(parameter)];
        }
        yield ['()', checker.getReturnTypeOfSignature(signature)];
      }
    }
    for (const member of checker.getPropertiesOfType(type).filter(isPublic)) {
      // A member that a release offered stays listed, even if it is internal now.
      if (isInternal(member) && !this.#listed.has(`member ${path}.${member.name}`)) continue;
      // The compiler calls `Symbol.dispose` `__@dispose@123`.
      yield [`.${member.name.replace(/^__(@\w+)@\d+$/, '$1')}`, checker.getTypeOfSymbol(member)];
    }
  }
}

/** An identity that is the same for all uses of a generic type. */
function identityOf(type: Type): TypeSymbol | Type {
  const symbol = type.getAliasSymbol() ?? type.getSymbol();
  return symbol !== undefined && isOwn(symbol) && !isAnonymous(symbol) ? symbol : type;
}

function isAnonymous({ flags }: TypeSymbol): boolean {
  return (flags & (SymbolFlags.TypeLiteral | SymbolFlags.ObjectLiteral)) !== 0;
}

/** `member balsa A.b(0).c` gives `balsa A`, `balsa A.b` and `balsa A.b(0)`. */
function pathsAbove(line: string): string[] {
  const [kind, entry, path = ''] = line.split(' ');
  const ends = Array.from(path.matchAll(/[.([]/g), ({ index }) => index);
  if (kind === 'value') ends.push(path.length);
  return ends.map((end) => `${entry} ${path.slice(0, end)}`);
}

function isOwn(symbol: TypeSymbol | undefined): boolean {
  return symbol?.declarations.some(({ path }) => !/node_modules|^bundled:/.test(path)) === true;
}

function isOwnClass(symbol: TypeSymbol | undefined): boolean {
  return symbol !== undefined && (symbol.flags & SymbolFlags.Class) !== 0 && isOwn(symbol);
}

function isInternal({ valueDeclaration }: TypeSymbol): boolean {
  const node = valueDeclaration?.resolve();
  return node !== undefined && docBefore(node).includes('@internal');
}

function isPublic(member: TypeSymbol): boolean {
  if (member.name.includes('#') || member.name === 'prototype') return false;
  // A field of a mapped type may have no declaration.
  if (member.declarations.length > 0 && !isOwn(member)) return false;
  const node: { readonly kind: number; readonly modifierFlags?: number } | undefined =
    member.valueDeclaration?.resolve();
  return ((node?.modifierFlags ?? 0) & ModifierFlags.NonPublicAccessibilityModifier) === 0;
}
