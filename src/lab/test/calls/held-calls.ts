/**
 * Implements the `slow-call` fault of `simulate`: holds back some of a client's store calls before
 * they are sent. Later calls may overtake them, as the store's API contract allows. Only writes to
 * the same key keep their order, so a write also waits for any held write to one of its keys.
 */

import { AsyncResource } from 'node:async_hooks';
import { deletion } from '../../../api/basic-store.ts';
import { type Codec, codecs } from '../../../api/codec.ts';
import { isPlain } from '../../../base/options/fields.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { fingerprintRules } from '../../../protocol/encoding/rules.ts';
import type { Value } from '../../../protocol/value.ts';
import { valueToBytes } from '../../../protocol/value.ts';
import type { Step } from './call.ts';
import { itemsOf, rowOf } from './call-table.ts';

/** The keys that a call writes: none for a read, and `all` if they are not known in advance. */
type Keys = readonly string[] | 'all';

interface Held {
  readonly keys: Keys;
  readonly send: () => void;
  /** Whether the call's own delay has passed. It may still wait for an earlier write. */
  isDue: boolean;
}

export class HeldCalls {
  readonly #clock: Clock;
  /** The held calls, in the order in which they were made. */
  #held: Held[] = [];
  /** The keys that the held calls write. */
  #keys: Set<string> | 'all' = new Set();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** Whether a write to these keys must wait for a held call. */
  blocks(keys: Keys): boolean {
    const held = this.#keys;
    if (keys === 'all') return held === 'all' || held.size > 0;
    return keys.some((key) => held === 'all' || held.has(key));
  }

  /** Calls `send` once `delayMs` has passed and all earlier writes to these keys have been sent. */
  hold(keys: Keys, delayMs: number, send: () => Promise<unknown>): Promise<unknown> {
    return new Promise((resolve) => {
      const held = { keys, send: AsyncResource.bind(() => resolve(send())), isDue: delayMs === 0 };
      this.#keep(held);
      if (held.isDue) return;
      this.#clock.setTimer(delayMs, () => {
        held.isDue = true;
        this.#sendDue();
      });
    });
  }

  /** Sends all held calls immediately, in order. */
  readonly flush = (): void => {
    for (const held of this.#held) held.isDue = true;
    this.#sendDue();
  };

  #sendDue(): void {
    const all = this.#held;
    const due: Held[] = [];
    this.#held = [];
    this.#keys = new Set();
    for (const held of all) {
      if (held.isDue && !this.blocks(held.keys)) due.push(held);
      else this.#keep(held);
    }
    for (const { send } of due) send();
  }

  #keep(held: Held): void {
    this.#held.push(held);
    if (held.keys === 'all') this.#keys = 'all';
    else if (this.#keys !== 'all') for (const key of held.keys) this.#keys.add(key);
  }
}

/**
 * Copies a call's arguments, because the application may mutate them while the call is held.
 * Returns `undefined` if they cannot be copied.
 */
export function copyArguments({ method, args }: Step, codec: Codec): unknown[] | undefined {
  const copyValue = (value: unknown): unknown =>
    value === undefined || value === deletion ? value : codec.decode(codec.encode(value as Value));
  const copyPair = ([key, value]: unknown[]): unknown => [copy(key), copyValue(value)];
  try {
    return args.map((arg, at) => {
      const role = rowOf(method).args[at];
      if (role === 'value' || role === 'expected') return copyValue(arg);
      if (role !== 'keys' && role !== 'pairs') return copy(arg);
      const items = itemsOf(arg) as unknown[][] | undefined;
      if (items === undefined) throw new TypeError('An iterator cannot be copied.');
      return items.map(role === 'pairs' ? copyPair : copy);
    });
  } catch {
    return undefined;
  }
}

/** Copies a key, a range or an options object. */
function copy(arg: unknown): unknown {
  if (arg instanceof Uint8Array) return Uint8Array.from(arg);
  if (typeof arg !== 'object' || arg === null || Array.isArray(arg) || !isPlain(arg)) return arg;
  return Object.fromEntries(
    Object.entries(arg).map(([name, field]) => [name, copyField(name, field)]),
  );
}

/** Copies one option. Locks and signals are passed by reference, because their identity matters. */
function copyField(name: string, field: unknown): unknown {
  if (name === 'fingerprint')
    return codecs.balsa.decode(valueToBytes(field, Infinity, fingerprintRules));
  if (Array.isArray(field)) return [...field];
  return name === 'once' || field instanceof Uint8Array ? copy(field) : field;
}
