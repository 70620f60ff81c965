/**
 * Stands for `src/cluster/thread-text.ts` in the CommonJS of the package. Bundlers follow the
 * `require`. Node.js gets there only if files are missing.
 */
// biome-ignore lint/correctness/useImportExtensions: the file keeps its extension in the package.
exports.threadText = (name) => require('./thread-code.cjs')[name];
