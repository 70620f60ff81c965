/** The build of the package defines them, or replaces this module (`build/threads.js`). */
declare const NODE_THREAD: string | undefined;
declare const GATEWAY_THREAD: string | undefined;

/** The code of a thread as text, for a bundled program, which has lost the files. */
export function threadText(name: 'node' | 'gateway'): string | undefined {
  if (typeof NODE_THREAD === 'undefined') return undefined;
  return name === 'node' ? NODE_THREAD : GATEWAY_THREAD;
}
