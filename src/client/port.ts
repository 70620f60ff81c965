/** How a thread gets a client of a cluster: by a port, which is plain data. */

import { type GuestPort, openGuest } from '../actor/guest.js';
import { isRaftError, RaftError } from '../base/errors.js';
import { MemberTable } from '../base/memory/member-table.js';
import { SizeBoard } from '../base/memory/size-board.js';
import { flag, type Option, type OptionTable } from '../base/options/options.js';
import { limitClock, sleep, wallClockMs } from '../base/time/clock.js';
import { joinBudget, type SharedBudget } from './batches/call-board.js';
import { EmbeddedClient } from './embedded-client.js';
import type { ClientOptions } from './options.js';
import { resendMs } from './options.js';
import { type FeedRecord, MemoryFeed } from './reads/memory-feed.js';
import { FailureBoard } from './routing/failure-board.js';
import type { ClientSetup } from './setup.js';

/** Plain data: any thread of the process may open clients with it, as many as it likes. */
export interface ClientPort extends Pick<ClientSetup, 'machines' | 'run'> {
  readonly guest: GuestPort;
  /** The memory of the `MemberTable`. */
  readonly members: SharedArrayBuffer;
  /** Which nodes are down for good, as `FailureBoard` reads it. Default: none. */
  readonly failures?: SharedArrayBuffer;
  /** For a supervisor that gives its guests no `FeedRecord`: where its nodes keep their keys. */
  readonly stores?: readonly SharedArrayBuffer[] | undefined;
  /** Default: see `ClientOptions`. */
  readonly options?: ClientOptions;
  /** @internal Under a memory limit: what the calls in flight of all clients may take. */
  readonly budget?: SharedBudget | undefined;
  /** @internal The memory of the `SizeBoard`. */
  readonly storeSize?: SharedArrayBuffer;
  /** @internal See `PortOptions`. */
  readonly memoryReads?: boolean;
}

/** What holds for all clients of a port. */
export interface PortOptions {
  /**
   * Whether its clients read the leader's shared memory. Otherwise each read asks a node, as on a
   * network, and `peek` throws. Default true.
   */
  readonly memoryReads?: boolean;
  /**
   * How long clients wait for a response before they resend a call. The wait is at most a third of
   * the call's timeout, and restarts when the leader reports that a write is still being
   * replicated. Raise it if the client's own link is slow. Whole ms, default 500.
   */
  readonly resendMs?: number;
}

export const portOptions: OptionTable<Required<PortOptions>> = {
  memoryReads: flag(true),
  resendMs,
};

/** In what one client differs from the others of its port. */
interface OwnSetup extends Pick<ClientSetup, 'id' | 'keepAlive'> {
  readonly retry?: boolean | undefined;
}

/** The cluster hears a little later that a client has ended. So a taken id is asked for again. */
const takenId = { triesMax: 10, againMs: 10 } as const;

/** Opens the client of a port in this thread; `connect` says how it ends. */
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
      await sleep(limitClock, takenId.againMs);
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
        opened.noticeFaults();
        opened.turn();
        return false;
      },
      peerDown: () => opened.peerDown(),
      // The other side may end the guest: calls settle all the same.
      close: () => {
        opened.stop();
        // The program may keep the client, and the client keeps these lists.
        feed?.close();
        fixed?.splice(0);
      },
    };
  });
  if (client === undefined)
    throw new RaftError('RAFT_BROKEN_INVARIANT', 'the guest has no behavior');
  return client;
}

export const portOption: Option<ClientPort> = {
  expected: 'what cluster.port() resolves to',
  accept: (port) => {
    const { guest, members, failures, stores = [] } = (port ?? {}) as Partial<ClientPort>;
    const isRead = isShared(members) && [failures ?? [], stores].flat().every(isShared);
    return Array.isArray(guest?.peers) && isRead ? (port as ClientPort) : undefined;
  },
};

/** This also accepts memory from another context of the process. */
function isShared(memory: unknown): boolean {
  return Object.prototype.toString.call(memory) === '[object SharedArrayBuffer]';
}
