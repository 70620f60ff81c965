/**
 * Refuses the calls that simulated code makes to a live store. No fault would reach them, and
 * virtual time would not wait for their answers, so the seed would check nothing.
 *
 * The methods of the classes are replaced while a simulation runs. So no store pays for it otherwise.
 */
import { methodsWhere } from '../../../api/method-table.js';
import { RaftError } from '../../../base/errors.js';
import { storeClasses } from '../../../base/runtime/simulated.js';
import { simulatedKey } from '../../sim/client.js';
import { callText } from '../calls/call.js';
import { callSiteOf } from '../calls/call-site.js';
import { current } from './context.js';
import type { Callback } from './timers.js';

/** Every call of an engine passes one of them, also if the program has bound its method before. */
const methods = [
  ...methodsWhere(({ effect }) => effect !== 'none'),
  ...['readPage', 'commit', 'machine', 'readIndex'],
];

interface StoreInside {
  readonly common?: { readonly clock: object };
}

export class LiveStores {
  readonly #classes = storeClasses();
  #guarded = 0;
  readonly #seen = new Set<object>();
  readonly #undos: (() => void)[] = [];

  /** Guards the classes of all stores that have been opened. Cheap if there is no new one. */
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
        refuse(part === 'get' ? 'a call' : callText({ method: name, args }), guarded);
      }
      return Reflect.apply(original as Callback, this, args);
    }
    Object.defineProperty(prototype, name, { ...found, [part]: guarded });
    this.#undos.push(() => {
      // What a test has put there meanwhile stays.
      const isOurs = Object.getOwnPropertyDescriptor(prototype, name)?.[part] === guarded;
      if (isOurs) Object.defineProperty(prototype, name, found);
    });
  }
}

/** Fails the seed, also if the program catches the error. Other code may go on. */
function refuse(call: string, entry: Callback): void {
  const simulationContext = current();
  if (simulationContext === undefined) return;
  const { line } = callSiteOf(entry);
  const error = new RaftError(
    'RAFT_SIMULATION_STUCK',
    `${call}${line ? ` (at ${line})` : ''} goes to a live store, which no fault can reach; ` +
      'open the store inside sim.run, or use the one that sim.run gives',
    { details: { outcome: 'rejected' } },
  );
  simulationContext.fail(error);
  throw error;
}
