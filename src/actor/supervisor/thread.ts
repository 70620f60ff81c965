/**
 * The supervisor's handle to one incarnation of a child actor, that is, one run from a start to its
 * death. `Thread` starts the actor, waits until it is ready, forwards the supervisor's calls to it
 * (`../control.ts`), stops or kills it, and reports how it died. A restart creates a new `Thread`.
 *
 *     starting ──ready──▶ ready ──stop──▶ stopping ──▶ ended
 *         └──────────────── kill, an error, an exit ────▶
 *
 * The actor runs either in its own worker thread or on a host, a thread that it shares with other
 * actors (`../host.ts`). `Execution` hides the difference. The code that runs inside the thread is
 * in `../actor.ts`.
 */

import { MessageChannel } from 'node:worker_threads';
import { isRaftError, packError, RaftError, unpackError } from '../../base/errors.ts';
import type { Refable } from '../../base/runtime/keep-alive.ts';
import { messageWithFlag } from '../../base/runtime/permission.ts';
import { withResolvers } from '../../base/runtime/promises.ts';
import { afterInput, type Clock } from '../../base/time/clock.ts';
import type { IncarnationEnd, WorkerRecord } from '../actor.ts';
import { type ControlCallOptions, ControlClient } from '../control.ts';
import type { DownNotice, DownReason } from '../down-notice.ts';
import type { Host } from '../host.ts';
import { nodeDown, stopped } from '../request-errors.ts';
import type { ActorRecord } from '../running-actor.ts';
import type { Space } from '../space.ts';
import type { ValidChildSpec } from './child-spec.ts';
import { startThread } from './thread-entry.ts';

export type ThreadState = 'starting' | 'ready' | 'stopping' | 'ended';

/** A running incarnation, either in its own worker thread or on a host. */
interface Execution {
  /**
   * Kills the incarnation: at any instruction in its own thread, or between two turns on a host.
   */
  end(): void;
  /** The handles that keep the process alive while the incarnation runs. */
  readonly handles: readonly Refable[];
  /** Resolves once none of the incarnation's code is running any more. */
  readonly ended: Promise<{ readonly error?: unknown; readonly exitCode: number }>;
}

function startOwnThread(
  { id, worker, resourceLimits, inheritance }: ValidChildSpec,
  record: WorkerRecord,
): Execution {
  const { thread, exited } = startThread(worker, {
    ...inheritance,
    name: id,
    workerData: record,
    transferList: [record.control],
    ...(resourceLimits ? { resourceLimits } : {}),
  });
  let error: unknown;
  thread.on('error', (thrown) => {
    error ??= thrown;
  });
  const ended = exited.then((exitCode) => ({ error, exitCode }));
  const end = (): void => void thread.terminate();
  return { end, handles: [thread], ended };
}

function startAtHost(
  host: Host,
  spec: ValidChildSpec,
  record: WorkerRecord,
  clock: Clock,
): Execution {
  const { port1, port2 } = new MessageChannel();
  let hasResponded = false;
  const { promise: ended, resolve: onEnd } = withResolvers<IncarnationEnd>();
  const registration = host.begin({ ...record, life: port2 }, onEnd, spec.inheritance);
  port1.on('message', (message: IncarnationEnd | 'heard') => {
    hasResponded = true;
    if (message !== 'heard') onEnd(message);
  });
  // Let the event loop first deliver any response that arrived while this thread was busy.
  const closeHostIfStuck = (): unknown => afterInput(() => hasResponded || void host.close());
  return {
    handles: [port1, ...(host.thread ? [host.thread] : [])],
    end() {
      if (hasResponded) return;
      port1.postMessage('end');
      // An actor that blocks the host for this long blocks all its other actors too, so terminate
      // the whole host.
      const timer = clock.setTimer(spec.shutdownTimeoutMs, closeHostIfStuck);
      void ended.then(() => timer[Symbol.dispose]());
    },
    ended: ended.then(({ error }) => {
      hasResponded = true;
      port1.close();
      registration[Symbol.dispose]();
      return { error: error && unpackError(error), exitCode: 0 };
    }),
  };
}

export class Thread implements Refable {
  readonly record: ActorRecord;
  /**
   * Resolves once the actor is ready. Rejects with `RAFT_WORKER_FAILED` or `RAFT_STOPPED` if it
   * terminates before that.
   */
  readonly ready: Promise<void>;
  /** Resolves with the cause of death, once none of the actor's code is running any more. */
  readonly ended: Promise<DownNotice>;
  state: ThreadState = 'starting';

  readonly #spec: ValidChildSpec;
  readonly #space: Space;
  readonly #control: ControlClient;
  readonly #execution: Execution | undefined;
  /** The reason for the death, if the supervisor initiated it. */
  #reason: DownReason | undefined;
  #error: unknown;

  /**
   * Starts the actor. Its incarnation is published in shared memory before its thread is created.
   */
  constructor(spec: ValidChildSpec, record: ActorRecord, space: Space, clock: Clock) {
    this.#spec = spec;
    this.record = record;
    this.#space = space;
    const { port1, port2 } = new MessageChannel();
    this.#control = new ControlClient(port1, spec.id, clock);
    space.setIncarnation(record.id, record.incarnation);
    try {
      const data: unknown = typeof spec.data === 'function' ? spec.data() : spec.data;
      const workerRecord = { ...record, data, control: port2 };
      const { host } = spec;
      this.#execution = host
        ? startAtHost(host, spec, workerRecord, clock)
        : startOwnThread(spec, workerRecord);
    } catch (error) {
      port2.close();
      this.#error = error;
    }
    this.ended = this.#awaitExit();
    this.ready = this.#start();
    // Avoid an unhandled rejection. The caller of an explicit start receives this error, and an
    // automatic restart reports it as a death.
    this.ready.catch(() => undefined);
  }

  ref(): void {
    for (const handle of this.#execution?.handles ?? []) handle.ref();
  }

  unref(): void {
    for (const handle of this.#execution?.handles ?? []) handle.unref();
  }

  call(method: string, args: readonly unknown[], options?: ControlCallOptions): Promise<unknown> {
    if (this.state === 'stopping') return Promise.reject(stopped(this.#spec.id));
    return this.#call(method, args, options);
  }

  /** Makes a control call, and keeps the thread attentive to its port until the call is settled. */
  #call(method: string, args: readonly unknown[], options?: ControlCallOptions): Promise<unknown> {
    const { id } = this.record;
    const settle = (): void => this.#space.countControlCalls(id, -1);
    this.#space.countControlCalls(id, 1);
    const response = this.#control.call(method, args, options);
    response.then(settle, settle);
    // The thread may be blocked in `Atomics.wait`, where it notices its doorbell but not its port.
    this.#space.remind(id);
    return response;
  }

  /** Kills the actor abruptly. All other actors see it as dead immediately. */
  async kill(reason: DownReason, error?: unknown): Promise<void> {
    this.#reason ??= reason;
    this.#error ??= error;
    this.#space.setIncarnation(this.record.id, 0);
    this.#control.close(nodeDown(this.#spec.id));
    this.#execution?.end();
    await this.ended;
  }

  /** Gives the actor `shutdownTimeoutMs` to close, and then terminates it. */
  async stop(): Promise<void> {
    if (this.state === 'starting' || this.state === 'ready') {
      const wasReady = this.state === 'ready';
      this.state = 'stopping';
      this.#reason ??= 'normal';
      this.#space.resume(this.record.id);
      if (wasReady) {
        const { shutdownTimeoutMs: timeoutMs } = this.#spec;
        await this.#call('close', [], { timeoutMs, isUpdate: true }).catch((error: unknown) => {
          if (!isRaftError(error, 'RAFT_NODE_DOWN')) this.#error ??= error;
        });
      }
      this.#control.close(stopped(this.#spec.id));
      this.#execution?.end();
    }
    await this.ended;
  }

  async #start(): Promise<void> {
    const { id, startTimeoutMs } = this.#spec;
    try {
      await this.#call('ready', [], { timeoutMs: startTimeoutMs });
      if (this.state === 'starting') this.state = 'ready';
    } catch (error) {
      // If the thread is already exiting, its own error is more informative than `RAFT_NODE_DOWN`.
      void this.kill('error', isRaftError(error, 'RAFT_NODE_DOWN') ? undefined : error);
      const notice = await this.ended;
      if (this.#reason === 'normal') throw stopped(id);
      const cause = notice.error ? unpackError(notice.error) : (error as Error);
      const why = this.#whyNotReady(this.#error ?? cause);
      throw new RaftError('RAFT_WORKER_FAILED', `The actor '${id}' failed to start: ${why}`, {
        cause,
        details: { nodeId: id },
      });
    }
  }

  /** Explains a failed start without mentioning the internal `ready` request. */
  #whyNotReady(error: unknown): string {
    const { id, startTimeoutMs } = this.#spec;
    if (isRaftError(error) && error.details.nodeId === id) {
      if (error.code === 'RAFT_NODE_DOWN') return 'Its worker thread stopped before it was ready.';
      if (error.code === 'RAFT_TIMEOUT') {
        return `Its worker thread was not ready within ${startTimeoutMs} ms.`;
      }
    }
    return messageWithFlag(error);
  }

  async #awaitExit(): Promise<DownNotice> {
    const { error, exitCode } = (await this.#execution?.ended) ?? { exitCode: 1 };
    this.#error ??= error;
    return this.#handleExit(exitCode);
  }

  #handleExit(exitCode: number): DownNotice {
    const { id: actor, incarnation } = this.record;
    this.state = 'ended';
    this.#space.setIncarnation(actor, 0);
    this.#space.resume(actor);
    this.#control.close(nodeDown(this.#spec.id, this.#error));
    if (this.#reason === undefined && exitCode !== 0) {
      this.#error ??= new RaftError(
        'RAFT_WORKER_FAILED',
        `The worker thread exited with code ${exitCode}.`,
        {
          details: { nodeId: this.#spec.id, exitCode },
        },
      );
    }
    const error = this.#error;
    const reason = this.#reason ?? (error === undefined ? 'normal' : 'error');
    const notice: DownNotice = { kind: 'down', actor, incarnation, reason };
    return error === undefined ? notice : { ...notice, error: packError(error) };
  }
}
