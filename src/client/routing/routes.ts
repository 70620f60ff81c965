/**
 * Looks up or creates the route for a call of the store client. A _route_ (`ClientRoute`) is a
 * destination with its own send queues and session. The call's options select it: `node` pins the
 * call to one node instead of the leader, and `once` may name a session whose serial numbers the
 * application chooses. The routes of named sessions are kept in an LRU cache.
 */
import { unknownNode } from '../../base/options/options.ts';
import type { ClientRoute } from '../batches/batch.ts';
import type { Requests } from '../batches/requests.ts';

export class Routes {
  /**
   * The default route, which leads to the leader. Calls without the `node` and `once` options use
   * it.
   */
  readonly defaultRoute: ClientRoute;
  readonly #requests: Requests;
  readonly #pinned = new Map<string, ClientRoute>();
  /** The routes of named sessions, from least to most recently used. */
  readonly #named = new Map<string, ClientRoute>();

  constructor(requests: Requests) {
    this.#requests = requests;
    this.defaultRoute = requests.defaultRoute;
  }

  /**
   * Returns the route to `node` (or to the leader) for the named `session` (or an anonymous one).
   * Throws `RAFT_UNKNOWN_NODE`.
   */
  to(node: string | undefined, session = ''): ClientRoute {
    if (node === undefined && session === '') return this.defaultRoute;
    const { routing } = this.#requests;
    if (node !== undefined && !routing.has(node)) throw unknownNode(node, routing.ids);
    const routes = session === '' ? this.#pinned : this.#named;
    const name = `${node?.length} ${node}${session}`;
    if (session === '' && !routes.has(name)) this.#forgetRemoved();
    const route = routes.get(name) ?? this.#requests.addRoute(node, session);
    routes.delete(name);
    routes.set(name, route);
    if (this.#named.size > this.#requests.bounds.namedRoutesMax) {
      // Eviction is safe, because pending batches keep their own reference to the route.
      const [oldest = ''] = this.#named.keys();
      this.#named.delete(oldest);
    }
    return route;
  }

  #forgetRemoved(): void {
    for (const [name, { pin = '' }] of this.#pinned) {
      if (!this.#requests.routing.has(pin)) this.#pinned.delete(name);
    }
  }
}
