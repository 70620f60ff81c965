/** The store of a cluster: each verb is done by the client on the thread of the cluster. */

import type { Store } from '../api/store.js';
import type { Client } from '../client/client.js';

type Verbs = Omit<Store, 'close' | typeof Symbol.asyncDispose>;

export abstract class StoreAccess implements Verbs {
  // `get` and `set` are written out, because the general form slows down the quickest calls.
  readonly get: Client['get'] = (key, options) => this.client.get(key, options);
  readonly peek: Client['peek'] = this.#verb('peek');
  readonly entry: Client['entry'] = this.#verb('entry');
  readonly getMany: Client['getMany'] = this.#verb('getMany');
  readonly entries: Client['entries'] = this.#verb('entries');
  readonly keys: Client['keys'] = this.#verb('keys');
  readonly count: Client['count'] = this.#verb('count');
  readonly set: Client['set'] = (key, value, options) => this.client.set(key, value, options);
  readonly delete: Client['delete'] = this.#verb('delete');
  readonly increment: Client['increment'] = this.#verb('increment');
  readonly cas: Client['cas'] = this.#verb('cas');
  readonly setMany: Client['setMany'] = this.#verb('setMany');
  readonly atomic: Client['atomic'] = this.#verb('atomic');
  readonly transaction: Client['transaction'] = this.#verb('transaction');
  readonly watch: Client['watch'] = this.#verb('watch');
  readonly lease: Client['lease'] = this.#verb('lease');
  readonly lock: Client['lock'] = this.#verb('lock');
  readonly locks: Client['locks'] = this.#verb('locks');
  readonly breakLock: Client['breakLock'] = this.#verb('breakLock');
  readonly compact: Client['compact'] = this.#verb('compact');
  /** A custom state machine of the cluster, by its name in `createCluster({ machines })`. */
  readonly machine: Client['machine'] = this.#verb('machine');
  /** Sends a command to the machine of the option `stateMachine`. */
  readonly submit: Client['submit'] = this.#verb('submit');
  /** Asks the machine of the option `stateMachine`. */
  readonly query: Client['query'] = this.#verb('query');

  /** Throws `RAFT_STOPPED` before the cluster has started. */
  abstract readonly client: Client;

  #verb<Name extends keyof Client>(name: Name): Client[Name] {
    const call = (...args: unknown[]): unknown => {
      const { client } = this;
      return (client[name] as (...all: unknown[]) => unknown).apply(client, args);
    };
    return call as Client[Name];
  }
}
