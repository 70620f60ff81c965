/** The random functions of `crypto`, and their answers in a simulation. */
import crypto from 'node:crypto';
import { unfaked } from '../../../base/time/real-timers.js';
import type { SimulationContext } from './context.js';
import type { Place } from './covers.js';
import type { Callback } from './timers.js';

type Draw = (simulationContext: SimulationContext, args: unknown[], real: Callback) => unknown;

/** A test may mock it later. */
const randomFillSync = unfaked(crypto, 'randomFillSync');

// Each calls the real function first, which checks the arguments.

const bytes: Draw = (simulationContext, args, real) => fill(simulationContext, real(...args));

const part: Draw = (simulationContext, args) => {
  const [target, offset = 0, size] = args as [ArrayBufferView, number?, number?];
  Reflect.apply(randomFillSync, crypto, args);
  const unit = (target as Partial<Uint8Array>).BYTES_PER_ELEMENT ?? 1;
  const end = size === undefined ? undefined : (offset + size) * unit;
  fill(simulationContext, bytesOf(target).subarray(offset * unit, end));
  return target;
};

const whole: Draw = (simulationContext, args, real) => {
  real(...args);
  const [min, max] = (args[1] === undefined ? [0, args[0]] : args) as [number, number];
  return min + Math.floor(simulationContext.random() * (max - min));
};

export const draws: readonly Place[] = [
  { owner: () => crypto, name: 'randomBytes', call: withCallback(bytes) },
  { owner: () => crypto, name: 'randomFillSync', call: part },
  { owner: () => crypto, name: 'randomFill', call: withCallback(part) },
  { owner: () => crypto, name: 'randomInt', call: withCallback(whole) },
  {
    // The function of this name in `node:crypto` calls this one.
    owner: () => crypto.webcrypto,
    name: 'getRandomValues',
    call: (simulationContext, args, real) =>
      fill(simulationContext, real.apply(crypto.webcrypto, args)),
  },
];

/** The form with a callback would use the thread pool, for which virtual time cannot wait. */
function withCallback(draw: Draw): Place['call'] {
  return (simulationContext, args, real) => {
    const callback = args.at(-1);
    if (typeof callback !== 'function') return draw(simulationContext, args, real);
    const result = draw(simulationContext, args.slice(0, -1), real);
    process.nextTick(callback, null, result);
    return undefined;
  };
}

function fill(simulationContext: SimulationContext, target: unknown): unknown {
  // A mock may return anything.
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
