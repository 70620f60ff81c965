/**
 * Lets ava run `dist/test/x.test.js` for `test/x.test.ts`.
 *
 * `@ava/typescript` does it too, but every test file then loads a library that starts processes:
 * 0.2 s for each.
 */
const { relative, resolve } = require('node:path');
const { pathToFileURL } = require('node:url');

// ava waits for what a test file exports.
require.extensions['.ts'] = (module, file) => {
  const compiled = resolve('dist', relative('.', file)).replace(/ts$/, 'js');
  module.exports = import(pathToFileURL(compiled).href);
};
