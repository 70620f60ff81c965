/**
 * The code of the threads. The package has these files, and embeds the code (`embedded.ts`).
 *
 *     workers/replica-bundle.js   a node: `balsa/worker`, and the script of the default threads
 *     workers/replica-start.cjs   starts a thread from that script
 *     workers/gateway-bundle.cjs  the gateway for other processes
 *     workers/router-bundle.cjs   the router, which applies network faults
 */
import { readFileSync } from 'node:fs';
import type { BuildOptions } from 'esbuild';
import { modulePart } from '../src/replica/node/node-script.ts';
import { bundle, commonJs, published } from './bundle.ts';

/**
 * The file of a node is a function, and an end that calls it and makes the file an ES module.
 * `src/replica/node/node-script.ts` leaves that end out, and has a script.
 */
const nodeFile: BuildOptions = {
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
 * @param fileOf Finds a module, given its path without an extension.
 */
export async function buildThreads(
  folder: string,
  fileOf: (module: string) => string,
): Promise<Record<'node' | 'gateway' | 'router', string[]>> {
  const build = (module: string, name: string, options?: BuildOptions): Promise<string[]> => {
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
 */
export function threadText(path: string, name: string): string {
  return `${withoutMap(path)}//# sourceURL=${name}\n`;
}

export function withoutMap(path: string): string {
  return readFileSync(path, 'utf8').replace(/^\/\/# sourceMappingURL=.*\n?$/m, '');
}
