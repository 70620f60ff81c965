/**
 * The types of the package, for ES modules and for CommonJS.
 *
 *     lib/types/         the declarations that the entries need, marked as CommonJS
 *     lib/src/NAME.d.ts  an entry for `import`; it only exports from lib/types/
 *     lib/src/NAME.d.cts the same for `require`
 *
 * Both kinds of module can import CommonJS, so one set of declarations serves both. With two sets,
 * TypeScript would refuse a `Cluster` of one where the other is expected: it has private fields.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { compiledFolder } from './compile.ts';

const relativeImport = /(?<=(?:from |import ?\(?)['"])\.\.?\/[^'"]+\.js(?=['"])/g;

/** @param entries The module below src/ for each name. */
export function writeDeclarations(entries: Record<string, string>): void {
  const needed = new Set<string>();
  for (const [name, module] of Object.entries(entries)) {
    const text = read(module).replace(relativeImport, (specifier) => {
      const imported = resolve(module, specifier);
      needed.add(imported);
      return `../types/${imported}`;
    });
    for (const extension of ['d.ts', 'd.cts']) write(`lib/src/${name}.${extension}`, text);
  }
  // A loop over a set also visits what is added meanwhile.
  for (const module of needed) {
    const text = read(module);
    write(`lib/types/${declarationOf(module)}`, text);
    const code = text.replace(/\/\*\*.*?\*\//gs, '');
    for (const [specifier] of code.matchAll(relativeImport)) needed.add(resolve(module, specifier));
  }
  write('lib/types/package.json', '{ "type": "commonjs" }\n');
  // A program points at `balsa/worker`, and imports nothing from it.
  write('lib/workers/replica-bundle.d.ts', 'export {};\n');
}

function declarationOf(module: string): string {
  return module.replace(/\.js$/, '.d.ts');
}

function read(module: string): string {
  return readFileSync(`${compiledFolder}/src/${declarationOf(module)}`, 'utf8');
}

function resolve(importer: string, specifier: string): string {
  return posix.join(posix.dirname(importer), specifier);
}

function write(path: string, text: string): void {
  mkdirSync(posix.dirname(path), { recursive: true });
  writeFileSync(path, text);
}
