/**
 * The targets that the benchmarks' client processes call for comparison with a balsa store: a Redis
 * server, and an echo server on a bare Unix socket, which shows the minimum cost of a request to
 * another process.
 *
 * This file also defines the web server workload of `balsa bench processes`, for both balsa and
 * Redis.
 */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Store } from '../../src/api/store.ts';
import { loadInstalled } from '../harness/installed-package.ts';
import { type SafeCalls, type ScriptingRedis, safeCallsOfRedis } from './safe-calls.ts';

/** The calls that a balsa store, Redis and the echo client have in common. */
export interface CallTarget {
  set(key: string, value: Buffer): Promise<unknown>;
  get(key: string): Promise<unknown>;
}

/**
 * Typical calls of a web server: storing a shopping cart, incrementing a hit counter and reading a
 * cart.
 */
export type ServerCalls = Readonly<
  Record<'set' | 'increment' | 'get', (key: string) => Promise<unknown>>
>;

const cart = {
  user: 'ann',
  cart: Array.from({ length: 10 }, (_, id) => ({ id, name: `item ${id}`, price: id * 1.5 })),
};

export function serverCallsOf(store: Store): ServerCalls {
  return {
    set: (key) => store.set(`cart:${key}`, cart),
    increment: (key) => store.increment(`hits:${key}`),
    get: (key) => store.get(`cart:${key}`),
  };
}

interface Redis extends Omit<ScriptingRedis, 'set'> {
  set(key: string, value: Buffer | string, ...words: (string | number)[]): Promise<unknown>;
  get(key: string): Promise<string>;
  incr(key: string): Promise<number>;
  getBuffer: CallTarget['get'];
  info(section: string): Promise<string>;
  connect(): Promise<void>;
}

export interface RedisInput {
  readonly path: string;
  readonly enableAutoPipelining: boolean;
}

interface RedisTarget extends CallTarget {
  readonly server: ServerCalls;
  readonly safe: SafeCalls;
  /** Returns the CPU time that the Redis server has used so far. */
  cpuSeconds(): Promise<number>;
}

export async function connectRedis(input: RedisInput): Promise<RedisTarget> {
  const ioredis = loadInstalled<{ Redis: new (options: object) => Redis }>('ioredis');
  if (ioredis === undefined)
    throw new Error(
      'ioredis is not installed. Run "npm install ioredis" in the working directory.',
    );
  // Disable reconnection, so that calls fail if the server exits.
  const redis = new ioredis.Redis({ ...input, lazyConnect: true, retryStrategy: null });
  await redis.connect();
  const server: ServerCalls = {
    set: (key) => redis.set(`cart:${key}`, JSON.stringify(cart)),
    increment: (key) => redis.incr(`hits:${key}`),
    get: async (key) => JSON.parse(await redis.get(`cart:${key}`)),
  };
  const safe = await safeCallsOfRedis(redis);
  return {
    server,
    safe,
    set: (key, value) => redis.set(key, value),
    get: (key) => redis.getBuffer(key),
    cpuSeconds: async () => {
      const times = (await redis.info('cpu')).matchAll(/^used_cpu_(?:sys|user):(\S+)/gm);
      return [...times].reduce((sum, [, seconds]) => sum + Number(seconds), 0);
    },
  };
}

/** Starts a server on the Unix socket `path` that sends back whatever it receives. */
export async function serveEcho(path: string): Promise<void> {
  const server = createServer((socket) => socket.on('data', (chunk) => socket.write(chunk)));
  await once(server.listen(path), 'listening');
}

/**
 * The size of an echo message, which lies between the sizes of balsa's `get` request and its
 * response.
 */
export const echoBytes = 128;

/**
 * Connects to an echo server. Each `get` makes one round trip, and only one may be in flight at a
 * time. `set` always rejects.
 */
export async function connectEcho(path: string): Promise<CallTarget> {
  const socket = connect(path);
  await once(socket, 'connect');
  const message = Buffer.alloc(echoBytes, 'e');
  let missingBytes = 0;
  let onResponse: (chunk: Buffer) => void = () => {};
  socket.on('data', (chunk: Buffer) => {
    missingBytes -= chunk.length;
    if (missingBytes === 0) onResponse(chunk);
  });
  socket.on('end', () =>
    socket.destroy(new Error("The benchmark's echo server closed the connection.")),
  );
  return {
    set: () => Promise.reject(new Error("The benchmark's echo server does not support set().")),
    get: () =>
      new Promise((resolve) => {
        onResponse = resolve;
        missingBytes = echoBytes;
        socket.write(message);
      }),
  };
}
