/**
 * Starts the worker threads in which actors run, hiding two differences between runtimes and
 * Node.js options: which entry module a worker can be started with (`entryFor`), and how to tell
 * that a worker has really stopped (`startThread`).
 */
import { MessageChannel, type Worker, type WorkerOptions } from 'node:worker_threads';
import { isExitFinal } from '../../base/runtime/engine.ts';
import { newThread } from '../../base/runtime/new-thread.ts';
import type { Inheritance } from './preloads.ts';

export interface StartedThread {
  readonly thread: Worker;
  /** Resolves to the exit code once none of the thread's code can run any more. */
  readonly exited: Promise<number>;
}

/**
 * Starts a worker thread. A successor may safely use the thread's files and memory as soon as
 * `exited` resolves. In Deno, the `exit` event fires too early for that, so the thread is also
 * given a port, which closes only when it has really stopped.
 */
export function startThread(worker: URL, options: WorkerOptions): StartedThread {
  const life = isExitFinal ? undefined : new MessageChannel();
  const closed = life && new Promise((resolve) => life.port1.once('close', resolve));
  life?.port1.on('message', () => {}).unref();
  const transferList = [...(options.transferList ?? []), ...(life ? [life.port2] : [])];
  const thread = newThread(entryFor(worker, options), { ...options, transferList });
  const exited = new Promise<number>((resolve) => {
    thread.once('exit', (exitCode) => {
      life?.port1.ref();
      resolve(closed?.then(() => exitCode) ?? exitCode);
    });
  });
  return { thread, exited };
}

/**
 * With any of these options, a thread loads its entry file as an ES module, even if it is CommonJS.
 * A configuration file may contain them.
 */
const moduleOptions =
  /--(import|loader|config-file|experimental.(loader|default.type|config-file))/;

/**
 * Returns the entry URL for a worker. A thread inherits the process's options, and with
 * `--input-type` it cannot start from an ES module file. Every file that would be loaded as an ES
 * module is therefore started from a `data:` URL that imports it.
 */
export function entryFor(worker: URL, { execArgv }: Inheritance = {}): URL {
  const options = `${execArgv ?? [process.execArgv, process.env['NODE_OPTIONS']]}`;
  const isCommonJs = worker.pathname.endsWith('.cjs') && !moduleOptions.test(options);
  if (worker.protocol === 'data:' || isCommonJs) return worker;
  const source = `import ${JSON.stringify(worker.href)}`;
  return new URL(`data:text/javascript,${encodeURIComponent(source)}`);
}
