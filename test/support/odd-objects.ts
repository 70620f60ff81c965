/**
 * Provides objects whose content `Object.keys` does not reveal, for testing argument validation.
 */
import { runInNewContext } from 'node:vm';

class OrderId {
  get prefix(): string {
    return 'a';
  }

  toString(): string {
    return 'a7';
  }
}

/** Objects that must not be accepted as a key range or as options. */
export const impostors: readonly object[] = [
  new OrderId(),
  new Date(0),
  new Map([['ttlMs', 5]]),
  new Set(['a']),
  new URL('file:///data'),
  new Error('lost'),
  new ArrayBuffer(1),
  /a/,
  Promise.resolve({}),
  Object(5),
  Object(''),
  Object.create({ misspelt: 1 }),
  runInNewContext('new Date(0)'),
];

/** An instance of a class that has a getter for each field, and keeps the values private. */
export function withGetters<T extends object>(fields: T): T {
  class Settings {
    readonly #fields = fields;
    static {
      for (const name of Object.keys(fields)) {
        Object.defineProperty(Settings.prototype, name, {
          get() {
            return this.#fields[name];
          },
        });
      }
    }
  }
  return new Settings() as T;
}
