/**
 * Helpers for shared store tests. A `Puppet` is a child process that runs functions for the test,
 * and a `Machine` is a data directory together with the processes that use it.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { unpackError } from '../../../src/base/errors.ts';
import { type OpenOptions, openStore, type SharedStore } from '../../../src/open-store.ts';

export interface Puppet {
  readonly child: ChildProcess;
  /**
   * Runs a function in the child. It cannot see the test's variables, but `kept` persists between
   * calls.
   */
  run<T>(work: (store: SharedStore, kept, ...args) => T, ...args: unknown[]): Promise<Awaited<T>>;
  kill(): Promise<void>;
}

export interface Machine {
  readonly dataDir: string;
  /** Opens the store in this process. */
  open(options?: OpenOptions): Promise<SharedStore>;
  /** Resolves when another process has opened it. */
  fork(options?: OpenOptions): Promise<Puppet>;
}

/** Creates a data directory. The stores and processes that use it are closed when the test ends. */
export function machineOf(t: ExecutionContext, common: OpenOptions = {}): Machine {
  const root = mkdtempSync(join(tmpdir(), 'balsa-test-'));
  const dataDir = join(root, 'data');
  const base = { dataDir, shared: true, requestTimeoutMs: 60_000, ...common } as const;
  const puppets: Puppet[] = [];
  const stores: Promise<SharedStore | undefined>[] = [];
  t.teardown(async () => {
    for (const { child } of puppets) child.kill('SIGCONT');
    await Promise.all(stores.map(async (store) => (await store)?.close()));
    await Promise.all(puppets.map((puppet) => puppet.kill()));
    rmSync(root, { recursive: true, force: true });
  });
  return {
    dataDir,
    open: (options) => {
      const opening = openStore({ ...base, ...options } as typeof base & { shared: true });
      stores.push(opening.catch(() => undefined));
      return opening;
    },
    fork: async (options) => {
      const puppet = puppetOf({ ...base, ...options });
      puppets.push(puppet);
      await puppet.run(() => undefined);
      return puppet;
    },
  };
}

function puppetOf(options: OpenOptions): Puppet {
  const file = new URL('./fixtures/puppet.ts', import.meta.url);
  const child = fork(file, [JSON.stringify(options)], { execArgv: [], serialization: 'advanced' });
  const exit = once(child, 'exit');
  const responses = new Map<number, (response) => void>();
  child.on('message', (response) => responses.get(response.id)?.(response));
  return {
    child,
    run: (work, ...args) =>
      new Promise((resolve, reject) => {
        const id = responses.size;
        responses.set(id, ({ value, error }) =>
          error ? reject(unpackError(error)) : resolve(value),
        );
        child.send({ id, text: `${work}`, args });
      }),
    kill: async () => {
      child.kill('SIGKILL');
      await exit;
    },
  };
}
