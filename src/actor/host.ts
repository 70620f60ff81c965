/**
 * Hosts: threads in which several actors live. Each actor starts and ends by itself.
 *
 *     supervisor ──── record ────▶ host ──▶ the actor lives in the loop of that thread
 *                ──── "end" ─────▶      ──▶ it gets no further turn
 *                ◀── "heard" ────      in time, or the whole thread is stuck and is ended
 *                ◀── last word ───      ◀── nothing of it runs any more
 */
import { constants, runInThisContext } from 'node:vm';
import { Worker } from 'node:worker_threads';
import { packError } from '../errors.js';
import { type LifeEnd, type LodgerRecord, lodge, type StartActor } from './actor.js';
import type { Loop } from './loop.js';
import { entryFor } from './thread.js';

export interface Host {
  /** Starts an actor there. Resolves only if the host itself ends before the actor. */
  begin(record: LodgerRecord): Promise<LifeEnd>;
  /** Ends the host, once all of its actors have ended. */
  close(): Promise<void>;
}

/** A worker thread for several actors. It starts with the first of them. */
export class HostThread implements Host {
  readonly #worker: URL;
  #thread: { readonly worker: Worker; readonly end: Promise<LifeEnd> } | undefined;

  constructor(worker: URL) {
    this.#worker = worker;
  }

  begin(record: LodgerRecord): Promise<LifeEnd> {
    this.#thread ??= this.#start();
    this.#thread.worker.postMessage(record, [record.control, record.life]);
    return this.#thread.end;
  }

  async close(): Promise<void> {
    await this.#thread?.worker.terminate();
  }

  #start(): { readonly worker: Worker; readonly end: Promise<LifeEnd> } {
    const worker = new Worker(entryFor(this.#worker));
    let word: LifeEnd = {};
    worker.on('error', (error) => {
      word = { error: packError(error) };
    });
    const end = new Promise<LifeEnd>((resolve) => {
      worker.once('exit', () => {
        this.#thread = undefined;
        resolve(word);
      });
    });
    return { worker, end };
  }
}

/** The thread of the caller. `load` brings the code of its actors there. */
export function hostHere(loop: Loop, load: () => Promise<StartActor<never>>): Host {
  return {
    begin: (record) =>
      load().then(
        (start) => {
          lodge(record, start, loop);
          return new Promise(() => {});
        },
        (error: unknown) => ({ error: packError(error) }),
      ),
    close: async () => {},
  };
}

/** Bundlers ignore this import, so a bundled program stays in one piece. */
export async function importHere<Module>(url: string): Promise<Module> {
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ url);
  } catch (error) {
    // In Jest, files cannot use `import()`.
    if (!String(Object(error).code).startsWith('ERR_VM_DYNAMIC_IMPORT')) throw error;
    const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
    return runInThisContext('(url) => import(url)', { importModuleDynamically })(url);
  }
}
