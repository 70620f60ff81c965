/**
 * Stands for `@grpc/grpc-js` under two conditions of `#grpc` in package.json.
 *
 * - With `noExternals`, Nitro fails at an import that it cannot resolve, even within `try`. It first
 *   asks Rollup, whose condition `module` leads to the package if that is installed. Then it tries
 *   again with both `import` and `require`, and that leads here.
 * - webpack applies its option `externals` to the name in the code, so it must see the real one.
 */
try {
  // webpack joins the parts. Rollup does not, and so does not look for the package again.
  module.exports = require('@grpc/' + 'grpc-js');
} catch (cause) {
  throw new Error('the bundle does not contain it', { cause });
}
