/**
 * The injection points of `simulate`: the events at which a random fault may begin. Every store
 * call is one. So are a client's first read of the wall clock and the application's first use of a
 * TTL.
 *
 * Points are grouped into kinds. Two calls are of the same kind if they come from the same place in
 * the source and use similar keys and options. Faults are aimed at kinds, so that a line that runs
 * once, after a thousand writes, gets as much attention as the loop before it.
 */
import { type BegunCall, callText, keyPrefixOf } from '../calls/call.ts';
import { argumentOf } from '../calls/call-table.ts';
import type { CallTraits } from '../calls/call-traits.ts';

/** An event at which a random fault may begin. */
export interface InjectionPoint {
  /** An id that stays the same when the seed is rerun with fewer faults. */
  readonly id: string;
  readonly client: string;
  readonly kind: string;
  /** 1 for the first point of its kind in the run, 2 for the second, and so on. */
  readonly rank: number;
  /** Whether the call repeats the client's previous one, which failed. */
  readonly isRetry: boolean;
  readonly subject: CallTraits | 'wall clock' | 'first TTL';
}

/**
 * The maximum number of distinct forms (key prefix and option names) per call site. Calls with
 * further forms share one kind.
 */
const formsMax = 8;

export class InjectionPoints {
  /** The number of points so far, by kind, and by client and kind. */
  readonly #counts = new Map<string, number>();
  /** The forms of the calls that each place in the source has made. */
  readonly #forms = new Map<string, Set<string>>();
  /** The text of each client's latest call, if that failed. */
  readonly #failures = new Map<string, string>();

  /** Counts an injection point of a client, and returns it. */
  next(
    client: string,
    kind: string,
    subject: InjectionPoint['subject'],
    call?: BegunCall,
  ): InjectionPoint {
    const own = `${client}\n${kind}`;
    const failure = call && this.#failures.get(client);
    const isRetry = call !== undefined && failure !== undefined && failure === requestText(call);
    if (call !== undefined) this.#failures.delete(client);
    // Retries are numbered separately, so that removing a fault does not renumber the later calls.
    const series = isRetry ? `${own} ${this.#counts.get(own)} retry` : own;
    const id = `${series} ${this.#count(series)}`;
    return { id, client, kind, rank: this.#count(kind), isRetry, subject };
  }

  addFailure(call: BegunCall): void {
    this.#failures.set(call.client, requestText(call));
  }

  /**
   * Returns the kind of a call, which consists of its call site, its key prefix and the names of
   * its options. The call site alone is not enough, because an application may make all its calls
   * through one helper function.
   */
  kindOf(call: BegunCall): string {
    const place = `${call.method} ${call.site.id} ${call.outer?.site.id ?? ''}`;
    const forms = this.#forms.getOrInsertComputed(place, () => new Set());
    const options = Object.keys(Object(argumentOf(call, 'options')));
    const form = `${keyPrefixOf(call)} ${options.join()}`;
    if (forms.size < formsMax) forms.add(form);
    return forms.has(form) ? `${place} ${form}` : place;
  }

  #count(name: string): number {
    const count = (this.#counts.get(name) ?? 0) + 1;
    this.#counts.set(name, count);
    return count;
  }
}

/** Formats a call without its steps, which a transaction does not have when it begins. */
function requestText(call: BegunCall): string {
  return `${call.site.id} ${callText({ ...call, steps: undefined })}`;
}
