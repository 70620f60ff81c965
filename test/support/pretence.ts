/**
 * Provides ways to fake the platform or a function of node:fs until a test ends. They change global
 * state, so use them only in serial tests.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { type Platform, platform } from '../../src/base/runtime/platform.ts';
import type { Lifetime } from './directory.ts';

export function pretend(t: Lifetime, facts: Partial<Platform>): void {
  const real = { ...platform };
  Object.assign(platform, facts);
  t.teardown(() => Object.assign(platform, real));
}

/** Replaces a function of node:fs with `call`, which gets the real one as its first argument. */
export function replaceInFs(
  t: Lifetime,
  name: keyof typeof fs,
  call: (real: (...args: unknown[]) => unknown, ...args: never[]) => unknown,
): void {
  const real = fs[name] as (...args: unknown[]) => unknown;
  const put = (value: unknown): void => {
    Object.assign(fs, { [name]: value });
    syncBuiltinESMExports();
  };
  put((...args: never[]) => call(real, ...args));
  t.teardown(() => put(real));
}
