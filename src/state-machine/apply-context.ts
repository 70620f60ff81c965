/**
 * The context that a custom state machine's `apply` receives: a time and random numbers that come
 * from the log, and are therefore the same on every node.
 */
import { Prng } from '../base/prng.ts';
import type { BatchReader } from '../protocol/batch-reader.ts';
import type { MachineContext } from '../protocol/custom-machine.ts';

/** The context that the log provides for a command. `nowMs` is the leader's wall-clock time. */
export interface LoggedCommand {
  readonly index: number;
  readonly nowMs: number;
  readonly version: string;
  /** The command's position in its batch. */
  readonly position: number;
  /** The client's limit on the size of a value, which applies to the result, or 0. */
  readonly valueBytesMax: number;
}

/**
 * The third argument of `apply`. `random` is an accessor, so that it can be destructured but is not
 * part of `{ ...context }`. A state machine may store that copy, and a function cannot be encoded.
 */
export class ApplyContext implements MachineContext {
  readonly nowMs: number;
  readonly version: string | undefined;
  #random: () => number;

  constructor(nowMs: number, version: string | undefined, random: () => number) {
    this.nowMs = nowMs;
    this.version = version;
    this.#random = random;
  }

  get random(): () => number {
    return this.#random;
  }

  set random(random: () => number) {
    this.#random = random;
  }
}

/** Creates the context of a command. The seed is the command's position in the log. */
export function contextOf(
  { clientId, firstSerial }: BatchReader,
  { index, position, nowMs, version }: LoggedCommand,
): MachineContext {
  let prng: Prng | undefined;
  return new ApplyContext(nowMs, version || undefined, () => {
    prng ??= new Prng(`${index} ${clientId} ${firstSerial} ${position}`);
    return prng.next();
  });
}
