/** Asks the compiler for all exports of the package, and for the types that they name. */
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Node, SourceFile } from 'typescript/ast';
import {
  API,
  type Checker,
  type Project,
  SymbolFlags,
  type Symbol as TypeSymbol,
} from 'typescript/sync';
import { entries as listed } from '../../entries.ts';
import { declarationOf, isOwn } from './declaration.ts';
import type { Declaration, Entry, Library, TypeName } from './model.ts';
import { docOfFile, typeParametersOf } from './syntax.ts';

/** The source of each entry of the package, by the name that programs import. */
export const entryFiles: Readonly<Record<string, string>> = Object.fromEntries(
  listed.map(({ specifier, module }) => [specifier, `src/${module}`]),
);

/** Parts of a type that the reference shows as a whole. */
const unlisted = ['ReceivedLoad'];

export async function readLibrary(root: string): Promise<Library> {
  const api = new API({ cwd: root });
  try {
    // A project of the entries alone: the compiler need not read the tests and the commands.
    const project = join(root, 'build/reference/types/entries.json');
    const snapshot = api.createSnapshot({ openProjects: [project] });
    const [{ program, checker }] = snapshot.getProjects() as [Project];
    const symbols = new Symbols(root, checker);
    const entries = new Map<string, Entry>();
    for (const [name, file] of Object.entries(entryFiles)) {
      const source = program.getSourceFile(join(root, `${file}.ts`)) as SourceFile;
      const module = await import(pathToFileURL(join(root, `${file}.ts`)).href);
      // Skip the default export: the module also exports that value under a name.
      const values = new Set(Object.keys(module).filter((key) => key !== 'default'));
      entries.set(name, {
        doc: docOfFile(source.text),
        exports: symbols.addExports(source, values),
        values,
      });
    }
    return { entries, declarations: symbols.readAll() };
  } finally {
    api.close();
  }
}

/** The symbols to describe. Reading one adds the types that it names. */
class Symbols {
  readonly #root: string;
  readonly #checker: Checker;
  readonly #found = new Map<TypeSymbol, TypeName>();
  readonly #exported = new Set<TypeSymbol>();
  readonly #values = new Set<TypeSymbol>();

  constructor(root: string, checker: Checker) {
    this.#root = root;
    this.#checker = checker;
  }

  /** Returns the keys of the exports of a module, by their names. */
  addExports(source: SourceFile, values: ReadonlySet<string>): Map<string, string> {
    const module = this.#checker.getSymbolAtLocation(source) as TypeSymbol;
    const keys = this.#checker.getExportsOfModule(module).flatMap((exported) => {
      const symbol = this.#original(exported);
      if (values.has(exported.name)) this.#values.add(symbol);
      // `export type *` also passes on functions, which no program can call then.
      else if ((symbol.flags & SymbolFlags.Type) === 0) return [];
      this.#exported.add(symbol);
      return [[exported.name, this.#add(symbol).key] as const];
    });
    return new Map(keys.sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  readAll(): Map<string, Declaration> {
    const reader = {
      checker: this.#checker,
      resolve: (name: Node) => this.#resolve(name),
      ownerOf: (member: Node) => this.#ownerOf(member),
      isValue: (symbol: TypeSymbol) => this.#values.has(symbol),
    };
    const declarations = new Map<string, Declaration>();
    // The loop also visits what is added while it runs.
    for (const [symbol, name] of this.#found) {
      declarations.set(name.key, declarationOf(name, symbol, reader));
    }
    return declarations;
  }

  #resolve(name: Node): TypeName | undefined {
    const symbol = this.#symbolAt(name);
    if (symbol === undefined || !isOwn(symbol) || unlisted.includes(symbol.name)) return undefined;
    // A class that is not exported is a part of the implementation.
    // So is a generic alias, which computes types.
    const isAlias = (symbol.flags & SymbolFlags.TypeAlias) !== 0;
    const isPlainAlias =
      isAlias && typeParametersOf(symbol.declarations[0]?.resolve() as Node) === '';
    const isType = isPlainAlias || (symbol.flags & SymbolFlags.Interface) !== 0;
    return isType || this.#exported.has(symbol) ? this.#add(symbol) : undefined;
  }

  #ownerOf(member: Node): TypeName | undefined {
    const { name } = member.parent as { readonly name?: Node };
    const symbol = name && this.#symbolAt(name);
    return symbol && this.#exported.has(symbol) ? this.#add(symbol) : undefined;
  }

  #symbolAt(name: Node): TypeSymbol | undefined {
    const symbol = this.#checker.getSymbolAtLocation(name);
    return symbol && this.#original(symbol);
  }

  #original(symbol: TypeSymbol): TypeSymbol {
    return symbol.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
  }

  #add(symbol: TypeSymbol): TypeName {
    const known = this.#found.get(symbol);
    if (known !== undefined) return known;
    const file = symbol.declarations[0]?.resolve()?.getSourceFile().fileName ?? '';
    const name = { name: symbol.name, key: `${relative(this.#root, file)} ${symbol.name}` };
    this.#found.set(symbol, name);
    return name;
  }
}
