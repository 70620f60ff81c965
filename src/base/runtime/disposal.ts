/**
 * `Symbol.dispose` and `Symbol.asyncDispose` where Node.js 20 has none: it defines them in its main
 * context only, and Jest runs each test file in a context of its own. The symbols of the main
 * context are taken over, so that `using` works with objects of both.
 *
 * Imported for this effect, before any class is defined, by each public entry.
 */
import { runInThisContext } from 'node:vm';

for (const name of ['dispose', 'asyncDispose'] as const) {
  if (Symbol[name] !== undefined) continue;
  Object.defineProperty(Symbol, name, { value: runInThisContext(`Symbol.${name}`) });
}
