/**
 * The actor runtime's control plane: infrequent remote procedure calls over a `MessagePort`, from
 * the supervisor, which starts and monitors the actors, to an actor's thread. The calls carry
 * lifecycle requests (`ready`, `close`), link updates and `Child.call`. Regular traffic between
 * actors uses the shared-memory mailboxes instead.
 *
 * The calls use Comlink, and no other file imports it. This wrapper closes three gaps in Comlink: a
 * call to a dead thread stays pending forever, an error loses its code and details in transit, and
 * nothing limits how long calls wait or how many are pending.
 */
import type { MessagePort } from 'node:worker_threads';
import { expose, type Remote, wrap } from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { RaftError } from '../base/errors.ts';
import { describe, nameAdvice } from '../base/options/options.ts';
import { type Clock, systemClock } from '../base/time/clock.ts';
import { type PackedError, packThrown, unpackThrown } from './messages/thrown.ts';
import { type AskOptions, Wait } from './messages/wait.ts';
import { nodeDown, rejected } from './request-errors.ts';

/**
 * A function that an actor exposes to the thread that supervises it, in `Behavior.control`. It runs
 * in the actor's thread, and its arguments and result are cloned between the threads.
 */
// biome-ignore lint/suspicious/noExplicitAny: arguments are checked where a method is declared.
export type ControlMethod = (...args: any[]) => unknown;
/**
 * The functions, by name, that an actor exposes to the thread that supervises it. That thread
 * invokes one with `child.call(name, args)`, where `child` is the result of `Supervisor.start`.
 */
export type ControlMethods = Readonly<Record<string, ControlMethod>>;

/** The options of a control call made by the supervisor. */
export interface ControlCallOptions extends AskOptions {
  /**
   * Exempts the call from the limit on pending calls. Use it for updates that the actor's runtime
   * must receive, such as a peer connecting, disconnecting or dying. An actor id is reused only
   * after all its updates were handled, so at most a few are pending for each id.
   */
  readonly isUpdate?: boolean;
}

/** The maximum number of pending calls to one thread. */
const callsMax = 1024;

/**
 * The outcome of a call. A thrown error would lose its code in transit, so it is returned as data.
 */
type ControlResponse = { readonly value: unknown } | { readonly error: PackedError };

interface Server {
  call(method: string, ...args: unknown[]): Promise<ControlResponse>;
}

/**
 * Serves `methods` to the `ControlClient` at the other end of the port. The port keeps this thread
 * alive unless it is unref'd.
 */
export function exposeControl(port: MessagePort, methods: ControlMethods): void {
  const server: Server = {
    async call(method, ...args) {
      try {
        return { value: await callMethod(methods, method, args) };
      } catch (error) {
        return { error: packThrown(error) };
      }
    },
  };
  expose(server, nodeEndpoint(port));
}

/** Calls the method with this name. Throws `RAFT_CONTROL_FAILED` if there is no such method. */
export function callMethod(methods: ControlMethods, name: string, args: unknown[]): unknown {
  const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
  if (method) return method(...args);
  const names = Object.keys(methods);
  const advice =
    names.length > 0
      ? nameAdvice(String(name), names)
      : 'The actor that received the call does not define any control methods.';
  throw rejected('RAFT_CONTROL_FAILED', `Unknown control method ${describe(name)}. ${advice}`);
}

/** Calls the methods that `exposeControl` serves at the other end of a port, until it closes. */
export class ControlClient {
  readonly #port: MessagePort;
  readonly #name: string;
  readonly #clock: Clock;
  readonly #remote: Remote<Server>;
  readonly #pending = new Set<Wait>();
  #closed: RaftError | undefined;

  /**
   * `name` identifies the callee in error messages. The port keeps the process alive only while a
   * call is pending.
   */
  constructor(port: MessagePort, name: string, clock: Clock = systemClock) {
    this.#port = port;
    this.#name = name;
    this.#clock = clock;
    this.#remote = wrap<Server>(nodeEndpoint(port));
    port.unref();
    port.once('close', () => this.close(nodeDown(name)));
  }

  /**
   * Calls a remote method and resolves to its result.
   *
   * Rejects with the method's error, including its code and details. Also rejects with
   * `RAFT_NODE_DOWN` if the thread is dead or dies, `RAFT_STOPPED` if it is being stopped,
   * `RAFT_OVERLOADED` if too many calls are pending, `RAFT_TIMEOUT`, or `RAFT_VALUE_NOT_CLONEABLE`.
   */
  async call(
    method: string,
    args: readonly unknown[] = [],
    { isUpdate = false, ...options }: ControlCallOptions = {},
  ): Promise<unknown> {
    if (this.#closed) throw this.#closed;
    options.signal?.throwIfAborted();
    if (!isUpdate && this.#pending.size >= callsMax) {
      throw rejected(
        'RAFT_OVERLOADED',
        `Too many calls to ${this.#name} are pending (the limit is ${callsMax}). ` +
          'Await some of them before making more.',
      );
    }
    const wait = new Wait({
      ...options,
      clock: this.#clock,
      name: this.#name,
      onEnd: () => {
        this.#pending.delete(wait);
        if (this.#pending.size === 0) this.#port.unref();
      },
    });
    this.#pending.add(wait);
    this.#port.ref();
    this.#remote.call(method, ...args).then(
      (response) => {
        if ('error' in response) wait.reject(unpackThrown(response.error));
        else wait.resolve(response.value);
      },
      // Comlink itself rejects only when an argument or a result cannot be cloned.
      (cause: unknown) => {
        const hasRun = Object(cause).message === 'Unserializable return value';
        const message =
          `${hasRun ? 'The result' : 'An argument'} of the control method cannot be cloned. ` +
          'Use only values that structuredClone() supports.';
        const details = { outcome: hasRun ? 'unknown' : 'rejected' } as const;
        wait.reject(new RaftError('RAFT_VALUE_NOT_CLONEABLE', message, { cause, details }));
      },
    );
    return wait.promise;
  }

  /** Rejects all pending and future calls with `error`. Closing again has no effect. */
  close(error: RaftError): void {
    if (this.#closed) return;
    this.#closed = error;
    for (const wait of [...this.#pending]) wait.reject(error);
    this.#port.close();
  }
}
