/**
 * The survey: what `simulate` learns about the application from one run without faults, before the
 * first seed. It lists the kinds of injection point (events at which a fault may begin, such as
 * store calls), with a few examples of each, so that its size does not depend on the length of the
 * run. `plan.ts` aims the faults of every seed at them.
 */
import type { CallTraits } from '../calls/call-traits.ts';
import type { InjectionPoint } from './injection-points.ts';

/** The injection points of one kind. */
export interface SurveyedKind {
  /**
   * The first points, a few in the middle, and the last one. The last one's `rank` is the number of
   * points.
   */
  readonly examples: InjectionPoint[];
}

export class Survey {
  /** The kinds, in the order in which they first occurred. */
  readonly kinds: Map<string, SurveyedKind> = new Map();
  /** The number of injection points. */
  size = 0;
  /** The names of the clients that made calls. */
  readonly clients: Set<string> = new Set();
  /** Whether any call accepted a value that is out of date. */
  hasStaleReads = false;
  /** Whether any call acquired a lock, a lease or a key with a TTL. */
  hasClaims = false;
  /** The virtual time at which the last call ended, in ms. */
  spanMs = 0;
  /** Whether the application showed that it targets etcd. */
  isOnEtcd = false;
  /** The clients that read and wrote each group of keys. */
  readonly #users = new Map<string, { readers: Set<string>; writers: Set<string> }>();

  add(point: InjectionPoint): void {
    const { subject, client } = point;
    if (typeof subject !== 'string' && !subject.isTest) this.clients.add(client);
    const kind = this.kinds.getOrInsert(point.kind, { examples: [] });
    const last = kind.examples.at(-1);
    if (last !== undefined && !isKept(last.rank)) kind.examples.pop();
    kind.examples.push(point);
    this.size += 1;
  }

  /** Returns the number of injection points of a kind. */
  countOf(kind: string): number {
    return this.kinds.get(kind)?.examples.at(-1)?.rank ?? 0;
  }

  /** Records the keys of a call that has ended. */
  addAccess(client: string, traits: CallTraits, atMs: number): void {
    const { groups, writes, isTest, isStale, acquires } = traits;
    this.spanMs = atMs;
    this.hasClaims ||= acquires;
    this.hasStaleReads ||= isStale;
    for (const group of isTest ? [] : groups) {
      const users = this.#users.getOrInsertComputed(group, () => ({
        readers: new Set(),
        writers: new Set(),
      }));
      (writes ? users.writers : users.readers).add(client);
    }
  }

  /** Whether another client used similar keys, and at least one of the two wrote them. */
  isContended(client: string, { groups, writes }: Pick<CallTraits, 'groups' | 'writes'>): boolean {
    const hasOther = (clients?: Set<string>): boolean =>
      clients !== undefined && clients.size > (clients.has(client) ? 1 : 0);
    return groups.some((group) => {
      const users = this.#users.get(group);
      return hasOther(users?.writers) || (writes && hasOther(users?.readers));
    });
  }
}

/** Selects the ranks 1, 2, 3, 4, 8, 16, 32 and so on. */
function isKept(rank: number): boolean {
  return rank === 3 || (rank & (rank - 1)) === 0;
}
