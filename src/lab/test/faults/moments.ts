/** Names the moments of a seed, and counts how many like them there have been. */
import { type BegunCall, keyKindOf } from '../calls/call.js';
import type { Moment } from './draw.js';

/** A line of the program may use so many kinds of keys before a new kind counts for less. */
const keyKindsMax = 4;

interface Kind {
  count: number;
  readonly ofKeys: Map<string, number>;
}

export class Moments {
  readonly #kinds = new Map<string, Kind>();

  /** Moments are alike if the same thing happens to a client after the same line of the program. */
  next(client: string, what: string, call: BegunCall | undefined): Pick<Moment, 'id' | 'rank'> {
    const name = `${client} ${what} ${call?.method} ${call?.site.id}`;
    const kind = this.#kinds.get(name) ?? { count: 0, ofKeys: new Map<string, number>() };
    this.#kinds.set(name, kind);
    kind.count += 1;
    // One function of the program may make all its calls. Then the keys tell them apart.
    const keys = call === undefined ? '' : keyKindOf(call);
    const ofKeys = (kind.ofKeys.get(keys) ?? 0) + 1;
    kind.ofKeys.set(keys, ofKeys);
    const rank = Math.min(kind.count, ofKeys * Math.max(1, kind.ofKeys.size / keyKindsMax));
    return { id: `${name} ${kind.count}`, rank };
  }
}
