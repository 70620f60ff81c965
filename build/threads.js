/**
 * The code of the threads. The package has these files, and embeds the code (`embedded.js`).
 *
 *     workers/replica-bundle.js   a node: `balsa/worker`, and the script of the default threads
 *     workers/replica-start.cjs   starts a thread from that script
 *     workers/gateway-bundle.cjs  the gateway for other processes
 *     workers/router-bundle.cjs   the router, which applies network faults
 */
import { readFileSync } from 'node:fs';
import { modulePart } from '../dist/src/replica/node/node-script.js';
import { bundle, commonJs, published } from './bundle.js';

/** @typedef {import('esbuild').BuildOptions} BuildOptions */

/**
 * The file of a node is a function, and an end that calls it and makes the file an ES module.
 * `src/replica/node/node-script.ts` leaves that end out, and has a script.
 * @type {BuildOptions}
 */
const nodeFile = {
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

/** @param {string} folder */
export async function buildNode(folder) {
  await bundle({
    ...published,
    ...commonJs,
    entryPoints: ['dist/workers/replica-start.js'],
    outfile: `${folder}/workers/replica-start.cjs`,
  });
  return bundle({ ...published, ...nodeFile, outfile: `${folder}/workers/replica-bundle.js` });
}

/**
 * @param {string} folder
 * @param {'gateway' | 'router'} name
 */
export function buildThread(folder, name) {
  return bundle({
    ...published,
    format: 'cjs',
    entryPoints: [`dist/workers/${name}.js`],
    outfile: `${folder}/workers/${name}-bundle.cjs`,
  });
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
