/**
 * Host threads, which let several actors of the actor runtime share one thread instead of having a
 * worker each. `HostThread` is a dedicated worker, and `currentThreadHost` uses the caller's own
 * thread. An actor is a message-driven task. The actors on a host start and terminate
 * independently.
 *
 * A hosted actor cannot be killed by terminating its thread, because the other actors would die
 * too. Its supervisor (`supervisor/thread.ts`) therefore asks the host (`startHosted` in
 * `actor.ts`) to drop the actor:
 *
 *     supervisor                  host
 *       ───── record ────────▶    starts the actor in the thread's loop
 *       ───── "end" ─────────▶    gives the actor no further turns
 *       ◀──── "heard" ────────    if this is late, the thread is stuck and is terminated
 *       ◀──── IncarnationEnd ─    none of the actor's code is running any more
 */
import { constants, runInThisContext } from 'node:vm';
import { packError } from '../base/errors.ts';
import type { Refable } from '../base/runtime/keep-alive.ts';
import { type HostedRecord, type HostMessage, type IncarnationEnd, startHosted } from './actor.ts';
import type { StartActor } from './behavior.ts';
import type { Loop } from './loop.ts';
import type { Space } from './space.ts';
import type { Inheritance } from './supervisor/preloads.ts';
import { type StartedThread, startThread } from './supervisor/thread-entry.ts';

type OnEnd = (end: IncarnationEnd) => void;

/**
 * A thread that runs several actors (tasks that communicate by messages). By default, each actor
 * gets its own worker thread. To share a thread instead, pass a `Host` as the `host` option of
 * `Supervisor.start`.
 */
export interface Host {
  /** @internal The host's worker thread, while it is running. */
  readonly thread?: Refable | undefined;
  /**
   * Starts an actor on the host. If the host itself exits before the result is disposed, it calls
   * `onEnd`.
   */
  begin(record: HostedRecord, onEnd: OnEnd, inheritance?: Inheritance): Disposable;
  /** Shuts the host down. Call it once all of its actors have terminated. */
  close(): Promise<void>;
}

/** A host with its own worker thread, which is started together with the first actor. */
export class HostThread implements Host {
  readonly #worker: URL;
  readonly #bell: number;
  readonly #listeners = new Set<OnEnd>();
  #started: StartedThread | undefined;

  /**
   * `index` numbers the hosts of one supervisor from 0, and selects this host's doorbell, the word
   * in shared memory through which senders wake the thread.
   */
  constructor(worker: URL, space: Space, index: number) {
    this.#worker = worker;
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
    await Promise.all([this.#started.thread.terminate(), this.#started.exited]);
  }

  #start(inheritance: Inheritance): StartedThread {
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

/** Returns a host that runs actors in the calling thread. `load` imports the actors' code. */
export function currentThreadHost(loop: Loop, load: () => Promise<StartActor<never>>): Host {
  return {
    begin(record, onEnd) {
      load().then(
        (start) => {
          startHosted(record, start, loop);
          // The other ends of these ports are in this thread too, and they decide whether it stays
          // alive.
          for (const port of [record.control, record.life]) port.unref();
        },
        (error: unknown) => onEnd({ error: packError(error) }),
      );
      return { [Symbol.dispose]: () => {} };
    },
    close: async () => {},
  };
}

/** Imports a module at run time. Bundlers ignore this import, so they do not split the bundle. */
export async function importUnbundled<Module>(url: string): Promise<Module> {
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ url);
  } catch (error) {
    // Jest runs files in a VM context that does not support `import()`, so use the main loader.
    if (!String(Object(error).code).startsWith('ERR_VM_DYNAMIC_IMPORT')) throw error;
    const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
    return runInThisContext('(url) => import(url)', { importModuleDynamically })(url);
  }
}
