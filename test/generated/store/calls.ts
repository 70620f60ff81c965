/**
 * Generates random store calls and their options. It uses few keys and names, so that calls
 * conflict.
 */
import type { Call, Dice, Row, Table } from '../dice.ts';

/** The state that is available when a client generates a call. */
export interface Context {
  readonly isEtcd: boolean;
  /** Whether some clients run an earlier release. */
  readonly isMixed: boolean;
  readonly nodes: readonly string[];
  /** Entries that the keys have had lately. */
  readonly recent: readonly { key: string; value: unknown; revision: number }[];
  /** A revision that every client has seen. */
  readonly restRevision: number;
  /** This client's handles, by the method that opened them. Some may have ended. */
  readonly handles: Record<'lock' | 'withLock' | 'lease' | 'watch', readonly string[]>;
  /** The lease ids and lock tokens of all clients. */
  readonly leaseIds: readonly string[];
  readonly tokens: readonly number[];
  /** The latest calls with `once`. */
  readonly repeatable: readonly Call[];
}

export const prefix = 'g/';
/** Records of adapters on both sides of the program's keys. No range may return or delete them. */
export const records = ['express-session/s/1', 'keyv/n/1', 'keyv6/n/1', 'unstorage/n/1'];
export const lockNames = ['l', 'm'];
const folders = ['a/', 'b/', 'c/'].map((folder) => prefix + folder);
const keys = folders.flatMap((folder) => ['1', '2', '3'].map((name) => folder + name));

/** Some seeds have one hot key. */
const keyOf = (dice: Dice) =>
  dice.pick(dice.chance(dice.taste('hot', [0, 0.3, 0.9])) ? ['g/a/1'] : keys);
const keysOf = (dice: Dice) => dice.times([0, 1, 2, 2, 4], () => keyOf(dice));
const ttlOf = (dice: Dice) => dice.pick([1, 30, 500, 3_000, 600_000, 600_000]);

/** Returns a unique value. Most are numbers, so that they can be incremented. */
function newValue(dice: Dice): unknown {
  const number = 1_000 * dice.serial();
  if (!dice.chance(dice.taste('texts', [0, 0.1, 0.7]))) return number;
  return dice.pick([{ number }, ...[0, 300, 20_000].map((length) => `${number}`.padEnd(length))]);
}

function rangeOf(dice: Dice): object {
  const [low, high] = dice.shuffle(keys).slice(0, 2).sort();
  const lower = { [dice.pick(['gt', 'gte'])]: low };
  const upper = { [dice.pick(['lt', 'lte'])]: high };
  const folder = { prefix: dice.pick(folders) };
  // A third of the ranges with open ends extend over the `records`, which they must skip.
  const [all, rest] = low.endsWith('1') ? [{ gt: 'c' }, lower] : [{ prefix }, { prefix, ...lower }];
  return dice.pick([all, folder, folder, { ...lower, ...upper }, rest]);
}

const targetOf = (dice: Dice) => (dice.chance(0.3) ? rangeOf(dice) : keyOf(dice));

/** Picks a known version of a key, often the current one. */
function knownOf(dice: Dice, { recent }: Context, key: string) {
  const known = recent.filter((entry) => entry.key === key);
  return dice.pick([known.at(-1), known.at(-1), dice.any(known), undefined]);
}

const revisionOf = (dice: Dice, context: Context, key: string) =>
  knownOf(dice, context, key)?.revision ?? 0;

const pastOf = (dice: Dice, { recent, restRevision }: Context) =>
  Math.min(restRevision, dice.any(recent)?.revision ?? restRevision);

function callOptions(dice: Dice, { nodes }: Context) {
  return { ...dice.bounds(), ...dice.some({ node: () => dice.any(nodes) }) };
}

function presentOptions(dice: Dice, context: Context) {
  const consistency = () => dice.pick(['linearizable', 'lease', 'stale']);
  return { ...callOptions(dice, context), ...dice.some({ consistency }) };
}

function readOptions(dice: Dice, context: Context) {
  const revision = () => pastOf(dice, context);
  return { ...presentOptions(dice, context), ...dice.some({ revision }) };
}

const pageOptions = (dice: Dice) =>
  dice.some({ limit: () => dice.int(1, 4), reverse: () => dice.chance(0.8) });

const reserveOptions = (dice: Dice) => dice.some({ reserveBytes: () => dice.pick([0, 2 ** 20]) });

/** Picks a new idempotency key, or that of another write. `repeat` generates true retries. */
function onceOf(dice: Dice, { repeatable, isMixed }: Context, hasSessions: boolean) {
  const isNumbered = hasSessions && dice.chance(0.25);
  const used = dice.chance(0.2) ? dice.any(repeatable)?.options.once : undefined;
  if (isNumbered) return { session: 's', serial: (!isMixed && used?.serial) || dice.serial() };
  const key = (typeof used === 'string' ? used : used?.key) ?? `once-${dice.serial()}`;
  if (dice.chance(0.4)) return key;
  const more = dice.some({
    ttlMs: () => dice.pick([50, 3_600_000]),
    fingerprint: () => dice.int(1, 2),
    onRepeat: () => true,
  });
  return { key, ...more };
}

function writeOptions(dice: Dice, context: Context, hasSessions = !context.isEtcd) {
  const locks = context.handles.lock;
  const lock = () => (locks.length > 1 && dice.chance(0.2) ? locks.slice(-2) : dice.any(locks));
  const once = () => onceOf(dice, context, hasSessions);
  return { ...callOptions(dice, context), ...dice.some({ once, lock }) };
}

function expiryOptions(dice: Dice, { leaseIds, isMixed }: Context) {
  const leaseId = () => dice.any(leaseIds);
  // In an earlier release, `keepTtl` creates a missing key.
  return dice.one({
    ttlMs: () => ttlOf(dice),
    leaseId,
    keepTtl: () => dice.chance(0.9) && !isMixed,
  });
}

function leaseOptions(dice: Dice, context: Context) {
  const ttlMs = () => dice.pick([2_000, 5_000]);
  return { ...callOptions(dice, context), ...reserveOptions(dice), ...dice.some({ ttlMs }) };
}

/**
 * Defines a write, which may use a `withLock` store. `own` generates all but the common options.
 */
function write(method: string, types: string[], weight: number, own: Row<Context>['draw']) {
  const draw = (dice: Dice, context: Context) => {
    const call = own(dice, context);
    const hasSessions = !context.isEtcd && method !== 'transaction';
    const options = { ...writeOptions(dice, context, hasSessions), ...call.options };
    // A move does not accept an idempotency key.
    if (call.steps?.some((step) => step.method === 'move') && !options.once?.session) {
      delete options.once;
    }
    if (method === 'transaction' && options.once) {
      const once = typeof options.once === 'string' ? { key: options.once } : options.once;
      options.once = { fingerprint: 3, ...once };
    }
    const { handle } = dice.some({ handle: () => dice.any(context.handles.withLock) });
    return { ...call, options, ...(handle && { handle, isInCallback: dice.chance(0.5) }) };
  };
  return { member: `Store.${method}`, types, weight, draw };
}

function read(method: string, argument: (dice: Dice) => unknown, isRange = false): Row<Context> {
  const draw = (dice: Dice, context: Context) => ({
    args: [argument(dice)],
    options: { ...readOptions(dice, context), ...(isRange && pageOptions(dice)) },
  });
  const types = [isRange ? 'RangeOptions' : 'ReadOptions'];
  return { member: `Store.${method}`, types, weight: 0.4, draw };
}

function writeSteps(type: string): Table<Context> {
  return {
    set: {
      member: `${type}.set`,
      types: ['ExpiryOptions'],
      weight: 3,
      draw: (dice, context) => ({
        args: [keyOf(dice), newValue(dice)],
        options: expiryOptions(dice, context),
      }),
    },
    delete: { member: `${type}.delete`, draw: (dice) => ({ args: [keyOf(dice)] }) },
    increment: {
      member: `${type}.increment`,
      draw: (dice) => ({
        args: [keyOf(dice), dice.pick([1, 2])],
        options: dice.some({ ttlMs: () => ttlOf(dice) }),
      }),
    },
  };
}

export const atomicSteps: Table<Context> = {
  ...writeSteps('BalsaAtomic'),
  check: {
    member: 'BalsaAtomic.check',
    draw(dice, context) {
      const key = keyOf(dice);
      return { args: [{ key, revision: knownOf(dice, context, key)?.revision }] };
    },
  },
  move: {
    member: 'BalsaAtomic.move',
    weight: 2,
    draw(dice) {
      const [from, to] = dice.shuffle(folders);
      return { args: [{ prefix: from, limit: dice.pick([1, 2, 1_024]) }, to] };
    },
  },
};

const rangeStep = (method: string): Row<Context> => ({
  member: `Transaction.${method}`,
  types: ['TransactionRangeOptions'],
  weight: 0.5,
  draw: (dice) => ({ args: [rangeOf(dice)], options: pageOptions(dice) }),
});

const keyStep = (method: string): Row<Context> => ({
  member: `Transaction.${method}`,
  draw: (dice) => ({ args: [keyOf(dice)] }),
});

/** Generates any call on the store's keys. A transaction must refuse it, so it has no effect. */
function callWithoutTx(dice: Dice, context: Context): Call {
  const method = dice.pick([
    ...['get', 'peek', 'has', 'ttl', 'entry', 'getMany', 'entries', 'keys', 'count', 'set'],
    ...['setMany', 'cas', 'delete', 'deleteMany', 'increment', 'expire', 'persist', 'atomic'],
  ]);
  const { args, steps, handle } = storeCalls[method].draw(dice, context);
  return { method, args, steps, handle };
}

export const transactionSteps: Table<Context> = {
  ...writeSteps('Transaction'),
  get: { member: 'Transaction.get', weight: 2, draw: (dice) => ({ args: [keyOf(dice)] }) },
  getMany: { member: 'Transaction.getMany', draw: (dice) => ({ args: [keysOf(dice)] }) },
  ...{ entries: rangeStep('entries'), keys: rangeStep('keys'), count: rangeStep('count') },
  ...{ has: keyStep('has'), entry: keyStep('entry'), persist: keyStep('persist') },
  expire: {
    member: 'Transaction.expire',
    draw: (dice) => ({ args: [keyOf(dice), ttlOf(dice)] }),
  },
  setMany: {
    member: 'Transaction.setMany',
    types: ['ExpiryOptions'],
    draw: (dice, context) => ({
      args: [keysOf(dice).map((key) => [key, newValue(dice)])],
      options: expiryOptions(dice, context),
    }),
  },
  deleteMany: {
    member: 'Transaction.deleteMany',
    weight: 0.5,
    draw: (dice) => ({ args: [keysOf(dice)] }),
  },
  deleteRange: {
    member: 'Transaction.delete(0).prefix',
    weight: 1.5,
    draw: (dice) => ({ args: [rangeOf(dice)] }),
  },
  // The next three steps need the rules of a release that has `outside`.
  withoutTx: {
    member: 'outside',
    weight: 0.7,
    draw: (dice, context) => ({ args: [callWithoutTx(dice, context)] }),
  },
  outside: {
    member: 'outside',
    weight: 0.4,
    // The key is in none of the model's ranges, because every run of the callback repeats the call.
    draw: (dice) => ({ args: [{ method: dice.pick(['get', 'increment']), args: ['attempts'] }] }),
  },
  missingAwait: { member: 'outside', weight: 0.2, draw: (dice) => ({ args: [keyOf(dice)] }) },
  throw: { weight: 0.2, draw: () => ({ args: [] }) },
};

/** An atomic write allows one move and one write per key, so conflicting steps are regenerated. */
function atomicStepsOf(dice: Dice, context: Context): Call[] {
  const steps: Call[] = [];
  const startsOf = ({ method, args }: Call): string[] =>
    method === 'move' ? [args[0].prefix, args[1]] : method === 'check' ? [] : [args[0]];
  const meets = (a: string, b: string) => a.startsWith(b) || b.startsWith(a);
  const count = dice.pick([0, 1, 2, 2, 3, 4]);
  for (let tries = 0; steps.length < count && tries < 30; tries += 1) {
    const step = dice.call(atomicSteps, context);
    const taken = steps.flatMap(startsOf);
    if (!startsOf(step).some((start) => taken.some((other) => meets(start, other))))
      steps.push(step);
  }
  return steps;
}

function opening(method: string, weight: number, args: (dice: Dice) => unknown[]): Row<Context> {
  const draw = (dice: Dice, context: Context) => ({
    args: args(dice),
    options: leaseOptions(dice, context),
    handle: `${method}-${dice.serial()}`,
  });
  return { member: `Store.${method}`, types: ['LeaseOptions'], weight, draw };
}

function closing(member: string | undefined, weight: number, kinds: string[]): Row<Context> {
  const draw = (dice: Dice, { handles }: Context) => {
    const handle = dice.any(kinds.flatMap((kind) => handles[kind]));
    return handle && { args: [], handle };
  };
  return { member, weight, draw };
}

const lockName = (dice: Dice) => [dice.pick(['l', ...lockNames])];

export const storeCalls: Table<Context> = {
  ...{ get: read('get', keyOf), has: read('has', keyOf), entry: read('entry', keyOf) },
  ...{ getMany: read('getMany', keysOf), entries: read('entries', rangeOf, true) },
  ...{ keys: read('keys', rangeOf, true), count: read('count', rangeOf, true) },
  peek: { member: 'Store.peek', weight: 0.2, draw: (dice) => ({ args: [keyOf(dice)] }) },
  ttl: {
    member: 'Store.ttl',
    weight: 0.6,
    draw: (dice, context) => ({ args: [keyOf(dice)], options: presentOptions(dice, context) }),
  },

  set: write('set', ['SetOptions'], 4, (dice, context) => {
    const key = keyOf(dice);
    const ifRevision = () => revisionOf(dice, context, key);
    const condition = dice.one({ ifAbsent: () => true, ifPresent: () => true, ifRevision });
    return {
      args: [key, newValue(dice)],
      options: { ...expiryOptions(dice, context), ...condition },
    };
  }),
  setMany: write('setMany', ['WriteOptions', 'ExpiryOptions'], 1, (dice, context) => ({
    args: [keysOf(dice).map((key) => [key, newValue(dice)])],
    options: expiryOptions(dice, context),
  })),
  cas: write('cas', ['WriteOptions', 'ExpiryOptions'], 1, (dice, context) => {
    const key = keyOf(dice);
    const value = dice.chance(0.8) ? newValue(dice) : undefined;
    const args = [key, knownOf(dice, context, key)?.value, value];
    return { args, options: expiryOptions(dice, context) };
  }),
  delete: write('delete', ['DeleteOptions'], 1, (dice, context) => {
    const key = targetOf(dice);
    const ifRevision = () => (typeof key === 'string' ? revisionOf(dice, context, key) : undefined);
    return { args: [key], options: dice.some({ ifRevision }) };
  }),
  deleteMany: write('deleteMany', ['WriteOptions'], 0.4, (dice) => ({ args: [keysOf(dice)] })),
  increment: write('increment', ['IncrementOptions'], 2, (dice) => ({
    args: [keyOf(dice), dice.pick([1, 1, -3, 0.5])],
    options: dice.some({ ttlMs: () => ttlOf(dice) }),
  })),
  expire: write('expire', ['WriteOptions'], 1, (dice) => ({ args: [keyOf(dice), ttlOf(dice)] })),
  persist: write('persist', ['WriteOptions'], 0.5, (dice) => ({ args: [keyOf(dice)] })),
  atomic: write('atomic', ['CommitOptions', 'ReserveOptions'], 3, (dice, context) => ({
    args: [],
    steps: atomicStepsOf(dice, context),
    options: reserveOptions(dice),
  })),
  transaction: write('transaction', ['TransactionOptions'], 3, (dice, context) => ({
    args: [],
    steps: dice.times([1, 2, 3, 4, 6], () => dice.call(transactionSteps, context)),
    options: reserveOptions(dice),
  })),
  repeat: {
    weight: 1.5,
    draw(dice, { repeatable, isMixed }) {
      // Locks belong to the client that has made the first call.
      const { handle, ...call } = dice.any(repeatable) ?? {};
      const { lock, signal, timeoutMs, ...options } = call.options ?? {};
      // For an earlier release, a numbered write with other locks is a different write.
      const isAnother = isMixed && options.once?.session && (lock || handle);
      return call.method && !isAnother ? { ...call, options } : undefined;
    },
  },

  lease: opening('lease', 0.6, () => []),
  lock: opening('lock', 1.2, lockName),
  withLock: opening('withLock', 0.5, lockName),
  release: { ...closing('Lock.release', 3, ['lock', 'withLock']), isVital: true },
  closeLease: closing('Lease.close', 0.5, ['lease']),
  locks: {
    member: 'Store.locks',
    types: ['CallOptions'],
    weight: 0.2,
    draw: (dice, context) => ({ args: [], options: callOptions(dice, context) }),
  },
  breakLock: {
    member: 'Store.breakLock',
    types: ['BreakLockOptions'],
    weight: 0.4,
    draw: (dice, context) => ({
      args: lockName(dice),
      options: {
        ...callOptions(dice, context),
        ...dice.some({ token: () => dice.any(context.tokens) }),
      },
    }),
  },

  watch: {
    member: 'Store.watch',
    types: ['WatchOptions'],
    weight: 0.6,
    draw: (dice, context) => ({
      args: [dice.chance(0.6) ? rangeOf(dice) : keyOf(dice)],
      options: dice.some({
        since: () => pastOf(dice, context),
        node: () => dice.any(context.nodes),
        signal: () => dice.pick([0, 5, 50, 'never']),
      }),
      handle: `watch-${dice.serial()}`,
    }),
  },
  ref: { member: 'Store.ref', weight: 0.05, draw: () => ({ args: [] }) },
  unref: { member: 'Store.unref', weight: 0.05, draw: () => ({ args: [] }) },
  close: { member: 'Store.close', weight: 0.03, draw: () => ({ args: [] }) },
  closeWatch: closing(undefined, 0.3, ['watch']),
  compact: {
    member: 'Store.compact',
    types: ['CallOptions'],
    weight: 0.1,
    draw: (dice, context) => ({
      args: [pastOf(dice, context)],
      options: callOptions(dice, context),
    }),
  },
};
