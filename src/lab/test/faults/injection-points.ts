/**
 * Identifies and ranks the fault injection points in a run of `simulate`: the events, such as a
 * client sending a call, at which a random fault may begin.
 *
 * Each point gets an id that stays the same when the run is repeated, so that its faults can be
 * replayed. Its rank counts the similar points so far. `draw.ts` lowers the probability of a fault
 * as the rank grows, so that a hot loop does not attract all the faults.
 */
import { type BegunCall, keyPrefixOf } from '../calls/call.js';
import type { InjectionPoint } from './draw.js';

/**
 * The number of key prefixes that one source line may use before each further prefix counts as less
 * novel.
 */
const keyKindsMax = 4;

/** The number of similar points so far: in total, and by the key prefix of the call. */
interface Kind {
  count: number;
  readonly ofKeys: Map<string, number>;
}

export class InjectionPoints {
  readonly #kinds = new Map<string, Kind>();

  /**
   * Counts an injection point, and returns its id and rank. `what` names the event, such as
   * `sends`, and `call` is the client's latest store call. Points are similar if the same event
   * happens to the same client after a call from the same source line.
   */
  next(
    client: string,
    what: string,
    call: BegunCall | undefined,
  ): Pick<InjectionPoint, 'id' | 'rank'> {
    const name = `${client} ${what} ${call?.method} ${call?.site.id}`;
    const kind = this.#kinds.get(name) ?? { count: 0, ofKeys: new Map<string, number>() };
    this.#kinds.set(name, kind);
    kind.count += 1;
    // An application may make all its calls through one function, so also distinguish them by key
    // prefix.
    const keys = call === undefined ? '' : keyPrefixOf(call);
    const ofKeys = (kind.ofKeys.get(keys) ?? 0) + 1;
    kind.ofKeys.set(keys, ofKeys);
    const rank = Math.min(kind.count, ofKeys * Math.max(1, kind.ofKeys.size / keyKindsMax));
    return { id: `${name} ${kind.count}`, rank };
  }
}
