/** A store whose calls are noted: for the page, and to say what a program waits for. */
import { inspect } from 'node:util';
import { tryGet } from '../../api/refusal.js';
import type { Lease } from '../../api/store.js';
import { outcomeSaidBy } from '../../api/write-outcome.js';
import type { Client } from '../../client/client.js';
import { EmbeddedClient } from '../../client/embedded-client.js';
import { isRaftError, RaftError } from '../../errors.js';
import type { CallEvent } from '../recording/recording.js';
import { current } from './ambient/context.js';
import { messageOf } from './simulation-error.js';
import type { TestBed } from './test-bed.js';
import type { PendingCall, SimThread } from './thread.js';

type Methods = Record<string, (...args: unknown[]) => unknown>;

/** The methods of a store that resolve to something. */
const storeCalls = [
  'get',
  'entry',
  'getMany',
  'count',
  'set',
  'delete',
  'increment',
  'cas',
  'setMany',
  'readIndex',
  'transaction',
  'lease',
  'lock',
  'locks',
  'breakLock',
  'compact',
] as const satisfies readonly (keyof Client)[];

/** Methods that give an object with calls of its own. */
const objectCalls = {
  atomic: ['commit'],
  machine: ['submit', 'query'],
  watch: ['next'],
  entries: ['next'],
  keys: ['next'],
} as const;

/** The same for methods that resolve to such an object. */
const resultCalls: Readonly<Record<string, readonly string[]>> = {
  lock: ['release'],
  lease: ['close'],
};

/** Within one step. A burst can have 65,536 calls, and each of them may be repeated. */
const retriesMax = 70_000;
const peeksMax = 1_000_000;
const textCharactersMax = 80;

/** A handle of its own to the client of a thread. Closing it leaves the others open. */
export function notedStore(bed: TestBed, thread: SimThread): Client {
  const store = new EmbeddedClient(thread.store);
  const methods = store as unknown as Methods;
  const notes = new CallNotes(bed, thread);
  for (const name of storeCalls) notes.wrap(methods, name);
  for (const [name, inner] of Object.entries(objectCalls)) {
    replace(methods, name, (call, args) => {
      const made = call() as Methods;
      for (const one of inner) notes.wrap(made, one, { method: name, args });
      return made;
    });
  }
  // Every other read is a message, as on etcd, so that a fault can come between any two calls.
  replace(methods, 'peek', (call, [key]) => {
    bed.assertRunning();
    if (store.isClosed) return call();
    notes.countPeek();
    if (thread.isSilent) throw tryGet('a fault has cut this client off from the nodes');
    return bed.operator.store.peek(key as string);
  });
  return store;
}

/** `lock 'cron', { ttlMs: 500 }`. */
export function callText({ method, args }: Pick<PendingCall, 'method' | 'args'>): string {
  const shown = args.filter((arg) => arg !== undefined && typeof arg !== 'function');
  return `${method} ${shown.map(valueText).join(', ')}`.trim();
}

function valueText(value: unknown): string {
  const text = inspect(value, { depth: 2, breakLength: Infinity, compact: true });
  return text.length > textCharactersMax ? `${text.slice(0, textCharactersMax)}…` : text;
}

function replace(
  object: Methods,
  name: string,
  around: (call: () => unknown, args: unknown[]) => unknown,
): void {
  const original = object[name] as Methods[string];
  const value = (...args: unknown[]): unknown => around(() => original.apply(object, args), args);
  Object.defineProperty(object, name, { value, writable: true, configurable: true });
}

class CallNotes {
  readonly #bed: TestBed;
  readonly #thread: SimThread;

  constructor(bed: TestBed, thread: SimThread) {
    this.#bed = bed;
    this.#thread = thread;
  }

  /** `origin` is the call that has made the object. */
  wrap(object: Methods, name: string, origin?: Pick<PendingCall, 'method' | 'args'>): void {
    const isNamedByOrigin = origin !== undefined && name === 'next';
    replace(object, name, (call, args) => {
      const known = [...(origin?.args ?? []), ...args];
      return this.#follow(isNamedByOrigin ? origin.method : name, known, call);
    });
  }

  #follow(method: string, args: readonly unknown[], call: () => unknown): Promise<unknown> {
    const thread = this.#thread;
    // Code of the seed that a real event has woken gets no answer: it might try for ever.
    if (this.#bed.isOver) return current() ? new Promise(() => {}) : this.#refuse();
    if (this.#isSpinning({ method, args })) return new Promise(() => {});
    const begunAt = thread.nowMs();
    const timeoutMs = this.#noteLimits(args.at(-1));
    const pending = { method, args, begunAt, untilMs: timeoutMs && begunAt + timeoutMs };
    const { probe } = this.#bed.world.setup;
    const asked = probe && callText(pending);
    const end = (outcome: CallEvent['outcome'], told: () => string): void => {
      thread.calls.delete(pending);
      const at = thread.nowMs();
      this.#bed.activeAtMs = at;
      if (asked)
        this.#bed.calls.push({ at, client: thread.id, text: asked + told(), begunAt, outcome });
    };
    const result = call() as Promise<unknown>;
    thread.calls.add(pending);
    return result.then(
      (value) => {
        for (const name of resultCalls[method] ?? []) {
          this.wrap(value as Methods, name, { method, args: args.slice(0, 1) });
        }
        if (method in resultCalls) this.#noteHolding(value as Lease);
        end('ok', () => resultText(method, value));
        return value;
      },
      (error: unknown) => {
        this.#bed.spin.failure = { error };
        const why = (): string => `: ${isRaftError(error) ? error.code : valueText(String(error))}`;
        end(outcomeSaidBy(error) === 'unknown' ? 'info' : 'fail', why);
        throw error;
      },
    );
  }

  /** Throws if a loop of `peek` lets no time pass. */
  countPeek(): void {
    const { spin } = this.#bed;
    spin.peeks += 1;
    if (spin.peeks > peeksMax) throw this.#stuck('calls peek in a loop that lets no time pass');
  }

  /** Whether calls follow failures without end, while no time passes. That fails the seed. */
  #isSpinning(call: Pick<PendingCall, 'method' | 'args'>): boolean {
    const { spin } = this.#bed;
    const { failure } = spin;
    if (failure === undefined) return false;
    spin.failure = undefined;
    spin.retries += 1;
    if (spin.retries <= retriesMax) return false;
    spin.failure = failure;
    this.#stuck(`repeats ${callText(call)} for ever, and it rejects at once`, failure.error);
    return true;
  }

  #stuck(text: string, cause?: unknown): RaftError {
    const why = cause === undefined ? '' : `: ${messageOf(cause)}`;
    const error = new RaftError('RAFT_SIMULATION_STUCK', `${this.#thread.id} ${text}${why}`, {
      cause,
    });
    this.#bed.fail(error);
    return error;
  }

  async #refuse(): Promise<void> {
    this.#bed.assertRunning();
  }

  /** Getting a lock or a lease is a moment of its own: the holder may make no further call. */
  #noteHolding({ signal }: Pick<Lease, 'signal'>): void {
    const thread = this.#thread;
    if (signal.aborted) return;
    thread.holdings += 1;
    signal.addEventListener('abort', () => {
      thread.holdings -= 1;
    });
    this.#bed.onMoment(thread);
  }

  /** Returns the `timeoutMs` of these options, or 0. A value that looks like them does no harm. */
  #noteLimits(options: unknown): number {
    const { timeoutMs, ttlMs } = (options ?? {}) as Record<string, unknown>;
    const { longest } = this.#thread;
    if (Number.isSafeInteger(ttlMs)) longest.ttlMs = Math.max(longest.ttlMs, ttlMs as number);
    if (!Number.isSafeInteger(timeoutMs)) return 0;
    longest.timeoutMs = Math.max(longest.timeoutMs, timeoutMs as number);
    return timeoutMs as number;
  }
}

function resultText(method: string, value: unknown): string {
  if (['set', 'setMany', 'lease', 'release', 'close', 'compact'].includes(method)) {
    return (value as { succeeded?: boolean } | undefined)?.succeeded === false ? ': refused' : '';
  }
  if (method === 'lock') return `: token ${(value as { token: number }).token}`;
  if (!(method in objectCalls)) return `: ${valueText(value)}`;
  const step = value as IteratorResult<unknown>;
  return step.done ? ': the end' : `: ${valueText(step.value)}`;
}
