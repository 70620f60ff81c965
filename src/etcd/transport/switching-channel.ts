/**
 * A gRPC connection to etcd that keeps working when an application's tests install fake timers.
 *
 * grpc-js and Node.js sockets use the global timers, so fake timers stall them. `SwitchingChannel`
 * starts with a connection in the current thread. Once fake timers are detected, it sends all
 * further requests through a worker thread, where the timers are real.
 */

import { systemClock } from '../../base/time/clock.ts';
import { areTimersFake } from '../../base/time/fake-time.ts';
import type { CallCallback, GrpcChannel, GrpcRequest, GrpcStream } from './channel.ts';
import type { Target } from './protocol.ts';
import { ThreadChannel } from './thread-channel.ts';

/** Never reset, because sockets that were exposed to fake timers may keep using them. */
let isThreadChosen = false;

/**
 * Whether requests must go through the worker thread. Also call this when grpc-js is loaded, to
 * detect fake timers that are installed at that time.
 */
export function needsThread(): boolean {
  if (!isThreadChosen && areTimersFake()) chooseThread();
  return isThreadChosen;
}

/** Routes all later requests through the worker thread, if its script is available. */
export function chooseThread(): void {
  isThreadChosen = ThreadChannel.isAvailable();
}

/**
 * Fake timers installed during a request can disable its deadline. A real timer then fails the
 * request this long after its timeout.
 */
const graceMs = 250;

export class SwitchingChannel implements GrpcChannel {
  readonly #local: GrpcChannel;
  readonly #target: Target;
  #remote: GrpcChannel | undefined;

  constructor(local: GrpcChannel, target: Target) {
    this.#local = local;
    this.#target = target;
  }

  get isConnected(): boolean {
    return needsThread() ? (this.#remote?.isConnected ?? false) : this.#local.isConnected;
  }

  call(request: GrpcRequest, bytes: Buffer, ended: CallCallback): { cancel(): void } {
    if (needsThread()) return this.#inThread().call(request, bytes, ended);
    let isOver = false;
    const end: CallCallback = (failure, response) => {
      if (isOver) return;
      isOver = true;
      guard?.[Symbol.dispose]();
      ended(failure, response);
    };
    const call = this.#local.call(request, bytes, end);
    const guard = guardOf(request, end);
    return call;
  }

  stream(request: GrpcRequest): GrpcStream {
    if (needsThread()) return this.#inThread().stream(request);
    const stream = this.#local.stream(request);
    const guard = guardOf(request, (failure) => stream.emit('error', failure));
    stream.on('status', () => guard?.[Symbol.dispose]());
    return stream;
  }

  close(): void {
    this.#local.close();
    this.#remote?.close();
  }

  #inThread(): GrpcChannel {
    this.#remote ??= new ThreadChannel(this.#target);
    return this.#remote;
  }
}

/** Starts the real timer that fails an overdue request with DEADLINE_EXCEEDED (status 4). */
function guardOf({ timeoutMs }: GrpcRequest, end: CallCallback): Disposable | undefined {
  if (timeoutMs === undefined) return undefined;
  const details = 'Deadline exceeded';
  const late = (): void => end(Object.assign(new Error(details), { code: 4, details }));
  return systemClock.setTimer(timeoutMs + graceMs, late);
}
