/**
 * The control plane: rare calls from one thread into another, carried by Comlink.
 *
 * Comlink alone leaves three things open, which this file closes: a call to a thread that has died
 * stays pending for ever, an error arrives without its code and details, and nothing limits how
 * long or how many calls wait. No other file imports Comlink.
 */
import type { MessagePort } from 'node:worker_threads';
import { expose, type Remote, wrap } from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { type ErrorRecord, packError, RaftError, unpackError } from '../base/errors.js';
import { type Clock, systemClock } from '../base/time/clock.js';
import { nodeDown, rejected } from './failure.js';
import { type AskOptions, Wait } from './messages/wait.js';

/** A function that `Child.call` runs in the actor's thread. Arguments and result are cloned. */
// biome-ignore lint/suspicious/noExplicitAny: arguments are checked where a method is declared.
export type ControlMethod = (...args: any[]) => unknown;
/** The control methods of an actor, by name. */
export type ControlMethods = Readonly<Record<string, ControlMethod>>;

/** As the supervisor calls. */
export interface ControlCallOptions extends AskOptions {
  /**
   * News that its runtime has to hear, however many calls wait: of peers that come, go and die. An
   * id is used again only when all of them have been heard, so there are at most a few for each.
   */
  readonly isUpdate?: boolean;
}

/** This many calls may wait for their answer. */
const callsMax = 1024;

/** An error does not keep its code on the way, so it travels as an answer. */
type ControlAnswer = { readonly value: unknown } | { readonly error: ErrorRecord };

interface Server {
  call(method: string, ...args: unknown[]): Promise<ControlAnswer>;
}

/** Answers what is called at the other end of the port. Keeps the thread alive unless unref'd. */
export function exposeControl(port: MessagePort, methods: ControlMethods): void {
  const server: Server = {
    async call(method, ...args) {
      try {
        return { value: await callMethod(methods, method, args) };
      } catch (error) {
        return { error: packError(error) };
      }
    },
  };
  expose(server, nodeEndpoint(port));
}

/** Throws `RAFT_CONTROL_FAILED` if there is no such method. */
export function callMethod(methods: ControlMethods, name: string, args: unknown[]): unknown {
  const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
  if (method) return method(...args);
  throw rejected('RAFT_CONTROL_FAILED', `there is no control method '${name}'`);
}

/** Calls what is exposed at the other end of the port, until that end is gone. */
export class ControlClient {
  readonly #port: MessagePort;
  readonly #name: string;
  readonly #clock: Clock;
  readonly #remote: Remote<Server>;
  readonly #pending = new Set<Wait>();
  #closed: RaftError | undefined;

  /** `name` says in messages who is called. Only calls that wait keep the process alive. */
  constructor(port: MessagePort, name: string, clock: Clock = systemClock) {
    this.#port = port;
    this.#name = name;
    this.#clock = clock;
    this.#remote = wrap<Server>(nodeEndpoint(port));
    port.unref();
    port.once('close', () => this.close(nodeDown(name)));
  }

  /**
   * Rejects with what the method threw, code and details included; with `RAFT_NODE_DOWN` when the
   * thread is or gets dead, `RAFT_STOPPED` when it is being stopped, `RAFT_TIMEOUT`,
   * `RAFT_OVERLOADED` when too many calls wait, `RAFT_VALUE_NOT_CLONEABLE`.
   */
  async call(
    method: string,
    args: readonly unknown[] = [],
    { isUpdate = false, ...options }: ControlCallOptions = {},
  ): Promise<unknown> {
    if (this.#closed) throw this.#closed;
    options.signal?.throwIfAborted();
    if (!isUpdate && this.#pending.size >= callsMax) {
      throw new RaftError('RAFT_OVERLOADED', `${callsMax} calls to ${this.#name} wait already`);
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
      (answer) => {
        if ('error' in answer) wait.reject(unpackError(answer.error));
        else wait.resolve(answer.value);
      },
      // Comlink itself rejects only when an argument or a result cannot be cloned.
      (cause: unknown) => {
        const message = `an argument or the result of '${method}' cannot be cloned`;
        wait.reject(new RaftError('RAFT_VALUE_NOT_CLONEABLE', message, { cause }));
      },
    );
    return wait.promise;
  }

  /** Rejects what waits and what comes with `error`. The first close counts. */
  close(error: RaftError): void {
    if (this.#closed) return;
    this.#closed = error;
    for (const wait of [...this.#pending]) wait.reject(error);
    this.#port.close();
  }
}
