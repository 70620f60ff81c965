/**
 * Hosts: threads in which several actors live. Each actor starts and ends by itself.
 *
 *     supervisor ──── record ────▶ host ──▶ the actor lives in the loop of that thread
 *                ──── "end" ─────▶      ──▶ it gets no further turn
 *                ◀── "heard" ────      in time, or the whole thread is stuck and is ended
 *                ◀── its end ─────      ◀── nothing of it runs any more
 */
import { constants, runInThisContext } from 'node:vm';
import { packError } from '../base/errors.js';
import type { Refable } from '../base/runtime/keep-alive.js';
import { type HostedRecord, type HostMessage, type IncarnationEnd, startHosted } from './actor.js';
import type { StartActor } from './behavior.js';
import type { Loop } from './loop.js';
import type { Space } from './space.js';
import type { Inheritance } from './supervisor/preloads.js';
import { type StartedThread, startThread } from './supervisor/thread-entry.js';

type OnEnd = (end: IncarnationEnd) => void;

/** A thread that several actors share. */
export interface Host {
  /** @internal Its own thread, while that runs. */
  readonly thread?: Refable | undefined;
  /** Starts an actor there. Calls `onEnd` if the host itself ends, until the result is disposed. */
  begin(record: HostedRecord, onEnd: OnEnd, inheritance?: Inheritance): Disposable;
  /** Ends the host, once all of its actors have ended. */
  close(): Promise<void>;
}

/** A worker thread for several actors. It starts with the first of them. */
export class HostThread implements Host {
  readonly #worker: URL;
  readonly #space: Space;
  readonly #bell: number;
  readonly #listeners = new Set<OnEnd>();
  #started: StartedThread | undefined;

  /** `index` counts the hosts of the space, from 0. */
  constructor(worker: URL, space: Space, index: number) {
    this.#worker = worker;
    this.#space = space;
    this.#bell = space.bellOfHost(index);
  }

  /** @internal */
  get thread(): Refable | undefined {
    return this.#started?.thread;
  }

  begin(record: HostedRecord, onEnd: OnEnd, inheritance: Inheritance = {}): Disposable {
    this.#started ??= this.#start(inheritance);
    const message: HostMessage = { record, bell: this.#bell };
    this.#started.thread.postMessage(message, [record.control, record.life]);
    this.#listeners.add(onEnd);
    return { [Symbol.dispose]: () => void this.#listeners.delete(onEnd) };
  }

  async close(): Promise<void> {
    if (this.#started === undefined) return;
    this.#space.forbidWaits(this.#bell);
    await Promise.all([this.#started.thread.terminate(), this.#started.exited]);
  }

  #start(inheritance: Inheritance): StartedThread {
    this.#space.allowWaits(this.#bell);
    const started = startThread(this.#worker, inheritance);
    let end: IncarnationEnd = {};
    started.thread.on('error', (error) => {
      end = { error: packError(error) };
    });
    void started.exited.then(() => {
      this.#started = undefined;
      for (const onEnd of this.#listeners) onEnd(end);
    });
    return started;
  }
}

/** The thread of the caller. `load` brings the code of its actors there. */
export function hostHere(loop: Loop, load: () => Promise<StartActor<never>>): Host {
  return {
    begin(record, onEnd) {
      load().then(
        (start) => {
          startHosted(record, start, loop);
          // The other ends are in this thread, too. They decide whether it stays alive.
          for (const port of [record.control, record.life]) port.unref();
        },
        (error: unknown) => onEnd({ error: packError(error) }),
      );
      return { [Symbol.dispose]: () => {} };
    },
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
