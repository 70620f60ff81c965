/**
 * Starts a temporary Redis server on a Unix socket, for benchmarks that compare balsa with Redis.
 * The server either syncs each write to disk before it responds, or persists nothing.
 */
import { execFile, spawn } from 'node:child_process';
import { loadInstalled } from './installed-package.ts';
import { PeerFailure } from './peer-failure.ts';

/**
 * A wrapper script that kills Redis when its standard input closes. Redis therefore never outlives
 * this process, even if this process is killed.
 */
const script = 'redis-server "$@" 2>&1 & exec >&-; read _; kill -9 $!; wait';

/** Whether both `redis-server` and the ioredis client are installed. */
export async function isRedisInstalled(): Promise<boolean> {
  if (loadInstalled('ioredis') === undefined) return false;
  return await new Promise((resolve) => {
    execFile('redis-server', ['--version'], (error) => resolve(error === null));
  });
}

interface RedisOptions {
  readonly directory: string;
  readonly socket: string;
  /** Whether every write is synced to the append-only file. Default true. */
  readonly isSaved?: boolean;
}

/**
 * Starts Redis, and resolves once it accepts connections. Disposing of the result stops it. Rejects
 * with a `PeerFailure` if it does not start, or with the signal's reason.
 */
export async function startRedis(
  { directory, socket, isSaved = true }: RedisOptions,
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  signal.throwIfAborted();
  const place = ['--port', '0', '--unixsocket', socket, '--dir', directory];
  const log = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const durability = ['--save', '', ...(isSaved ? log : [])];
  const shell = spawn('/bin/sh', ['-c', script, 'sh', ...place, ...durability], {
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
  });
  let output = '';
  shell.on('error', ({ message }) => {
    output += message;
  });
  const closed = new Promise((resolve) => shell.once('close', resolve));
  const stop = async (): Promise<void> => {
    signal.removeEventListener('abort', stop);
    shell.stdin.destroy();
    await closed;
  };
  signal.addEventListener('abort', stop);
  const isReady = await new Promise<boolean>((resolve) => {
    shell.stdout.on('close', () => resolve(false));
    shell.stdout.on('data', (chunk) => {
      output = `${output}${chunk}`.slice(-4_096);
      if (/ready to accept connections/i.test(output)) resolve(true);
    });
  });
  if (isReady) return { [Symbol.asyncDispose]: stop };
  await stop();
  signal.throwIfAborted();
  throw new PeerFailure(`redis-server did not start: ${output.trim().split('\n').at(-1)}`);
}
