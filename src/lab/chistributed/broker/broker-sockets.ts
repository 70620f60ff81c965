/**
 * The ZeroMQ connection from `balsa-node` to the message broker of the original chistributed
 * simulator. It uses a SUB socket for the messages that the broker publishes, and a DEALER socket
 * for sending to the broker. Messages are JSON objects.
 *
 * Subscriptions match by prefix, so `node-1` also receives messages for `node-10` and must filter
 * them out. The DEALER sends an empty frame before the JSON, as a REQ socket would, but does not
 * wait for a reply to each message.
 */
import type { Dealer, Subscriber } from 'zeromq';
import { RaftError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { RecordFields } from '../../../replica/records/message-record.ts';

export interface BrokerSocketsOptions {
  readonly name: string;
  readonly pubEndpoint: string;
  readonly routerEndpoint: string;
  readonly clock: Clock;
  /** Called when both sockets are connected. */
  readonly onConnected: () => void;
  /** Called with each message from the broker to this node. */
  readonly onMessage: (message: RecordFields) => void;
  /** Called at most once, if the broker cannot be reached or disconnects. */
  readonly onLost: (error: RaftError) => void;
}

type Zeromq = typeof import('zeromq');

/** The broker is already listening when it starts a node, so this timeout can be short. */
const connectTimeoutMs = 5_000;
/** The length of the send queue at which messages to peers are dropped. */
const queueMax = 10_000;

/**
 * Loads the optional package `zeromq`. Rejects with `RAFT_ZEROMQ_MISSING` if it is not installed.
 */
export async function loadZeromq(load: () => Promise<Zeromq> = importZeromq): Promise<Zeromq> {
  try {
    return await load();
  } catch (error) {
    const why = error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error);
    throw new RaftError(
      'RAFT_ZEROMQ_MISSING',
      'balsa-node needs the optional package zeromq. Install it with "npm install zeromq@6". ' +
        `Loading it failed: ${why}`,
      { cause: error },
    );
  }
}

function importZeromq(): Promise<Zeromq> {
  return import('zeromq');
}

export class BrokerSockets implements Disposable {
  readonly #options: BrokerSocketsOptions;
  readonly #subscriber: Subscriber;
  readonly #dealer: Dealer;
  readonly #queue: string[] = [];
  readonly #connecting: Disposable;
  #connections = 0;
  #isSending = false;
  #isClosed = false;

  /** Connects both sockets. Throws `RAFT_INVALID_OPTION` for a malformed endpoint. */
  constructor(zeromq: Zeromq, options: BrokerSocketsOptions) {
    this.#options = options;
    this.#subscriber = new zeromq.Subscriber({ linger: 0 });
    this.#dealer = new zeromq.Dealer({ linger: 0 });
    this.#connecting = options.clock.setTimer(connectTimeoutMs, () =>
      this.#lose(`Could not connect to the chistributed broker within ${connectTimeoutMs} ms`),
    );
    this.#subscriber.subscribe(options.name);
    this.#connect('--pub-endpoint', this.#subscriber, options.pubEndpoint);
    this.#connect('--router-endpoint', this.#dealer, options.routerEndpoint);
    void this.#listen();
    void this.#drainDealer();
  }

  get hasSpace(): boolean {
    return this.#queue.length < queueMax;
  }

  send(message: RecordFields): void {
    this.#queue.push(JSON.stringify(message));
    if (!this.#isSending) void this.#sendAll();
  }

  [Symbol.dispose](): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#connecting[Symbol.dispose]();
    this.#subscriber.close();
    this.#dealer.close();
  }

  #connect(option: string, socket: Subscriber | Dealer, endpoint: string): void {
    socket.events.on('handshake', () => this.#countConnection());
    // Don't reconnect. The broker is this node's parent process, so any later listener is a
    // different broker.
    socket.events.on('disconnect', () =>
      this.#lose('Lost the connection to the chistributed broker'),
    );
    try {
      socket.connect(endpoint);
    } catch (error) {
      this[Symbol.dispose]();
      const text = `${option} is '${endpoint}'; expected an endpoint such as tcp://127.0.0.1:23310`;
      throw new RaftError('RAFT_INVALID_OPTION', text, {
        cause: error,
        details: { option },
      });
    }
  }

  #countConnection(): void {
    this.#connections += 1;
    if (this.#connections !== 2) return;
    this.#connecting[Symbol.dispose]();
    this.#options.onConnected();
  }

  async #listen(): Promise<void> {
    const name = Buffer.from(this.#options.name);
    for await (const frames of this.#subscriber) {
      const message = parse(frames.at(-1));
      if (message && isFor(name, frames, message)) this.#options.onMessage(message);
    }
  }

  async #drainDealer(): Promise<void> {
    for await (const frames of this.#dealer) {
      const message = parse(frames.at(-1));
      if (message) this.#options.onMessage(message);
    }
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    try {
      for (let json = this.#queue.shift(); json !== undefined; json = this.#queue.shift()) {
        await this.#dealer.send(['', json]);
      }
    } catch (error) {
      // Sending fails if the socket was closed in the meantime, which is expected.
      if (!this.#isClosed) throw error;
    } finally {
      this.#isSending = false;
    }
  }

  #lose(what: string): void {
    if (this.#isClosed) return;
    this[Symbol.dispose]();
    const { pubEndpoint, routerEndpoint } = this.#options;
    const text = `${what} (${pubEndpoint}, ${routerEndpoint}).`;
    this.#options.onLost(new RaftError('RAFT_NODE_DOWN', text));
  }
}

/**
 * Whether a message is addressed to this node. Its `destination` field decides if it has one. A
 * `get` or `set` has none, so one of the preceding frames must be the node's name.
 *
 * Normally the name is the first of three frames. However, the broker publishes from two threads
 * concurrently, so the frames of two messages can interleave: `node-1`, empty, `node-2`, empty, a
 * `set`. No other node receives such a request, so the one that does responds to it.
 */
function isFor(name: Buffer, frames: readonly Buffer[], { destination }: RecordFields): boolean {
  if (destination !== undefined) return String(destination) === name.toString();
  return frames.some((frame) => frame.equals(name));
}

/** Parses a JSON object. Returns `undefined` for anything else, which the broker never sends. */
function parse(json: Buffer | undefined): RecordFields | undefined {
  try {
    const value: unknown = JSON.parse(json?.toString() ?? '');
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    return isObject ? (value as RecordFields) : undefined;
  } catch {
    return undefined;
  }
}
