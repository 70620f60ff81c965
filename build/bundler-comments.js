/**
 * Keeps the comments that tell the bundlers of users to leave an import alone. esbuild drops them
 * with the white space. So a name stands in for them, of the same length, for the source maps.
 */
import { readFileSync } from 'node:fs';

const call = 'import(/* webpackIgnore: true */ /* @vite-ignore */ ';
const standIn = `${'IGNORED_IMPORT'.padEnd(call.length - 1, '_')}(`;

/** @type {import('esbuild').Plugin} */
export const hideBundlerComments = {
  name: 'bundler-comments',
  setup({ onLoad }) {
    onLoad({ filter: /actor[\\/]host\.js$/ }, ({ path }) => {
      return { contents: readFileSync(path, 'utf8').replaceAll(call, standIn) };
    });
  },
};

/** @param {string} text */
export function restoreBundlerComments(text) {
  return text.replaceAll(standIn, call);
}
