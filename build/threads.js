/**
 * The code of the threads. The package has it once as files, and as text for each kind of module.
 *
 *     workers/replica-bundle.js   a node: `balsa/worker`, and the script of the default threads
 *     workers/replica-start.cjs   starts a thread from that script
 *     workers/gateway-bundle.cjs  the gateway for other processes
 *     src/thread-*.cjs            node and gateway as text, for programs that are bundled
 *
 * The ES modules have those texts in themselves, because plain Rollup cannot import CommonJS.
 */
import { readFileSync } from 'node:fs';
import { modulePart } from '../dist/src/replica/node/node-script.js';

/** @typedef {import('esbuild').BuildOptions} BuildOptions */

/**
 * The file of a node is a function, and an end that calls it and makes the file an ES module.
 * `src/replica/node/node-script.ts` leaves that end out, and has a script.
 * @type {BuildOptions}
 */
export const nodeFile = {
  entryPoints: ['dist/src/replica/node/node.js'],
  format: 'cjs',
  banner: { js: "(function (module, require, importModule) { 'use strict';" },
  footer: {
    js: `})
${modulePart.start}
(node = {}, process.getBuiltinModule);
var node;
// A thread that wants to run the node itself imports this file with #here behind its URL.
export const startHere = node.exports.startNode;
if (!import.meta.url.endsWith('#here')) await node.exports.runNode();
${modulePart.end}`,
  },
};

/**
 * Makes the library take the texts from the files of `textFiles`. It must lie in the same folder.
 * @type {import('esbuild').Plugin}
 */
export const withThreadTexts = {
  name: 'thread-texts',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/thread-text\.c?js$/ }, () => {
      return { path: './thread-text.cjs', external: true };
    });
  },
};

/**
 * Call it when the threads are in lib/.
 * @returns {BuildOptions}
 */
export function textFiles() {
  return {
    entryPoints: ['build/threads/thread-text.cjs', 'build/threads/thread-code.cjs'],
    outdir: 'lib/src',
    outExtension: { '.js': '.cjs' },
    format: 'cjs',
    bundle: false,
    // Node.js prints the line of an uncaught error.
    lineLimit: 400,
    define: {
      NODE_THREAD: textOf('lib/workers/replica-bundle.js', 'balsa-node-thread'),
      GATEWAY_THREAD: textOf('lib/workers/gateway-bundle.cjs', 'balsa-gateway-thread'),
    },
  };
}

/**
 * The code of a thread as a string literal. Stack traces show `name` instead of its data URL.
 * @param {string} path
 * @param {string} name
 */
function textOf(path, name) {
  return JSON.stringify(`${withoutMap(path)}//# sourceURL=${name}\n`);
}

/** @param {string} path */
export function withoutMap(path) {
  return readFileSync(path, 'utf8').replace(/^\/\/# sourceMappingURL=.*\n?$/m, '');
}
