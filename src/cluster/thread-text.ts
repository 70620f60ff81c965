import { existsSync } from 'node:fs';
import { builtFile, embeddedText } from '../built-file.js';

/** The build of the package defines them (`build/embedded.js`). */
declare const NODE_THREAD: string | undefined;
declare const GATEWAY_THREAD: string;
declare const ROUTER_THREAD: string;

/** The code of a thread as text, for a bundled program, which has lost the files. */
export function threadText(name: 'node' | 'gateway' | 'router'): string | undefined {
  if (typeof NODE_THREAD === 'undefined') return undefined;
  return embeddedText({ node: NODE_THREAD, gateway: GATEWAY_THREAD, router: ROUTER_THREAD }[name]);
}

/** The file of a thread, or its text if a bundled program lacks the file. */
export function threadUrl(name: 'gateway' | 'router'): URL {
  const file = builtFile(`workers/${name}-bundle.cjs`);
  const text = existsSync(file) ? undefined : threadText(name);
  if (text === undefined) return file;
  const source = `const require = process.getBuiltinModule;${text}`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}
