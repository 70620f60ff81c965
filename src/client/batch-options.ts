/**
 * Turns the options of a store client's call into `BatchOptions`, which say where the call is sent
 * and which other calls may share its batch (a group of calls sent as one request).
 *
 * Every call that is sent to a node needs these options, so this is also where calls on a closed
 * client are rejected. Several store objects (_handles_) can share one client. Each handle has its
 * own resolver, because it can be closed independently.
 */

import type { CheckedCall, ReadCall, Reserve } from '../api/call-options.ts';
import type { Consistency, WriteName } from '../api/store.ts';
import { stopped } from '../api/store-errors.ts';
import type { BatchOptions } from './batches/batch.ts';
import type { Batcher } from './batches/batcher.ts';
import type { CallStart } from './reads/message-reads.ts';
import type { Routes } from './routing/routes.ts';

/** The options of a write. `once` selects a named session and a serial number in it. */
export interface CommitCall extends CheckedCall, Reserve {
  readonly once?: WriteName | undefined;
  /** See `BatchOptions.identity`. */
  readonly identity?: Uint8Array;
}

type BatchCall = CommitCall & Partial<ReadCall> & CallStart;

export class BatchOptionsResolver {
  readonly #client: { readonly isClosed: boolean };
  readonly #routes: Routes;

  constructor(client: { readonly isClosed: boolean }, routes: Routes) {
    this.#client = client;
    this.#routes = routes;
  }

  /** Returns the batch options for a call made without options. Throws if the client is closed. */
  defaultsOf({ options }: Batcher): BatchOptions {
    if (this.#client.isClosed) throw stopped('rejected');
    return options;
  }

  /** Returns the batch options for a call's validated options. Throws if the client is closed. */
  of(
    call: BatchCall,
    isRead: boolean,
    consistency: Consistency = call.consistency ?? 'linearizable',
  ): BatchOptions {
    if (this.#client.isClosed) throw stopped('rejected');
    const { timeoutMs, signal, sinceMs } = call;
    // `once` names a session whose serial numbers the application chooses, and the route of such a
    // session carries only writes. An empty write is sent as a read, so its `once` is ignored.
    const once = isRead ? undefined : call.once;
    const route = this.#routes.to(call.node, once?.session);
    return {
      route,
      isRead,
      timeoutMs,
      signal,
      consistency,
      serial: once?.serial,
      identity: once && call.identity,
      sinceMs,
    };
  }
}
