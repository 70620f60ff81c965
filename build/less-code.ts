/**
 * Plugins that keep the bundles short, because parsing them is the largest part of a cluster's
 * startup. Names and indentation stay, so stack traces and the scripts themselves remain readable.
 */

import { readFileSync } from 'node:fs';
import type { Plugin } from 'esbuild';
import { transform } from 'esbuild';
import { withDirectImports } from './direct-imports.ts';

/** Lets esbuild drop the import of a Node.js module if no remaining code uses it. */
const withoutUnusedBuiltins: Plugin = {
  name: 'without-unused-builtins',
  setup({ onResolve }) {
    onResolve({ filter: /^node:/ }, ({ path }) => ({ path, external: true, sideEffects: false }));
  },
};

/**
 * The two functions that the compiler copies into each file with a `using` declaration. The package
 * cannot contain that syntax, because many bundlers of users don't parse it. Don't let esbuild lower
 * it instead: in a loop, its code throws the error of an earlier iteration again.
 */
const helpers = /^var __addDisposableResource = .*?^var __disposeResources = .*?^}\);$/ms;
const helperNames = '{ __addDisposableResource, __disposeResources }';
let helperCode = '';

/** The results of `shorten`, which all bundles share. */
const shortened: Map<string, Promise<string>> = new Map();

/**
 * Loads the compiled modules without their comments, and with one copy of the helper functions.
 */
const withShortModules: Plugin = {
  name: 'short-modules',
  setup({ onLoad, onResolve }) {
    onLoad({ filter: /\.cache[\\/]compiled[\\/].*\.js$/ }, async ({ path }) => {
      return { contents: await shortened.getOrInsertComputed(path, shorten) };
    });
    // The helpers have no source file, so source maps attribute them to this one.
    onResolve({ filter: /^using-helpers$/ }, () => ({ path: import.meta.filename }));
    onLoad({ filter: /less-code\.ts$/ }, () => {
      const map = inlineMap('{"version":3,"sources":["less-code.ts"],"mappings":"AAAA"}');
      return { contents: `${helperCode}\nexport ${helperNames};\n${map}` };
    });
  },
};

export const lessCode: readonly Plugin[] = [withoutUnusedBuiltins, withShortModules];

async function shorten(path: string): Promise<string> {
  const source = withDirectImports(readFileSync(path, 'utf8'), path).replace(helpers, (copy) => {
    helperCode = copy.replaceAll(/\(this && this\.\w+\) \|\| /g, '');
    // The blank lines keep the source map valid.
    return `import ${helperNames} from 'using-helpers';${copy.replace(/.+/g, '')}`;
  });
  // The bundlers of users need these comments.
  if (source.includes('/* webpack')) return source;
  // esbuild drops comments only together with the whitespace. The bundle is indented again.
  const map = inlineMap(readFileSync(`${path}.map`, 'utf8'));
  const mapped = source.replace(/^\/\/# sourceMappingURL=.*$/m, map);
  const options = { minifyWhitespace: true, sourcemap: 'inline', sourcesContent: false } as const;
  return (await transform(mapped, options)).code;
}

function inlineMap(json: string): string {
  return `//# sourceMappingURL=data:application/json;base64,${Buffer.from(json).toString('base64')}`;
}
