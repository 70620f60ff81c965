/** The first module of a worker thread. */
import type { Inheritance } from './preloads.js';

/** With one of these options, a thread loads its first file as a module, even CommonJS. */
const moduleOptions = /--(import|loader|experimental.(loader|default.type))/;

/**
 * What a thread begins with. A thread inherits the options of its process, and with `--input-type`
 * it refuses to begin with a module in a file. So it gets a line of code that imports the worker.
 */
export function entryFor(worker: URL, { execArgv }: Inheritance = {}): URL {
  const options = `${execArgv ?? [process.execArgv, process.env['NODE_OPTIONS']]}`;
  const isCommonJs = worker.pathname.endsWith('.cjs') && !moduleOptions.test(options);
  if (worker.protocol === 'data:' || isCommonJs) return worker;
  const source = `import ${JSON.stringify(worker.href)}`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}
