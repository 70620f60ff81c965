/**
 * Lets a custom benchmark workload address the user's state machine by name. The benchmark installs
 * that state machine as the cluster's default, unnamed one, so `store.machine(name)` is patched to
 * return the default.
 */
import { noMachine } from '../../client/machine-client.ts';

/** The clients already patched. Several loads share a client, which must be wrapped only once. */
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
