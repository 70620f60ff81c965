/**
 * The code of a thread as text, for a bundled program, which has lost the files. Only the package
 * has such texts: its build replaces this module (`build/threads.js`).
 */
export function threadText(_name: 'node' | 'gateway'): string | undefined {
  return undefined;
}
