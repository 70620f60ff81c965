/**
 * Seeded replacements for the random functions of `node:crypto`: `randomBytes`, `randomFill`,
 * `randomFillSync`, `randomInt` and `getRandomValues`. Code that runs inside `simulate` gets these,
 * so that its random data is reproducible. `global-proxies.ts` installs them.
 */
import crypto from 'node:crypto';
import { unfaked } from '../../../base/time/real-timers.ts';
import type { SimulationContext } from './context.ts';
import type { ProxyTarget } from './global-proxies.ts';
import type { Callback } from './timers.ts';

type Draw = (simulationContext: SimulationContext, args: unknown[], real: Callback) => unknown;

/** The real function, saved now because a test may mock it later. */
const randomFillSync = unfaked(crypto, 'randomFillSync');

// Each replacement first calls a real function, which validates the arguments. `randomFill` is
// validated by `randomFillSync`, so a missing callback does not throw.

const bytes: Draw = (simulationContext, args, real) => fill(simulationContext, real(...args));

const fillRange: Draw = (simulationContext, args) => {
  const [target, offset = 0, size] = args as [ArrayBufferView, number?, number?];
  Reflect.apply(randomFillSync, crypto, args);
  const unit = (target as Partial<Uint8Array>).BYTES_PER_ELEMENT ?? 1;
  const end = size === undefined ? undefined : (offset + size) * unit;
  fill(simulationContext, bytesOf(target).subarray(offset * unit, end));
  return target;
};

const integer: Draw = (simulationContext, args, real) => {
  real(...args);
  const [min, max] = (args[1] === undefined ? [0, args[0]] : args) as [number, number];
  return min + Math.floor(simulationContext.random() * (max - min));
};

/** The functions to intercept, each with its replacement. */
export const cryptoFunctions: readonly ProxyTarget[] = [
  { owner: () => crypto, name: 'randomBytes', call: withCallback(bytes) },
  { owner: () => crypto, name: 'randomFillSync', call: fillRange },
  { owner: () => crypto, name: 'randomFill', call: withCallback(fillRange) },
  { owner: () => crypto, name: 'randomInt', call: withCallback(integer) },
  {
    // `getRandomValues` in `node:crypto` delegates to this one.
    owner: () => crypto.webcrypto,
    name: 'getRandomValues',
    call: (simulationContext, args, real) =>
      fill(simulationContext, real.apply(crypto.webcrypto, args)),
  },
];

/**
 * Adds the callback form to a replacement. The real callback form would use the thread pool, which
 * virtual time cannot wait for, so this one computes synchronously and calls back on the next tick.
 */
function withCallback(draw: Draw): ProxyTarget['call'] {
  return (simulationContext, args, real) => {
    const callback = args.at(-1);
    if (typeof callback !== 'function') return draw(simulationContext, args, real);
    const result = draw(simulationContext, args.slice(0, -1), real);
    process.nextTick(callback, null, result);
    return undefined;
  };
}

function fill(simulationContext: SimulationContext, target: unknown): unknown {
  // The value may come from a mock, which can return anything.
  if (!ArrayBuffer.isView(target)) return target;
  const view = bytesOf(target);
  for (let at = 0; at < view.length; at += 1)
    view[at] = Math.floor(simulationContext.random() * 256);
  return target;
}

function bytesOf(target: ArrayBufferView | ArrayBuffer): Uint8Array {
  if (!ArrayBuffer.isView(target)) return new Uint8Array(target);
  return new Uint8Array(target.buffer, target.byteOffset, target.byteLength);
}
