/** A point: one cluster, one network and one load, as the flags of `balsa bench` describe them. */
import { decimal, flag, oneOf, optional, text, whole } from '../../src/options/options.js';
import { type Setting, setting } from '../../src/options/setting.js';
import * as settings from '../harness/settings.js';

type ReadMode = 'memory' | 'read-index' | 'lease' | 'stale';
type Switch = 'on' | 'off';

export interface PointOptions extends settings.Durability {
  readonly virtualTime: boolean;
  readonly nodes: number;
  readonly threads: number | undefined;
  readonly electionTimeoutMs: number | undefined;
  readonly heartbeatMs: number | undefined;
  readonly preVote: Switch | undefined;
  readonly checkQuorum: Switch | undefined;
  readonly entryBytesMax: number | undefined;
  readonly inflightEntriesMax: number | undefined;
  readonly inflightBytesMax: number | undefined;
  readonly delayMs: number | undefined;
  readonly pairDelayMs: string | undefined;
  readonly jitterMs: number | undefined;
  readonly lossRate: number | undefined;
  readonly bytesPerSecond: number | undefined;
  readonly clientDelayMs: number | undefined;
  readonly syncMs: number | undefined;
  readonly leader: string | undefined;
  readonly outstanding: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly zipf: number | undefined;
  readonly readRatio: number;
  readonly readMode: ReadMode | undefined;
  readonly rate: number | undefined;
  readonly clients: number;
  readonly machine: string | undefined;
  readonly workload: string | undefined;
  readonly fault: string | undefined;
  readonly announceCrashes: boolean;
  readonly baseline: boolean;
  readonly seconds: number | undefined;
  readonly warmup: number | undefined;
}

/** With the defaults that depend on other options. */
export interface Point extends PointOptions {
  readonly readMode: ReadMode;
  readonly seconds: number;
}

export const delayMsMax = 1_000;
export const electionTimeoutMsMax = 600_000;
const delay = optional(decimal({ min: 0, max: delayMsMax }));
const onOrOff = optional(oneOf<Switch>(['on', 'off']));

export const pointSettings: { readonly [Name in keyof PointOptions]: Setting<PointOptions[Name]> } =
  {
    virtualTime: setting(
      'run on the simulator: results depend only on the flags and --seed, and CPU time is not modelled',
      flag(false),
    ),
    nodes: settings.nodes,
    threads: setting(
      'threads for the nodes; by default one for each',
      optional(whole({ min: 0, max: 9 })),
    ),
    electionTimeoutMs: setting(
      'the shortest election timeout, which is half of the longest; by default 150',
      optional(whole({ min: 20, max: electionTimeoutMsMax })),
    ),
    heartbeatMs: setting(
      'heartbeat interval; by default 50, or a third of an election timeout below 100 (at least 10)',
      optional(whole({ min: 10, max: electionTimeoutMsMax / 2 })),
    ),
    preVote: setting(
      'whether a node checks that it can win before it starts an election; by default on',
      onOrOff,
    ),
    checkQuorum: setting(
      'whether a leader steps down when it cannot reach a majority; by default on',
      onOrOff,
    ),
    entryBytesMax: setting(
      'maximum size of a log entry, which holds a batch of writes; by default 1 MiB',
      optional(whole({ min: 4_096, max: 2 ** 24 })),
    ),
    inflightEntriesMax: setting(
      'maximum unacknowledged entries per follower; by default 1,024, and at most --entry-bytes-max / 32',
      optional(whole({ min: 1, max: 2 ** 19 })),
    ),
    inflightBytesMax: setting(
      'maximum unacknowledged bytes per follower; by default, and at most, twice --entry-bytes-max rounded up to a power of two',
      optional(whole({ min: 1, max: 2 ** 25 })),
    ),
    delayMs: setting('one-way delay between the nodes', delay),
    pairDelayMs: setting(
      'another one-way delay for all links of a node, or for a pair',
      optional(text('delays such as n3=40,n1-n2=0.25')),
    ),
    jitterMs: setting('adds a random delay, from 0 to this, to each message', delay),
    lossRate: setting(
      'share of the messages between nodes that are lost',
      optional(decimal({ min: 0, max: 0.9 })),
    ),
    bytesPerSecond: setting(
      'bandwidth of each link, in each direction',
      optional(whole({ min: 10_000, max: 1e12 })),
    ),
    clientDelayMs: setting('one-way delay between the clients and the nodes', delay),
    syncMs: setting(
      'time that a node needs to sync its log; with --data-dir, it is added to that of the real disk',
      delay,
    ),
    leader: setting(
      'who leads at the start; with a network or faults by default n1',
      optional(text('a node')),
    ),
    outstanding: settings.outstanding,
    valueBytes: settings.valueBytes,
    keys: settings.keys,
    zipf: setting(
      'draws the keys by a Zipf distribution with this exponent; by default uniformly',
      optional(decimal({ min: 0, max: 5 })),
    ),
    readRatio: { ...settings.readRatio, help: 'share of gets' },
    readMode: setting(
      'how a get reads; by default memory, but read-index with a network or faults',
      optional(oneOf<ReadMode>(['memory', 'read-index', 'lease', 'stale'])),
    ),
    rate: setting(
      'calls a second, each timed from when it was made, or from 2 ms after it was due if that is ' +
        'earlier; by default each call follows an answer',
      optional(whole({ min: 1, max: 100_000_000 })),
    ),
    clients: setting(
      'clients that make the calls; several clients have a thread each',
      whole({ min: 1, max: 16, default: 1 }),
    ),
    machine: setting('a custom state machine, for --workload', optional(text('a file'))),
    workload: setting('a module whose default export makes one call', optional(text('a file'))),
    fault: setting(
      'faults during the measured time',
      optional(text('steps such as isolate-leader@3s,heal@6s')),
    ),
    announceCrashes: setting('tell the other nodes of a crash at once', flag(false)),
    baseline: setting('do not measure the store without consensus', flag(true)),
    ...settings.durability,
    seconds: setting(
      'time that is measured in a run; by default 10, or 2 in a sweep without faults',
      optional(settings.seconds),
    ),
    warmup: {
      ...settings.warmup,
      help: `${settings.warmup.help}, or half of that in a sweep without faults`,
    },
  };

const networkNames = [
  'delayMs',
  'pairDelayMs',
  'jitterMs',
  'lossRate',
  'bytesPerSecond',
  'clientDelayMs',
] as const;

/** A delay of 0 describes a network, too. So the points of a sweep can be compared. */
export function hasNetwork(point: PointOptions): boolean {
  return networkNames.some((name) => point[name] !== undefined);
}

export function pointOf(
  given: Partial<PointOptions>,
  { isInSweep = false }: { isInSweep?: boolean } = {},
): Point {
  const defaults = Object.entries(pointSettings).map(([name, one]) => [name, one.default]);
  const point: PointOptions = { ...Object.fromEntries(defaults), ...given };
  const { delayMs = 0, jitterMs = 0, lossRate = 0, fault } = point;
  const isBrief = isInSweep && fault === undefined;
  const { seconds = isBrief ? 2 : 10 } = point;
  const isDistributed = hasNetwork(point) || fault !== undefined;
  return {
    ...point,
    ...(hasNetwork(point) && { delayMs, jitterMs, lossRate }),
    leader: point.leader ?? (isDistributed ? 'n1' : undefined),
    readMode: point.readMode ?? (isDistributed ? 'read-index' : 'memory'),
    // The store without consensus knows only sets and gets.
    baseline: point.baseline && point.workload === undefined,
    seconds,
    warmup: point.warmup ?? (isBrief ? Math.min(2, seconds / 2) : undefined),
  };
}

export function nodeIdsOf({ nodes }: Point): string[] {
  return Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
}

export function electionTimeoutOf({ electionTimeoutMs = 150 }: Point): number {
  return electionTimeoutMs;
}
