/**
 * `balsa/socket.io`: an adapter that lets socket.io servers sharing a balsa store act as one.
 *
 * The store is the message bus. Each server has a presence key, and writes its outgoing messages as
 * numbered keys called _frames_. Every server watches all of these keys, and a frame is deleted
 * once all servers have read it. A broadcast takes this path:
 *
 *     StoreAdapter ─> Member ─> Writer ─> store ─> Reader ─> Member ─> StoreAdapter
 *     └────── sending server ────────┘             └───── each other server ──────┘
 *
 * There is one `StoreAdapter` per socket.io namespace, and one `Member` per server. The member also
 * runs the background tasks that announce the server (`Presence`), exclude servers that hang
 * (`Watchdog`), and limit the space that frames take (`FrameQuota`, `OrphanCleaner`).
 */
import type { Adapter } from 'socket.io-adapter';
import { checkOptions } from '../../../base/options/options.ts';
import type { BasicStore } from '../../../for-features.ts';
import { checkFramework } from '../framework-version.ts';
import { whenOpen } from '../namespace.ts';
import { type Namespace, StoreAdapter } from './adapter.ts';
import { Member } from './member.ts';
import { type SocketIoOptions, socketIoOptions } from './options.ts';

export type { SocketIoOptions };

/**
 * Creates a socket.io adapter that relays messages between servers through a balsa store.
 *
 * The adapter uses the store until `io.close()`, and never closes it. Throws `RAFT_INVALID_OPTION`
 * for an invalid argument.
 *
 * The adapter needs the package `socket.io-adapter`, which is installed with socket.io. If your
 * package manager hides indirect dependencies, install that package yourself. With a version older
 * than 2.5.4, importing `balsa/socket.io` throws `RAFT_INVALID_OPTION`. To fix that, run `npm
 * install socket.io@4 socket.io-adapter@2`.
 *
 * @example
 * import { createAdapter } from 'balsa/socket.io';
 * import { Server } from 'socket.io';
 *
 * const io = new Server(3000, { adapter: createAdapter(store) });
 */
export function createAdapter(
  store: BasicStore | PromiseLike<BasicStore>,
  options: SocketIoOptions = {},
): (namespace: object) => Adapter {
  checkFramework('socket.io-adapter');
  const checked = checkOptions(socketIoOptions, options);
  const opening = whenOpen(store);
  const members = new WeakMap<object, Member>();

  // socket.io calls this function with `new`, so it cannot be an arrow function.
  function adapterOf(namespace: object): Adapter {
    const nsp = namespace as Namespace;
    const adapter = new StoreAdapter(nsp, (id) => {
      return members.getOrInsertComputed(
        nsp.server,
        () => new Member(id, nsp.server, opening, checked),
      );
    });
    // `io.adapter()` does not close the adapter that it replaces, so close it here.
    if (nsp.adapter instanceof StoreAdapter) void nsp.adapter.close();
    return adapter;
  }
  return adapterOf;
}
