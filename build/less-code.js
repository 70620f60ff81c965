/**
 * Plugins that keep the bundles short, because parsing them is the largest part of a cluster's
 * startup. Names and indentation stay, so stack traces and the scripts themselves remain readable.
 */
import { readFileSync } from 'node:fs';
import { transform } from 'esbuild';

/** @typedef {import('esbuild').Plugin} Plugin */

/**
 * Lets esbuild drop the import of a Node.js module if no remaining code uses it.
 * @type {Plugin}
 */
const withoutUnusedBuiltins = {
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

/** The results of `shorten`, which all bundles share. @type {Map<string, Promise<string>>} */
const shortened = new Map();

/**
 * Loads the compiled modules without their comments, and with one copy of the helper functions.
 * @type {Plugin}
 */
const withShortModules = {
  name: 'short-modules',
  setup({ onLoad, onResolve }) {
    onLoad({ filter: /\.cache[\\/]compiled[\\/].*\.js$/ }, async ({ path }) => {
      if (!shortened.has(path)) shortened.set(path, shorten(path));
      return { contents: await shortened.get(path) };
    });
    // The helpers have no source file, so source maps attribute them to this one.
    onResolve({ filter: /^using-helpers$/ }, () => ({ path: import.meta.filename }));
    onLoad({ filter: /less-code\.js$/ }, () => {
      const map = inlineMap('{"version":3,"sources":["less-code.js"],"mappings":"AAAA"}');
      return { contents: `${helperCode}\nexport ${helperNames};\n${map}` };
    });
  },
};

/** @type {readonly Plugin[]} */
export const lessCode = [withoutUnusedBuiltins, withShortModules];

/** @param {string} path */
async function shorten(path) {
  const source = readFileSync(path, 'utf8').replace(helpers, (copy) => {
    helperCode = copy.replaceAll(/\(this && this\.\w+\) \|\| /g, '');
    // The blank lines keep the source map valid.
    return `import ${helperNames} from 'using-helpers';${copy.replace(/.+/g, '')}`;
  });
  // The bundlers of users need these comments.
  if (source.includes('/* webpack')) return source;
  // esbuild drops comments only together with the whitespace. The bundle is indented again.
  const map = inlineMap(readFileSync(`${path}.map`, 'utf8'));
  const mapped = source.replace(/^\/\/# sourceMappingURL=.*$/m, map);
  const options = { minifyWhitespace: true, sourcemap: 'inline', sourcesContent: false };
  return (await transform(mapped, options)).code;
}

/** @param {string} json */
function inlineMap(json) {
  return `//# sourceMappingURL=data:application/json;base64,${Buffer.from(json).toString('base64')}`;
}
