/**
 * Defines the interface to a generated program's clients, which run on this thread or in other
 * processes.
 */
import { outside } from '../../src/api/call-context.ts';
import { StoreCache } from '../../src/features/cache/cache.ts';
import { cacheLimits } from '../../src/features/cache/limits.ts';
import * as queues from '../../src/features/queue/index.ts';
import { clientOf, type Event, type Outcome, perform } from './agent.ts';
import type { Call } from './dice.ts';
import { methods } from './methods.ts';
import type { Stage } from './stage.ts';

/** The name of the client that only observes the store. No fault targets it. */
export const observer = 'observer';

/** Like `balsa/cache`, but accepts tiny internal limits. */
const caches = {
  openCache: (store, name, options, limits) =>
    new StoreCache(store, name, options, { ...cacheLimits, ...limits }),
};

export interface Listeners {
  onEvent(name: string, event: Event): void;
  /** Called when a client has crashed. The next call with its name starts a new client. */
  onCrash(name: string): void;
}

export interface Clients extends Omit<Stage, 'store' | 'run' | 'mayRefuse'> {
  /** Whether some clients run an earlier release. */
  readonly isMixed?: boolean;
  /** Never settles if the client crashes first. */
  perform(name: string, call: Call): Promise<Outcome>;
  /** Whether this client's release supports the call. By default, all calls are supported. */
  knows?(name: string, call: Call): boolean;
  /**
   * Whether this client may fail any call with this error, even without a fault. Default: false.
   */
  mayRefuse?(name: string, error: Pick<Outcome, 'code' | 'message'>): boolean;
}

export function clientsOn(stage: Stage, { onEvent, onCrash }: Listeners): Clients {
  const known = new Map();
  const performOn = (name: string, call: Call, store) => {
    const emit = (event: Event) => onEvent(name, event);
    const openQueue = stage.openQueue ?? queues.openQueue;
    const features = { queues: { ...queues, openQueue }, caches, outside, isCurrent: true };
    if (!known.has(name)) known.set(name, clientOf(store, features, emit));
    return perform(known.get(name), methods, call);
  };
  const crash = (name: string): void => {
    stage.crash(name);
    known.delete(name);
    onCrash(name);
  };
  return {
    ...stage,
    crash: stage.crash && crash,
    perform: (name, call) =>
      name === observer
        ? performOn(name, call, stage.store)
        : new Promise((resolve) => {
            const running = stage.run(name, (store) => performOn(name, call, store));
            // A call may still be waiting when the program ends. Tell `simulate` that this is intended.
            running.catch(() => {});
            running.then(resolve, () => {});
          }),
  };
}
