/**
 * Provides a simulated chistributed broker that needs no sockets, processes or real time. Messages
 * are still serialized as JSON, and time advances only when the test asks for it.
 */
import { setImmediate } from 'node:timers/promises';
import { BrokerNode, entryBytesMax } from '../../../../src/lab/chistributed/broker/broker-node.ts';
import type { RecordFields } from '../../../../src/replica/records/message-record.ts';
import { createMemory, openMemoryStorage } from '../../../../src/storage/index.ts';
import { ManualClock } from '../../../client/manual-clock.ts';
import { HeldMessages } from './held-messages.ts';

/** A response, and its arrival time in milliseconds since the first node was started. */
export interface PaperResponse {
  readonly source: string;
  readonly message: RecordFields;
  readonly atMs: number;
}

export interface PaperOptions {
  readonly seed?: string;
  /** Whether a helloResponse is acknowledged. Default true. */
  readonly acknowledges?: boolean;
}

const stepMs = 5;

export class PaperBroker implements Disposable {
  readonly names: readonly string[];
  readonly clock: ManualClock = new ManualClock();
  /** All that a node sent to the broker, in order. */
  readonly sent: { readonly source: string; readonly message: RecordFields }[] = [];
  readonly responses: PaperResponse[] = [];
  readonly lines: string[] = [];
  readonly held: HeldMessages;
  acknowledges: boolean;
  readonly #seed: string;
  readonly #nodes = new Map<string, BrokerNode>();
  readonly #memories = new Map<string, ReturnType<typeof createMemory>>();
  readonly #incarnations = new Map<string, number>();
  readonly #mail: (() => void)[] = [];
  readonly #beganMs: number;
  #nextId = 1;

  constructor(names: readonly string[], { seed = '1', acknowledges = true }: PaperOptions = {}) {
    this.names = names;
    this.acknowledges = acknowledges;
    this.#seed = seed;
    this.#beganMs = this.clock.nowMs();
    this.held = new HeldMessages(({ destination, message }) =>
      this.publish(destination, message as RecordFields),
    );
  }

  get nowMs(): number {
    return this.clock.nowMs() - this.#beganMs;
  }

  node(name: string): BrokerNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`${name} does not run`);
    return node;
  }

  /** Starts a node, or restarts it with the state that it has stored. */
  start(name: string): void {
    this.stop(name);
    const incarnation = (this.#incarnations.get(name) ?? 0) + 1;
    this.#incarnations.set(name, incarnation);
    const memory = this.#memories.get(name) ?? createMemory({ entryBytesMax });
    this.#memories.set(name, memory);
    const node = new BrokerNode({
      name,
      peers: this.names.filter((other) => other !== name),
      clock: this.clock,
      storage: openMemoryStorage(memory),
      seed: `${this.#seed} ${name} ${incarnation}`,
      incarnation,
      send: (message) => this.#mail.push(() => this.#receive(name, roundTrip(message))),
      hasSpace: () => true,
      log: (line) => this.lines.push(`${name} ${line}`),
    });
    this.#nodes.set(name, node);
    node.connected();
  }

  stop(name: string): void {
    this.#nodes.get(name)?.[Symbol.dispose]();
    this.#nodes.delete(name);
  }

  /** Starts all nodes, says hello and waits until one of them leads. */
  startAll(): Promise<string> {
    for (const name of this.names) this.start(name);
    for (const name of this.names) this.publish(name, { type: 'hello', destination: name });
    return this.untilLeader();
  }

  /** Advances time until the log reports a leader, and returns the latest one. */
  async untilLeader(afterLines = 0): Promise<string> {
    const leading = (): string | undefined =>
      this.lines.slice(afterLines).findLast((line) => line.endsWith(': leader'));
    await this.until(() => leading() !== undefined);
    return leading()?.split(' ')[0] ?? '';
  }

  get(name: string, key: RecordFields[string]): number {
    const id = this.#nextId++;
    this.publish(name, { type: 'get', id, key });
    return id;
  }

  set(name: string, key: RecordFields[string], value: RecordFields[string]): number {
    const id = this.#nextId++;
    this.publish(name, { type: 'set', id, key, value });
    return id;
  }

  publish(name: string, message: RecordFields): void {
    const arrived = roundTrip(message);
    this.#mail.push(() => {
      this.#nodes.get(name)?.receive(arrived);
      this.#nodes.get(name)?.turn();
    });
  }

  /** Cuts nodes off from all others. */
  cut(name: string, side1: readonly string[]): void {
    this.held.cut(
      name,
      side1,
      this.names.filter((other) => !side1.includes(other)),
    );
  }

  responsesTo(id: number): readonly PaperResponse[] {
    return this.responses.filter(({ message }) => message['id'] === id);
  }

  /** Advances time until the request gets a response, and returns the first one. */
  async responseTo(id: number): Promise<PaperResponse> {
    await this.until(() => this.responsesTo(id).length > 0);
    return this.responsesTo(id)[0] as PaperResponse;
  }

  async advance(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    await this.until(() => this.nowMs >= endMs, ms);
  }

  async until(isMet: () => boolean, limitMs = 20_000): Promise<void> {
    const deadlineMs = this.nowMs + limitMs;
    await this.#deliver();
    while (!isMet()) {
      if (this.nowMs > deadlineMs) throw new Error(`not within ${limitMs} ms:\n${this.#report()}`);
      this.clock.advance(stepMs);
      await this.#deliver();
    }
  }

  [Symbol.dispose](): void {
    for (const name of this.names) this.stop(name);
  }

  /** Delivers all messages, and lets the pending promise callbacks in the nodes run. */
  async #deliver(): Promise<void> {
    do {
      for (let next = this.#mail.shift(); next; next = this.#mail.shift()) next();
      await setImmediate();
    } while (this.#mail.length > 0);
  }

  #receive(source: string, message: RecordFields): void {
    this.sent.push({ source, message });
    const { type, destination } = message;
    if (type === 'helloResponse') {
      if (this.acknowledges) this.publish(source, { type: 'ack', original: message });
    } else if (type === 'getResponse' || type === 'setResponse') {
      this.responses.push({ source, message, atMs: this.nowMs });
    } else this.held.push({ source, destination: String(destination), message });
  }

  #report(): string {
    return this.lines.slice(-20).join('\n');
  }
}

function roundTrip(message: RecordFields): RecordFields {
  return JSON.parse(JSON.stringify(message)) as RecordFields;
}
