/**
 * Locates the code of the cluster's worker threads: the nodes, the gateway (which serves other
 * processes) and the router (which applies injected network faults).
 *
 * A thread normally starts from a script file in this package. A bundler may drop those files, so
 * the package build also embeds their source text, from which a thread can start through a `data:`
 * URL.
 */

import { existsSync } from 'node:fs';
import { bundleFile, embeddedText } from '../built-file.ts';

/** These constants are defined by the package build (`build/embedded.ts`). */
declare const NODE_THREAD: string | undefined;
declare const GATEWAY_THREAD: string;
declare const ROUTER_THREAD: string;

/** Returns the embedded source text of a thread, or `undefined` if this build has none. */
export function threadSource(name: 'node' | 'gateway' | 'router'): string | undefined {
  if (typeof NODE_THREAD === 'undefined') return undefined;
  return embeddedText({ node: NODE_THREAD, gateway: GATEWAY_THREAD, router: ROUTER_THREAD }[name]);
}

/**
 * Returns the URL of a thread's script file, or a `data:` URL with its source if the file is
 * missing.
 */
export function threadUrl(name: 'gateway' | 'router'): URL {
  const file = bundleFile(`workers/${name}-bundle.cjs`);
  const text = existsSync(file) ? undefined : threadSource(name);
  if (text === undefined) return file;
  const source = `const require = process.getBuiltinModule;${text}`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}
