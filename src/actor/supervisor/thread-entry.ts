/** The first module of a worker thread, and its end. */
import { MessageChannel, type Worker, type WorkerOptions } from 'node:worker_threads';
import { isExitFinal } from '../../base/runtime/engine.js';
import { newThread } from '../../base/runtime/new-thread.js';
import type { Inheritance } from './preloads.js';

export interface StartedThread {
  readonly thread: Worker;
  /** Resolves to the exit code when nothing of the thread runs any more. */
  readonly exited: Promise<number>;
}

/**
 * Starts a thread. Its successor may use its files and its memory as soon as `exited` resolves.
 * Where the `exit` event is too early for that, the thread gets a port, which closes at its end.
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
