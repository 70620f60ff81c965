/**
 * The code of the threads. The package has these files, and embeds the code (`embedded.js`).
 *
 *     workers/replica-bundle.js   a node: `balsa/worker`, and the script of the default threads
 *     workers/replica-start.cjs   starts a thread from that script
 *     workers/gateway-bundle.cjs  the gateway for other processes
 *     workers/router-bundle.cjs   the router, which applies network faults
 */
import { readFileSync } from 'node:fs';
import { modulePart } from '../src/replica/node/node-script.ts';
import { bundle, commonJs, published } from './bundle.js';

/** @typedef {import('esbuild').BuildOptions} BuildOptions */

/**
 * The file of a node is a function, and an end that calls it and makes the file an ES module.
 * `src/replica/node/node-script.ts` leaves that end out, and has a script.
 * @type {BuildOptions}
 */
const nodeFile = {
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
 * Writes these files into a folder. Resolves to the packages that each thread contains.
 * @param {string} folder
 * @param {(module: string) => string} fileOf Finds a module, given its path without an extension.
 */
export async function buildThreads(folder, fileOf) {
  const build = (module, name, options) => {
    const files = { entryPoints: [fileOf(module)], outfile: `${folder}/workers/${name}` };
    return bundle({ ...published, format: 'cjs', ...options, ...files });
  };
  const [node, gateway, router] = await Promise.all([
    build('src/replica/node/node', 'replica-bundle.js', nodeFile),
    build('workers/gateway', 'gateway-bundle.cjs'),
    build('workers/router', 'router-bundle.cjs'),
    build('workers/replica-start', 'replica-start.cjs', commonJs),
  ]);
  return { node, gateway, router };
}

/**
 * The code of a thread that starts from a data URL. Stack traces show `name` instead of that URL.
 * @param {string} path
 * @param {string} name
 */
export function threadText(path, name) {
  return `${withoutMap(path)}//# sourceURL=${name}\n`;
}

/** @param {string} path */
export function withoutMap(path) {
  return readFileSync(path, 'utf8').replace(/^\/\/# sourceMappingURL=.*\n?$/m, '');
}
