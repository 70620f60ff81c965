/**
 * Polyfills `Symbol.dispose` and `Symbol.asyncDispose` in VM contexts that lack them. Node.js 20
 * defines them only in its main context, and Jest runs each test file in a separate context. The
 * polyfill reuses the main context's symbols, so that `using` works with objects from both.
 *
 * Every public entry point imports this file for its side effect, before any class is defined.
 */
import { runInThisContext } from 'node:vm';

for (const name of ['dispose', 'asyncDispose'] as const) {
  if (Symbol[name] !== undefined) continue;
  Object.defineProperty(Symbol, name, { value: runInThisContext(`Symbol.${name}`) });
}
