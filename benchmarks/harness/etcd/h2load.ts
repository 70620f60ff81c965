/**
 * Generates write load on etcd with `h2load`, the HTTP/2 load generator of nghttp2, for the
 * benchmark that compares balsa with etcd. h2load is native code. A generator in Node.js would take
 * much of the CPU time that the etcd members need.
 *
 * h2load sends the same gRPC `Put` for one key again and again, and each successful HTTP status
 * counts as an acknowledged write. The key's version shows how many writes etcd really applied.
 */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Clients } from '../../../src/lab/load/clients.ts';
import { countLatency, emptyLatencies } from '../../../src/lab/load/latency.ts';
import { emptyWriteRecord } from '../../../src/lab/load/write-record.ts';
import { PeerFailure } from '../peer-failure.ts';

export interface H2loadOptions {
  /** The directory for the request body and the latency log. */
  readonly directory: string;
  readonly valueBytes: number;
  readonly outstanding: number;
  /** Resolves to the client port of the current leader. */
  readonly port: () => Promise<number>;
  readonly signal: AbortSignal;
}

/** The only key that h2load writes. */
export const h2loadKey = 'h2load';
/**
 * The HTTP/2 flow-control window is 2 ** 24 bytes (16 MiB), so that no response ever waits for it.
 */
const windowBits = 24;
const endMsMax = 20_000;

/**
 * Resolves to the installed version, such as `nghttp2/1.52.0`, or to `undefined` if h2load is
 * missing or does not run.
 */
export async function h2loadVersion(): Promise<string | undefined> {
  try {
    const { stdout } = await promisify(execFile)('h2load', ['--version'], { timeout: endMsMax });
    return /^h2load (\S+)/.exec(stdout)?.[1];
  } catch {
    return undefined;
  }
}

/**
 * Returns a function that runs h2load for a given time. That function rejects with a `PeerFailure`
 * if h2load or any request fails, or with the signal's reason.
 */
export function h2load({ port, signal, ...options }: H2loadOptions): Clients {
  const { directory, valueBytes, outstanding } = options;
  const body = join(directory, 'h2load-request');
  const log = join(directory, 'h2load-log');
  return async (seconds) => {
    await writeFile(body, putRequest(h2loadKey, Buffer.alloc(valueBytes, 'v')));
    await writeFile(log, '');
    const flags = [
      ...['--threads', '1', '--clients', '1', '--max-concurrent-streams', String(outstanding)],
      ...['--window-bits', String(windowBits), '--connection-window-bits', String(windowBits)],
      ...['--duration', `${Math.ceil(seconds * 1_000)}ms`, '--log-file', log, '--data', body],
      ...['--header', 'content-type: application/grpc', '--header', 'te: trailers'],
    ];
    const url = `http://127.0.0.1:${await port()}/etcdserverpb.KV/Put`;
    const timeout = seconds * 1_000 + endMsMax;
    try {
      const { stdout } = await promisify(execFile)('h2load', [...flags, url], { signal, timeout });
      const operations = succeededIn(stdout);
      const latencies = emptyLatencies();
      for (const line of (await readFile(log, 'utf8')).split('\n')) {
        const micros = Number(line.split('\t')[2] ?? Number.NaN);
        if (micros >= 0) countLatency(latencies, micros / 1_000);
      }
      const writeRecord = { ...emptyWriteRecord(0, h2loadKey, 0), acknowledged: operations };
      return [{ operations, seconds, latencies, errors: {}, writeRecord }];
    } catch (error) {
      signal.throwIfAborted();
      throw new PeerFailure(`The load generator h2load failed: ${errorTextOf(error)}`, {
        cause: error,
      });
    }
  };
}

/** Returns h2load's error output, or else the error's message, as one line. */
function errorTextOf(error: unknown): string {
  const { stderr = '', message = String(error) } = error as { stderr?: string; message?: string };
  const words = stderr.trim() === '' ? message : stderr;
  return words.trim().replace(/\s+/g, ' ').slice(0, 300);
}

/**
 * Returns the number of successful requests, and throws if any failed. It parses this line of
 * h2load's output: `requests: 100 total, 110 started, 100 done, 99 succeeded, 1 failed, 0 errored,
 * 0 timeout`.
 */
function succeededIn(report: string): number {
  const found = /^requests: .* (\d+) succeeded, (\d+) failed, /m.exec(report);
  if (found === null) throw new Error(`Its output contains no request counts: ${report}`);
  if (found[2] !== '0') throw new Error(`${found[2]} of its requests to etcd failed.`);
  return Number(found[1]);
}

/**
 * Encodes a gRPC message with a protobuf `PutRequest`, whose fields are the key (1) and the value
 * (2).
 */
function putRequest(key: string, value: Uint8Array): Buffer {
  const message = Buffer.concat([...field(1, Buffer.from(key)), ...field(2, value)]);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function field(number: number, bytes: Uint8Array): Uint8Array[] {
  const head = [number * 8 + 2];
  let length = bytes.length;
  for (; length > 0x7f; length >>= 7) head.push((length & 0x7f) | 0x80);
  return [Uint8Array.from([...head, length]), bytes];
}
