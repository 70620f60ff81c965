/**
 * Stands for `src/cluster/thread-text.ts` in the package. It is CommonJS, so that both kinds of
 * module share it. Bundlers follow the `require`. Node.js gets there only if files are missing.
 */
// biome-ignore lint/correctness/useImportExtensions: the file keeps its extension in the package.
exports.threadText = (name) => require('./thread-code.cjs')[name];
