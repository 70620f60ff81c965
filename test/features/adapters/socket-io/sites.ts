/**
 * Starts socket.io servers in the test's process. A "site" is a server with one real client, and a
 * "visitor" is a client.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import { Server, type ServerOptions, type Socket } from 'socket.io';
import { type Socket as Client, io as dial } from 'socket.io-client';
import {
  createAdapter,
  type SocketIoOptions,
} from '../../../../src/features/adapters/socket-io/index.ts';
import { openStore, type RaftError, type Store } from '../../../../src/index.ts';
import { hangMs } from '../../../support/hang.ts';
import { until } from '../../../support/until.ts';

/** A client and the events that it has received, each as an array of name and arguments. */
export interface Visitor {
  readonly client: Client;
  readonly got: unknown[][];
}

export interface Site extends Visitor {
  readonly io: Server;
  readonly port: number;
  /** The client, as its server sees it. */
  readonly socket: Socket;
  readonly errors: RaftError[];
}

interface SiteOptions extends SocketIoOptions {
  readonly server?: Partial<ServerOptions>;
  /** Called with the server before its client connects. */
  readonly onListening?: (io: Server) => void;
}

export async function storeOf(t: ExecutionContext, options = {}): Promise<Store> {
  const store = await openStore({ size: 1, threads: 0, requestTimeoutMs: hangMs, ...options });
  t.teardown(() => store.close());
  return store;
}

export async function visit(t: ExecutionContext, port: number, nsp = '/'): Promise<Visitor> {
  const options = { transports: ['websocket'], forceNew: true, reconnection: false };
  const client = dial(`http://127.0.0.1:${port}${nsp}`, { ...options, timeout: hangMs });
  t.teardown(() => void client.close());
  const got: unknown[][] = [];
  client.onAny((...event) => got.push(event));
  await new Promise((resolve, reject) => client.on('connect', resolve).on('connect_error', reject));
  return { client, got };
}

export async function siteOf(
  t: ExecutionContext,
  store: Store | Promise<Store>,
  { server, onListening, ...options }: SiteOptions = {},
): Promise<Site> {
  const errors: RaftError[] = [];
  const onError = (error: RaftError) => errors.push(error);
  const adapter = createAdapter(store, { timeoutMs: hangMs, onError, ...options });
  const http = createServer().listen(0, '127.0.0.1');
  const io = new Server(http, { adapter, ...server });
  t.teardown(() => io.close());
  await once(http, 'listening');
  const { port } = http.address() as AddressInfo;
  onListening?.(io);
  const visitor = await visit(t, port);
  return { io, port, errors, socket: io.sockets.sockets.get(visitor.client.id), ...visitor };
}

/** Starts a server whose watch pauses on `hold` and resumes on `release`. */
export async function laggingSite(
  t: ExecutionContext,
  store: Store,
): Promise<Site & { hold(): void; release(): void }> {
  let isHeld = false;
  async function* watch(range, { since, signal }) {
    for (let known = since; ;) {
      await until(() => !isHeld);
      for await (const step of store.watch(range, { since: known, signal })) {
        if (isHeld) break;
        known = step.revision;
        yield step;
      }
    }
  }
  const site = await siteOf(t, wrapped(store, { watch }));
  const release = () => {
    isHeld = false;
  };
  t.teardown(release);
  return { ...site, hold: () => (isHeld = true), release };
}

export async function threeSites(t: ExecutionContext, store: Store): Promise<Site[]> {
  const sites = await Promise.all([1, 2, 3].map(() => siteOf(t, store)));
  t.teardown(() => Promise.all(sites.map(({ io }) => io.close())));
  await until(async () => (await store.count({ prefix: 'socket.io/default/v1/server/' })) === 3);
  return sites;
}

/**
 * Resolves to the events that each visitor has received since the last call. A final marker event
 * proves that no more are on the way.
 */
export async function received(
  sender: { emit(name: string): unknown },
  visitors: readonly Visitor[],
): Promise<unknown[][][]> {
  sender.emit('end');
  await until(() => visitors.every(({ got }) => got.at(-1)?.[0] === 'end'));
  return visitors.map(({ got }) => got.splice(0).slice(0, -1));
}

export function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at);
}

/** Wraps a store, overriding some of its methods. */
export function wrapped(store: Store, methods: Partial<Store>): Store {
  return new Proxy(store, {
    get: (target, name) => methods[name] ?? target[name]?.bind(target),
  });
}

/** Wraps a store so that `commit` intercepts the commit of each frame. */
export function withFrameCommit(
  store: Store,
  commit: (real: () => Promise<unknown>) => Promise<unknown>,
): Store {
  const atomic = () => {
    const write = store.atomic();
    const [set, real] = [write.set.bind(write), write.commit.bind(write)];
    write.set = (key, ...rest) => {
      if (String(key).includes('/frame/')) write.commit = (options) => commit(() => real(options));
      return set(key, ...rest);
    };
    return write;
  };
  return wrapped(store, { atomic });
}

/** Wraps a store to drop the TTL of frames, so that only the server can delete them. */
export function withoutTtl(store: Store): Store {
  const atomic = () => {
    const write = store.atomic();
    const set = write.set.bind(write);
    write.set = (key, value, options) => set(key, value, options?.ttlMs ? {} : options);
    return write;
  };
  return wrapped(store, { atomic });
}

export function framesIn(store: Store): Promise<number> {
  return store.count({ prefix: 'socket.io/default/v1/frame/' });
}
