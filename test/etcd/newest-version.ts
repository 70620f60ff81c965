/**
 * Provides a proxy that makes any etcd respond like version 3.7, which few machines have installed.
 */
import test from 'ava';
import type { EtcdMembers } from '../../benchmarks/harness/etcd/etcd-members.ts';
import { decode, encode } from '../../src/etcd/protobuf/wire.ts';
import { type Exchange, Relay } from './relay.ts';

/**
 * Removes the leases from responses to `keys_only` reads. etcd 3.7 still includes them when it
 * sorts by value, but does not guarantee that, so this proxy is stricter.
 */
export function respondAsNewest(exchange: Exchange): unknown {
  if (exchange.method === 'Status') return exchange.rewrite(withVersion('3.7.1'));
  if (exchange.method === 'Range') return exchange.rewrite(withoutLeases);
  return exchange.pass();
}

export function withVersion(version: string): (response: Buffer) => Buffer {
  return (response) => encode('StatusResponse', { ...decode('StatusResponse', response), version });
}

function withoutLeases(response: Buffer, request: Buffer): Buffer {
  if (!decode('RangeRequest', request).keysOnly) return response;
  const range = decode('RangeResponse', response);
  return encode('RangeResponse', { ...range, kvs: range.kvs.map(({ lease: _, ...kv }) => kv) });
}

/** Returns a function that starts one such proxy for a test file on its first call. */
export function newestOfFile(etcd: () => Promise<EtcdMembers>): () => Promise<Relay> {
  const ends: (() => void)[] = [];
  test.after.always(() => {
    for (const end of ends) end();
  });
  const start = async (): Promise<Relay> => {
    const relay = await Relay.before(
      { teardown: (end) => ends.push(end) },
      (await etcd()).addresses,
    );
    return Object.assign(relay, { handler: respondAsNewest });
  };
  let starting: Promise<Relay> | undefined;
  return () => {
    starting ??= start();
    return starting;
  };
}
