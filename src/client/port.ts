/**
 * Opens a store client from a `ClientPort`. A port is a plain, cloneable object (not a
 * `MessagePort`) that describes how to reach a cluster, mostly through references to its shared
 * memory. `cluster.port()` creates one, and the application can post it to any thread.
 *
 * `openClient` registers the calling thread with the cluster's supervisor, which manages the nodes'
 * threads and connects clients to them. Each call creates a _guest_: an actor with a mailbox
 * through which it can exchange messages with the nodes, although the supervisor did not start its
 * thread. An `EmbeddedClient` then runs on that mailbox.
 */

import { type GuestPort, openGuest } from '../actor/guest.ts';
import { bugError, isRaftError } from '../base/errors.ts';
import { MemberTable } from '../base/memory/member-table.ts';
import { SizeBoard } from '../base/memory/size-board.ts';
import { type Filled, flag, type Option, type OptionTable } from '../base/options/options.ts';
import { sleep, timeoutClock, wallClockMs } from '../base/time/clock.ts';
import { joinBudget, type SharedBudget } from './batches/call-board.ts';
import { EmbeddedClient } from './embedded-client.ts';
import type { ClientOptions } from './options.ts';
import { resendMs } from './options.ts';
import { type FeedRecord, MemoryFeed } from './reads/memory-feed.ts';
import { FailureBoard } from './routing/failure-board.ts';
import type { ClientSetup } from './setup.ts';

/**
 * The connection details of a cluster, as returned by `cluster.port()`. Send this object to a
 * worker thread and pass it to `connect` there. It can be used any number of times within the
 * process.
 */
export interface ClientPort extends Pick<ClientSetup, 'machines' | 'run'> {
  readonly guest: GuestPort;
  /** The shared memory of the `MemberTable`, which lists the nodes. */
  readonly members: SharedArrayBuffer;
  /**
   * The shared memory of the `FailureBoard`, which lists permanently failed nodes. Default: none.
   */
  readonly failures?: SharedArrayBuffer;
  /**
   * The shared memory in which the nodes keep their keys. Used only if the supervisor gives its
   * guests no `FeedRecord`.
   */
  readonly stores?: readonly SharedArrayBuffer[] | undefined;
  /** The options of the clients that are opened with this port. Default: see `ClientOptions`. */
  readonly options?: ClientOptions;
  /**
   * @internal The memory budget that the in-flight calls of all clients share, if the process has a
   * memory limit.
   */
  readonly budget?: SharedBudget | undefined;
  /** @internal The shared memory of the `SizeBoard`, which shows how full the store is. */
  readonly storeSize?: SharedArrayBuffer;
  /** @internal See `PortOptions`. */
  readonly memoryReads?: boolean;
}

/**
 * The options of `cluster.port()`, which returns the connection details that another thread passes
 * to `connect`. The options apply to every client that is opened with those details.
 */
export interface PortOptions {
  /**
   * Whether clients read keys directly from the leader's memory, without sending a request. This is
   * possible because nodes and clients are threads of one process. If false, each read is sent to a
   * node, as it would be over a network, and the synchronous read `client.peek()` always throws.
   * The option applies to clients that connect with the result of this `cluster.port()` call.
   * Default: true.
   */
  readonly memoryReads?: boolean | undefined;
  /**
   * How long clients wait for a response before they resend a call, in milliseconds. A client waits
   * at most a third of the call's timeout. The wait starts again when the leader reports that the
   * write is still being replicated, or when the node responds to an earlier request. Raise this
   * option if a single request takes longer to reach a node and return. An integer > 0. Default: 500.
   */
  readonly resendMs?: number | undefined;
}

export const portOptions: OptionTable<Filled<PortOptions>> = {
  memoryReads: flag(true),
  resendMs,
};

/** The settings in which one client can differ from the other clients of its port. */
interface OwnSetup extends Pick<ClientSetup, 'id' | 'keepAlive'> {
  readonly retry?: boolean | undefined;
}

/**
 * Retry settings for a client id that is in use. The cluster learns that a client has closed only
 * after a short delay, so the id may be about to become free.
 */
const takenId = { triesMax: 10, againMs: 10 } as const;

/**
 * Opens a client of the port's cluster in this thread. `connect` documents its lifetime and errors.
 */
export async function openClient(
  clientPort: ClientPort,
  own: OwnSetup = {},
): Promise<EmbeddedClient> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await openOnce(clientPort, own);
    } catch (error) {
      const isTaken = isRaftError(error, 'RAFT_INVALID_OPTION') && error.details['isTaken'];
      if (!isTaken || tries === takenId.triesMax) throw error;
      await sleep(timeoutClock, takenId.againMs);
    }
  }
}

async function openOnce(
  clientPort: ClientPort,
  { id, retry, keepAlive }: OwnSetup,
): Promise<EmbeddedClient> {
  const { guest: port, failures, options, machines, run, budget } = clientPort;
  const members = new MemberTable(clientPort.members);
  let client: EmbeddedClient | undefined;
  const guest = await openGuest({ ...port, guestName: id }, (context) => {
    const feed = context.data ? new MemoryFeed(context.data as FeedRecord) : undefined;
    const fixed = clientPort.stores?.slice();
    const opened = new EmbeddedClient({
      actor: context,
      id,
      clock: context.space.clock.forLimits,
      members,
      ...(failures ? { failures: new FailureBoard(failures, members) } : {}),
      options: { ...options, ...(retry !== undefined && { retry }) },
      budget: budget && joinBudget(budget, context),
      keepAlive,
      size: new SizeBoard(clientPort.storeSize),
      stores: clientPort.memoryReads === false ? undefined : (feed ?? fixed),
      machines,
      run,
      wallClock: wallClockMs,
      leave: () => guest.close(),
    });
    client = opened;
    return {
      turn: () => {
        opened.checkFaults();
        opened.turn();
        return false;
      },
      peerDown: () => opened.peerDown(),
      // The supervisor's side may close the guest, and pending calls must still be settled then.
      close: () => {
        opened.stop();
        // The application may keep the closed client, which would keep the nodes' memory alive
        // through these lists.
        feed?.close();
        fixed?.splice(0);
      },
    };
  });
  if (client === undefined)
    throw bugError('The connection to the cluster was opened, but no client was created for it.');
  return client;
}

export const portOption: Option<ClientPort> = {
  expected: 'the result of cluster.port()',
  accept: (port) => {
    const { guest, members, failures, stores = [] } = (port ?? {}) as Partial<ClientPort>;
    const isRead = isShared(members) && [failures ?? [], stores].flat().every(isShared);
    return Array.isArray(guest?.peers) && isRead ? (port as ClientPort) : undefined;
  },
};

/**
 * Tests for a `SharedArrayBuffer`. Unlike `instanceof`, this also accepts one from another `vm`
 * context.
 */
function isShared(memory: unknown): boolean {
  return Object.prototype.toString.call(memory) === '[object SharedArrayBuffer]';
}
