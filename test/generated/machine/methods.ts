/**
 * Executes the state machine calls that `calls.ts` generates. A call's `handle` is the state
 * machine's name.
 */
import type { Methods } from '../agent.ts';

export const machineMethods: Methods = {
  'machine.submit': async ({ store }, { handle, args, options }) => {
    const { index, result } = await store.machine(handle).submit(args[0], options).catch(withPlace);
    return { index, ...measured(result, result.row.id) };
  },
  'machine.query': async ({ store }, { handle, args, options }) =>
    measured(await store.machine(handle).query(args[0], options).catch(withPlace), args[0].id),
  'machine.rows': ({ store }, { handle }) => store.machine(handle).query({ isAll: true }),
};

function measured({ row, padding }, id: number) {
  return {
    row,
    chars: padding === ''.padEnd(padding.length, `${id} `) ? padding.length : 'damaged',
  };
}

function withPlace(error): never {
  if (error.cause?.stack?.includes('journal-machine'))
    error.message += `; cause: ${error.cause.message}`;
  throw error;
}

/** Converts the `machines` of a `StoreSetup` to the store's `machines` option. */
export function urlsOf(machines: Readonly<Record<string, string>> = {}): Record<string, URL> {
  return Object.fromEntries(Object.entries(machines).map(([name, href]) => [name, new URL(href)]));
}
