/**
 * Fails a `simulate` run if simulated code calls a live store, that is, a real one outside the
 * simulation, such as one that a module opened at import. No fault would affect such a call and
 * virtual time would not wait for its response, so the run would test nothing.
 *
 * The check, called the _guard_, patches the prototypes of the store classes only while a
 * simulation is running, so it costs nothing at other times.
 */

import { methodsWhere } from '../../../api/method-table.ts';
import { simulatedKey } from '../../../base/copies.ts';
import { RaftError } from '../../../base/errors.ts';
import { storeClasses } from '../../../base/runtime/simulated.ts';
import { callText } from '../calls/call.ts';
import { callSiteOf } from '../calls/call-site.ts';
import { current } from './context.ts';
import type { Callback } from './timers.ts';

/**
 * The methods to guard. Every store call passes through one of them, even if the application bound
 * its method before the guard was installed.
 */
const methods = [
  ...methodsWhere(({ effect }) => effect !== 'none'),
  ...['readPage', 'commit', 'machine', 'readIndex'],
];

/** The internals of a store that the guard reads. A simulated store's clock has `simulatedKey`. */
interface StoreInside {
  readonly common?: { readonly clock: object };
}

export class LiveStores {
  readonly #classes = storeClasses();
  #guarded = 0;
  readonly #seen = new Set<object>();
  readonly #undos: (() => void)[] = [];

  /**
   * Patches the classes of all stores that have been opened so far. This is cheap if there is no
   * new class.
   */
  guard(): void {
    if (this.#classes.size === this.#guarded) return;
    this.#guarded = this.#classes.size;
    for (const known of this.#classes) {
      for (let one = known; one !== Object.prototype; one = Object.getPrototypeOf(one)) {
        if (one === null || this.#seen.has(one)) break;
        this.#seen.add(one);
        for (const name of methods) this.#replace(one, name, 'value');
        this.#replace(one, 'isClosed', 'get');
      }
    }
  }

  remove(): void {
    for (const undo of this.#undos.splice(0)) undo();
  }

  #replace(prototype: object, name: string, part: 'value' | 'get'): void {
    const found = Object.getOwnPropertyDescriptor(prototype, name);
    const original: Callback | undefined = found?.[part];
    if (found === undefined || original === undefined) return;
    function guarded(this: StoreInside, ...args: unknown[]): unknown {
      const clock = this.common?.clock;
      if (clock !== undefined && !(simulatedKey in clock)) {
        rejectIfSimulated(part === 'get' ? 'a call' : callText({ method: name, args }), guarded);
      }
      return Reflect.apply(original as Callback, this, args);
    }
    Object.defineProperty(prototype, name, { ...found, [part]: guarded });
    this.#undos.push(() => {
      // Leave a method in place if a test has replaced the guard in the meantime.
      const isOurs = Object.getOwnPropertyDescriptor(prototype, name)?.[part] === guarded;
      if (isOurs) Object.defineProperty(prototype, name, found);
    });
  }
}

/**
 * If the caller is simulated code, throws, and fails the run even if the application catches the
 * error. Does nothing for other callers.
 */
function rejectIfSimulated(call: string, entry: Callback): void {
  const simulationContext = current();
  if (simulationContext === undefined) return;
  const { line } = callSiteOf(entry);
  const error = new RaftError(
    'RAFT_SIMULATION_STUCK',
    `The test used a real store for ${call}${line ? ` (at ${line})` : ''}, but simulated faults ` +
      'cannot affect a real store. Open the store inside sim.run(), or use the one that ' +
      'sim.run() provides.',
    { details: { outcome: 'rejected' } },
  );
  simulationContext.fail(error);
  throw error;
}
