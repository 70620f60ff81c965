/** Lets a workload reach the cluster's default state machine by the machine's own name. */
import { noMachine } from '../../client/machine-client.js';

/** Several loads use the same client, which must be wrapped only once. */
const aliased = new WeakSet<object>();

/** Makes `store.machine(alias)` return the machine behind `store.submit` and `store.query`. */
export function aliasMachine(store: object, alias: string): void {
  if (aliased.has(store)) return;
  aliased.add(store);
  const original = Reflect.get(store, 'machine');
  Reflect.set(store, 'machine', (name: string): unknown => {
    if (name !== alias && name !== '') throw noMachine(name, [alias]);
    return original.call(store, '');
  });
}
