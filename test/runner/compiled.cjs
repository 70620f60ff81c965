/**
 * Lets ava run `dist/test/x.test.js` for `test/x.test.ts`.
 *
 * `@ava/typescript` does it too, but every test file then loads a library that starts processes:
 * 0.2 s for each.
 */
const { existsSync } = require('node:fs');
const { relative, resolve } = require('node:path');
const { pathToFileURL } = require('node:url');
const { lastFileOfPackage } = require('../../build/sources.js');
const { needsPackage } = require('./needs-package.js');
const { rebuild } = require('./rebuild.js');

/** @param {{ withPackage: boolean }} wanted */
function build(wanted) {
  if (!rebuild(wanted)) throw new Error('the build has failed; its errors are above');
}

/**
 * ava calls this in each process.
 * @param {{ withPackage: boolean }} [wanted] What to build first.
 */
module.exports = (wanted) => {
  if (wanted) build(wanted);
};

// ava waits for what a test file exports.
require.extensions['.ts'] = (module, file) => {
  const compiled = resolve('dist', relative('.', file)).replace(/ts$/, 'js');
  if (!existsSync(lastFileOfPackage) && needsPackage(compiled)) build({ withPackage: true });
  module.exports = import(pathToFileURL(compiled).href);
};
