/** The routes of a client: to the leader or to one node, and for a named session or for none. */
import { unknownNode } from '../../base/options/options.js';
import type { ClientRoute } from '../batches/batch.js';
import type { Requests } from '../batches/requests.js';

export class Routes {
  /** The route of calls without `node` and `once`. */
  readonly usual: ClientRoute;
  readonly #requests: Requests;
  readonly #pinned = new Map<string, ClientRoute>();
  /** From least to most recently used. */
  readonly #named = new Map<string, ClientRoute>();

  constructor(requests: Requests) {
    this.#requests = requests;
    this.usual = requests.usualRoute;
  }

  /** Throws `RAFT_UNKNOWN_NODE`. */
  to(node: string | undefined, session = ''): ClientRoute {
    if (node === undefined && session === '') return this.usual;
    const { routing } = this.#requests;
    if (node !== undefined && !routing.has(node)) throw unknownNode(node, routing.ids);
    const routes = session === '' ? this.#pinned : this.#named;
    const name = `${node?.length} ${node}${session}`;
    if (session === '' && !routes.has(name)) this.#forgetRemoved();
    const route = routes.get(name) ?? this.#requests.addRoute(node, session);
    routes.delete(name);
    routes.set(name, route);
    if (this.#named.size > this.#requests.bounds.namedRoutesMax) {
      // Its batches keep it as long as they need it.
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
