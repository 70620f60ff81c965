/**
 * A connection of gRPC that also works under fake timers.
 *
 * grpc-js and the sockets of Node.js use the global timers, so fakes stop them. From the moment
 * that fakes are seen, requests go through a thread of their own, where the timers are real.
 */

import { systemClock } from '../../base/time/clock.js';
import { areTimersFake } from '../../base/time/fake-time.js';
import type { Ended, GrpcChannel, GrpcRequest, GrpcStream } from './channel.js';
import type { Target } from './protocol.js';
import { ThreadChannel } from './thread-channel.js';

/** Sockets that have met fake timers may keep them, so there is no way back. */
let isThreadChosen = false;

/** Whether requests need the thread. Call it, too, when grpc-js is loaded. */
export function needsThread(): boolean {
  if (!isThreadChosen && areTimersFake()) chooseThread();
  return isThreadChosen;
}

/** All later requests go through the thread, if there can be one. */
export function chooseThread(): void {
  isThreadChosen = ThreadChannel.isAvailable();
}

/** Fakes may come while a request is under way. Then it ends this long after its time limit. */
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

  call(request: GrpcRequest, bytes: Buffer, ended: Ended): { cancel(): void } {
    if (needsThread()) return this.#inThread().call(request, bytes, ended);
    let isOver = false;
    const end: Ended = (failure, answer) => {
      if (isOver) return;
      isOver = true;
      guard?.[Symbol.dispose]();
      ended(failure, answer);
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

function guardOf({ timeoutMs }: GrpcRequest, end: Ended): Disposable | undefined {
  if (timeoutMs === undefined) return undefined;
  const details = 'Deadline exceeded';
  const late = (): void => end(Object.assign(new Error(details), { code: 4, details }));
  return systemClock.setTimer(timeoutMs + graceMs, late);
}
