/** Declares and validates the options of `createAdapter`, balsa's adapter for socket.io. */
import type { RaftError } from '../../../base/errors.ts';
import {
  callback,
  type Filled,
  integer,
  type Option,
  type OptionTable,
  optional,
} from '../../../base/options/options.ts';
import { namespaceOption } from '../namespace.ts';

/** The options of the socket.io adapter. */
export interface SocketIoOptions {
  /**
   * The name of the group of servers that exchange messages with each other. This is unrelated to
   * socket.io's own namespaces (`io.of`). Default: `'default'`.
   */
  readonly namespace?: string;
  /**
   * How long a server waits for responses from other servers, in milliseconds. A server that is
   * closing also waits at most this long for the store. socket.io's `timeout()` method overrides
   * this option for a single `fetchSockets()` call or broadcast. Default: 5,000.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The maximum total size of the messages waiting to go to other socket.io servers, in bytes. The
   * servers exchange messages through the store, so each message waits until it is written there. A
   * message that would exceed the limit reaches only this server's own clients. Default: 128 MiB.
   */
  readonly waitingBytesMax?: number | undefined;
  /**
   * The maximum total size of the sent messages that a server keeps in the store, in bytes. The
   * socket.io servers exchange messages through the store, so a server that falls behind can catch
   * up by reading the kept messages. Fewer are kept if the store is low on space. Default: 8 MiB.
   */
  readonly keptBytesMax?: number | undefined;
  /**
   * A callback for the adapter's background errors, such as dropped messages. Without it, they are
   * emitted as process warnings. Each kind of error is reported at most once every 10 seconds.
   */
  readonly onError?: ((error: RaftError) => void) | undefined;
}

export type CheckedOptions = Filled<Omit<SocketIoOptions, 'onError'>> &
  Required<Pick<SocketIoOptions, 'onError'>>;

export const socketIoOptions: OptionTable<CheckedOptions> = {
  namespace: namespaceOption,
  timeoutMs: integer({ min: 1, max: 86_400_000, default: 5_000 }),
  waitingBytesMax: integer({ min: 1, max: 2 ** 30, default: 128 * 2 ** 20 }),
  keptBytesMax: integer({ min: 0, default: 8 * 2 ** 20 }),
  onError: optional(callback) as Option<CheckedOptions['onError']>,
};
