/**
 * Runs a test with Keyv 5 and 6. Keyv 6 is a devDependency. Keyv 5 is installed from
 * test/projects/frameworks, so only the soak run uses it.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Keyv } from 'keyv';
import { KeyvStore, type KeyvStoreOptions } from '../../../src/features/adapters/keyv.ts';
import type { Store } from '../../../src/index.ts';
import { addPackages, emptyProject } from '../../package/project.ts';
import { onEachStore, soakOnEachStore } from './stores.ts';

const loaded = new Map<number, typeof Keyv>([[6, Keyv]]);

/** Returns the `Keyv` class of a major version. */
export async function keyvOf(t: ExecutionContext, major: number): Promise<typeof Keyv> {
  if (!loaded.has(major)) {
    t.timeout(300_000);
    const cwd = emptyProject(t);
    await addPackages(cwd, 'frameworks');
    loaded.set(major, createRequire(join(cwd, 'app.js'))(`keyv-${major}`).Keyv);
  }
  return loaded.get(major);
}

/** Creates a Keyv instance with a new `KeyvStore`. Its calls reject if the store fails. */
export type OpenKeyv = (options?: object, adapterOptions?: KeyvStoreOptions) => Keyv;

/** Returns a function that opens a major version of Keyv on `store`. */
export async function keyvOn(t: ExecutionContext, store: Store, major: number): Promise<OpenKeyv> {
  const Version = await keyvOf(t, major);
  // Keyv 6 has no such option: it rejects unless it has an `error` listener.
  const strict = major === 5 ? { throwOnErrors: true } : {};
  return (options, adapterOptions) =>
    new Version(new KeyvStore(store, { namespace: 'default', ...adapterOptions }), {
      ...strict,
      ...options,
    });
}

interface KeyvCase {
  readonly store: Store;
  readonly kind: string;
  readonly major: 5 | 6;
  readonly open: OpenKeyv;
}

/** Registers the test for Keyv 5 and 6 on each kind of store. `onNewest` registers Keyv 6's. */
export function onEachKeyv(
  title: string,
  run: (t: ExecutionContext, given: KeyvCase) => Promise<void>,
  onNewest: typeof soakOnEachStore = onEachStore,
): void {
  for (const major of [5, 6] as const) {
    (major === 6 ? onNewest : soakOnEachStore)(
      `Keyv ${major}: ${title}`,
      async (t, store, kind) => {
        await run(t, { store, kind, major, open: await keyvOn(t, store, major) });
      },
    );
  }
}

/** What deleting a list of existing keys resolves to. Keyv 6 gives one result per key. */
export function allDeleted(major: number, keys: readonly string[]): true | true[] {
  return major === 6 ? keys.map(() => true) : true;
}
