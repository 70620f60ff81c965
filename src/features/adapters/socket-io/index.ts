/** `balsa/socket.io`: lets the socket.io servers that share a store act as one. */
import type { Adapter } from 'socket.io-adapter';
import type { Store } from '../../../api/store.js';
import { checkOptions } from '../../../base/options/options.js';
import { checkFramework } from '../framework-version.js';
import { whenOpen } from '../namespace.js';
import { type Namespace, StoreAdapter } from './adapter.js';
import { Member } from './member.js';
import { type SocketIoOptions, socketIoOptions } from './options.js';

export type { SocketIoOptions };

/**
 * Makes an adapter for socket.io. It uses the store until `io.close()`, and never closes it. Throws
 * `RAFT_INVALID_OPTION`.
 *
 * @example
 * import { createAdapter } from 'balsa/socket.io';
 * import { Server } from 'socket.io';
 *
 * const io = new Server(3000, { adapter: createAdapter(store) });
 */
export function createAdapter(
  store: Store | PromiseLike<Store>,
  options: SocketIoOptions = {},
): (namespace: object) => Adapter {
  checkFramework('socket.io-adapter');
  const checked = checkOptions(socketIoOptions, options);
  const opening = whenOpen(store);
  const members = new WeakMap<object, Member>();

  // socket.io calls it with `new`, so it cannot be an arrow function.
  function adapterOf(namespace: object): Adapter {
    const nsp = namespace as Namespace;
    const adapter = new StoreAdapter(nsp, (id) => {
      const member = members.get(nsp.server) ?? new Member(id, nsp.server, opening, checked);
      members.set(nsp.server, member);
      return member;
    });
    // `io.adapter()` does not close the adapter that it replaces.
    if (nsp.adapter instanceof StoreAdapter) void nsp.adapter.close();
    return adapter;
  }
  return adapterOf;
}
