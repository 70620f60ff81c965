import { embeddedText } from '../built-file.js';

/** The build of the package defines them (`build/embedded.js`). */
declare const NODE_THREAD: string | undefined;
declare const GATEWAY_THREAD: string;

/** The code of a thread as text, for a bundled program, which has lost the files. */
export function threadText(name: 'node' | 'gateway'): string | undefined {
  if (typeof NODE_THREAD === 'undefined') return undefined;
  return embeddedText(name === 'node' ? NODE_THREAD : GATEWAY_THREAD);
}
