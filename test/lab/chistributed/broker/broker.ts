/**
 * Provides a test double for chistributed's broker, with a PUB and a ROUTER socket, nodes as child
 * processes, a client, and partitions. Any message that would freeze the real broker or be lost by
 * it is recorded in `faults`.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Publisher, Router } from 'zeromq';
import { loadZeromq } from '../../../../src/lab/chistributed/broker/broker-sockets.ts';
import { ScratchDirectory } from '../../../../src/lab/measure/scratch-directory.ts';
import { type Custom, HeldMessages } from './held-messages.ts';

type Message = Readonly<Record<string, unknown>>;

/** A response, and how long it took. */
export interface BrokerResponse {
  readonly message: Message;
  readonly afterMs: number;
}

/** The result of a node process that has exited. */
export interface Ended {
  readonly exitCode: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface StartOptions {
  /** Extra arguments, placed before and after those that the broker passes. */
  readonly before?: readonly string[];
  readonly after?: readonly string[];
  readonly debug?: boolean;
}

interface Pending {
  readonly type: string;
  readonly sinceMs: number;
  readonly resolve: (response: BrokerResponse) => void;
  readonly reject: (error: Error) => void;
}

interface Hearing {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

const executable = fileURLToPath(new URL('../../../../lib/src/cli/balsa-node.js', import.meta.url));
const helloFirstMs = 250;
const helloAgainMs = 250;

export class Broker implements AsyncDisposable {
  readonly names: readonly string[];
  /** Behavior of the nodes that the real broker would not have tolerated or understood. */
  readonly faults: string[] = [];
  /** Messages between nodes, in the order of their arrival. */
  readonly customs: Custom[] = [];
  readonly #pub: Publisher;
  readonly #router: Router;
  readonly #held: HeldMessages;
  readonly #namesByIdentity = new Map<string, string>();
  readonly #received = new Set<string>();
  readonly #hearing = new Map<string, Hearing>();
  readonly #pending = new Map<number, Pending>();
  readonly #children: Node[] = [];
  /** Where the nodes keep their state. */
  readonly #scratch = new ScratchDirectory();
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #outgoing: [Publisher | Router, (string | Buffer)[]][] = [];
  #isSending = false;
  #isClosed = false;
  #nextId = 1;

  private constructor(names: readonly string[], pub: Publisher, router: Router) {
    this.names = names;
    this.#pub = pub;
    this.#router = router;
    this.#held = new HeldMessages(({ destination, message }) => this.publish(destination, message));
    void this.#listen();
  }

  static async open(names: readonly string[]): Promise<Broker> {
    const { Publisher, Router } = await loadZeromq();
    const pub = new Publisher({ linger: 0 });
    const router = new Router({ linger: 0 });
    await pub.bind('tcp://127.0.0.1:*');
    await router.bind('tcp://127.0.0.1:*');
    return new Broker(names, pub, router);
  }

  get held(): readonly Custom[] {
    return this.#held.held;
  }

  /** Starts a node, and resolves when it has sent its helloResponse. */
  async start(name: string, options: StartOptions = {}): Promise<void> {
    this.spawn(name, options);
    await this.heard(name);
  }

  async startAll(): Promise<void> {
    await Promise.all(this.names.map((name) => this.start(name)));
  }

  /** Starts a node; resolves when its process has ended. */
  spawn(name: string, { before = [], after = [], debug = false }: StartOptions = {}): Node {
    const peers = this.names.filter((other) => other !== name);
    const words = [
      executable,
      ...before,
      ...['--node-name', name],
      ...['--pub-endpoint', String(this.#pub.lastEndpoint)],
      ...['--router-endpoint', String(this.#router.lastEndpoint)],
      ...(debug ? ['--debug'] : []),
      ...peers.flatMap((peer) => ['--peer', peer]),
      ...after,
    ];
    const env = { ...process.env, TMPDIR: this.#scratch.path };
    const child = spawn(process.execPath, words, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    if (!this.#received.has(name)) this.#hello(name, helloFirstMs);
    const ended = endOf(child);
    this.#children.push({ process: child, ended });
    void ended.then(({ exitCode, stderr }) => this.#onEnd(name, exitCode, stderr));
    return { process: child, ended };
  }

  /** Resolves with the next helloResponse of a node. */
  heard(name: string): Promise<void> {
    return new Promise((resolve, reject) => this.#hearing.set(name, { resolve, reject }));
  }

  /**
   * Sends a request to a node. With `mixedWith`, its frames follow the first frames of a message to
   * that other node, because the real broker publishes from two threads without a lock.
   */
  get(name: string, key: unknown, mixedWith?: string): Promise<BrokerResponse> {
    const message = { type: 'get', id: this.#nextId++, key };
    return this.#request(name, message, mixedWith === undefined ? [] : [mixedWith, '']);
  }

  set(name: string, key: unknown, value: unknown): Promise<BrokerResponse> {
    return this.#request(name, { type: 'set', id: this.#nextId++, key, value });
  }

  /** Sends anything to a node, as `send_msg` does. */
  publish(name: string, message: Message, before: readonly string[] = []): void {
    this.#send(this.#pub, [...before, name, '', JSON.stringify(message)]);
  }

  cut(name: string, side1: readonly string[]): void {
    const side2 = this.names.filter((other) => !side1.includes(other));
    this.#held.cut(name, side1, side2);
  }

  heal(name: string, deliver: { readonly deliver: boolean }): void {
    this.#held.heal(name, deliver);
  }

  /** Disappears without notifying the nodes, like a broker that was killed. */
  vanish(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#pub.close();
    this.#router.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) child.process.kill('SIGKILL');
    if (!this.#isClosed) this.vanish();
    await Promise.all(this.#children.map(({ ended }) => ended));
    this.#scratch[Symbol.dispose]();
  }

  #hello(name: string, delayMs: number): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      if (this.#received.has(name)) return;
      this.publish(name, { type: 'hello', destination: name });
      this.#hello(name, helloAgainMs);
    }, delayMs);
    this.#timers.add(timer);
  }

  #request(
    name: string,
    message: Message & { readonly id: number },
    before: readonly string[] = [],
  ): Promise<BrokerResponse> {
    return new Promise((resolve, reject) => {
      const { type, id } = message;
      const sinceMs = performance.now();
      this.#pending.set(id, { type: `${type}Response`, sinceMs, resolve, reject });
      this.publish(name, message, before);
    });
  }

  /** Stops waiting for a node whose process has died. */
  #onEnd(name: string, exitCode: number | null, stderr: string): void {
    if (exitCode === 0 || exitCode === null || this.#isClosed) return;
    this.faults.push(`${name} ended with ${exitCode}`);
    const waiting = [...this.#pending.values(), ...this.#hearing.values()];
    for (const { reject } of waiting) reject(new Error(`${name}: ${stderr}`));
  }

  async #listen(): Promise<void> {
    for await (const frames of this.#router) {
      const [identity, empty, json] = frames;
      if (identity === undefined || empty?.length !== 0 || json === undefined) {
        this.faults.push(`${frames.length} frames`);
        continue;
      }
      this.#receive(identity, JSON.parse(json.toString()) as Message);
    }
  }

  #receive(identity: Buffer, message: Message): void {
    const id = identity.toString('hex');
    const { type } = message;
    if (type === 'helloResponse') {
      const name = String(message['source']);
      this.#namesByIdentity.set(id, name);
      this.#received.add(name);
      this.#hearing.get(name)?.resolve();
    }
    const source = this.#namesByIdentity.get(id);
    if (source === undefined) this.faults.push(`${String(type)} before helloResponse`);
    if (type === 'log') this.faults.push('a log message');
    else {
      const ack = JSON.stringify({ type: 'ack', original: message });
      this.#send(this.#router, [identity, '', ack]);
    }
    if (type === 'getResponse' || type === 'setResponse') this.#responded(message);
    else if (type !== 'helloResponse') this.#custom(source ?? '', message);
  }

  #responded(message: Message): void {
    const { id, type, error, key, value } = message;
    const pending = this.#pending.get(Number(id));
    const isOk = key !== undefined && value !== undefined;
    if (pending === undefined || typeof id !== 'number') this.faults.push(`a response to ${id}`);
    else if (pending.type !== type) this.faults.push(`${type} to another request`);
    else if (isOk === (error !== undefined)) this.faults.push('a response with wrong fields');
    else {
      this.#pending.delete(id);
      pending.resolve({ message, afterMs: performance.now() - pending.sinceMs });
    }
  }

  #custom(source: string, message: Message): void {
    const { destination } = message;
    if (typeof destination !== 'string') {
      this.faults.push(`destination ${JSON.stringify(destination)}`);
      return;
    }
    const custom = { source, destination, message };
    this.customs.push(custom);
    this.#held.push(custom);
  }

  #send(socket: Publisher | Router, frames: (string | Buffer)[]): void {
    this.#outgoing.push([socket, frames]);
    if (!this.#isSending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    for (let next = this.#outgoing.shift(); next; next = this.#outgoing.shift()) {
      const [socket, frames] = next;
      if (!this.#isClosed) await socket.send(frames);
    }
    this.#isSending = false;
  }
}

export interface Node {
  readonly process: ChildProcess;
  readonly ended: Promise<Ended>;
}

/** Runs `balsa-node` with these arguments until it exits. */
export async function runNode(words: readonly string[]): Promise<Ended> {
  using scratch = new ScratchDirectory();
  const env = { ...process.env, TMPDIR: scratch.path };
  return await endOf(spawn(process.execPath, [executable, ...words], { env, timeout: 30_000 }));
}

function endOf(child: ChildProcess): Promise<Ended> {
  const text = { stdout: '', stderr: '' };
  child.stdout?.on('data', (chunk: Buffer) => {
    text.stdout += chunk.toString();
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    text.stderr += chunk.toString();
  });
  return new Promise((resolve) => {
    child.once('close', (exitCode, signal) => resolve({ exitCode, signal, ...text }));
  });
}
