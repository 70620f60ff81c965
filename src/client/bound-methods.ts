/**
 * Binds a store client's methods to the client, so that user code can destructure it, as in
 * `({ get, set }) => …`. The testing tools do this before they pass a client to a user's callback.
 */
import { methodTable } from '../api/method-table.ts';

const names = [...Object.keys(methodTable), 'readIndex', 'machine', 'submit', 'query', 'toString'];

/** Binds the inherited public methods in place. Own properties are left as they are. */
export function bindMethods(client: object): void {
  for (const name of names) {
    const method: unknown = Reflect.get(client, name);
    if (typeof method !== 'function' || Object.hasOwn(client, name)) continue;
    const value = method.bind(client);
    Object.defineProperty(client, name, { value, writable: true, configurable: true });
  }
}
