/**
 * Generates the client calls for simulator scenarios that use the store's full API: transactions,
 * range reads, watches, locks, TTLs and direct reads of shared memory, in addition to plain reads
 * and writes. Each seed picks one mix of operations, and spreads the calls randomly over logical
 * clients, keys and time.
 */
import type { Prng } from '../../../base/prng.ts';
import type { PlannedOperation } from '../scenario.ts';

export interface StoreLoad {
  readonly nodes: number;
  readonly clients: number;
  readonly safetyMs: number;
  /** Whether keys may have TTLs, which requires all clocks to be accurate. */
  readonly hasTime: boolean;
}

const mixes = {
  transactions: ['transaction', 'transaction', 'get', 'get', 'entries', 'increment', 'delete'],
  watches: ['watch', 'watch', 'watch', 'set', 'transaction', 'delete'],
  locks: ['lock', 'unlock', 'unlock', 'get', 'set'],
  times: ['set', 'set', 'get', 'get', 'get', 'entries'],
  all: [
    ...['get', 'get', 'set', 'cas', 'delete', 'increment', 'entries', 'transaction'],
    ...['watch', 'lock', 'unlock'],
  ],
} as const as Readonly<Record<string, readonly PlannedOperation['op'][]>>;

export function drawStoreOperations(prng: Prng, load: StoreLoad): PlannedOperation[] {
  const { nodes, clients, safetyMs, hasTime } = load;
  const mix = mixes[prng.pick(Object.keys(mixes))] ?? [];
  const processes = prng.pick([2, 4, 8]) * clients;
  const keys = Array.from({ length: prng.int(2, 5) }, (_, position) => `k${position + 1}`);
  const operations = Array.from({ length: prng.int(40, 600) }, (_, position): PlannedOperation => {
    const stream = prng.fork(position);
    const op = stream.pick(mix);
    // Increments use a separate key, because the values of the other keys are not counters.
    const key = op === 'increment' ? 'sum' : stream.pick(keys);
    const base = { process: stream.int(0, processes - 1), at: stream.int(0, safetyMs), op, key };
    const ttl = hasTime && stream.chance(0.5) ? { ttlMs: stream.int(1, 800) } : {};
    const node = stream.chance(0.3) ? { node: `n${stream.int(1, nodes)}` } : {};
    if (op === 'get' && stream.chance(0.6)) return { ...base, peek: true };
    if (op === 'get' || op === 'entries') return drawRead(stream, { ...base, ...node }, keys);
    if (op === 'transaction') return { ...base, other: stream.pick(keys), value: position + 1 };
    if (op === 'set') return { ...base, value: position + 1, ...ttl, ...node };
    return op === 'cas' ? { ...base, value: position + 1, ...node } : base;
  });
  return operations.sort((one, other) => one.at - other.at);
}

/** Varies a read: some read at a past revision, and some gets become a `getMany` of two keys. */
function drawRead(prng: Prng, plain: PlannedOperation, keys: readonly string[]): PlannedOperation {
  const read = prng.chance(0.3) ? { ...plain, isPast: true } : plain;
  if (read.op !== 'get' || prng.chance(0.5)) return read;
  return { ...read, op: 'transaction', other: prng.pick(keys), isReadOnly: true };
}
