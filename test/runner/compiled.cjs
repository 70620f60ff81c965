/**
 * Builds what `test/x.test.ts` needs, and lets ava run `dist/test/x.test.js` for it.
 *
 * `@ava/typescript` does it too, but every test file then loads a library that starts processes:
 * 0.2 s for each.
 */
const { relative, resolve } = require('node:path');
const { pathToFileURL } = require('node:url');
const { rebuild } = require('./rebuild.js');

/** @param {string[]} flags */
function build(...flags) {
  if (!rebuild(...flags)) throw new Error('the build has failed; its errors are above');
}

/**
 * ava calls this in each process.
 * @param {{ buildsAll?: boolean }} options
 */
module.exports = ({ buildsAll } = {}) => {
  if (buildsAll) build();
};

// ava waits for what a test file exports.
require.extensions['.ts'] = (module, file) => {
  const compiled = resolve('dist', relative('.', file)).replace(/ts$/, 'js');
  const load = (path) => import(pathToFileURL(path).href);
  build('--for', compiled);
  module.exports = load('dist/test/runner/property-seed.js').then(() => load(compiled));
};
