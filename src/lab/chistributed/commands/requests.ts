/**
 * The virtual client: requests to a node of the script's choice, past every partition. One counter
 * numbers get and set; answers are matched by number alone, and printed the moment they come.
 */
import { isDeepStrictEqual } from 'node:util';
import { isRaftError } from '../../../base/errors.js';
import type { Printer } from '../printer.js';
import { type JsonValue, pythonText } from '../python.js';
import type { ScriptCluster } from '../runtime.js';

/** What requests need of the run of a script. */
interface RequestHost {
  readonly options: { readonly waitLimitMs: number; readonly signal: AbortSignal };
  readonly printer: Printer;
  open(): Promise<ScriptCluster>;
  isAlive(nodeId: string): boolean;
  pause(limitMs: number, until?: Promise<unknown>): Promise<boolean>;
}

/** The node that a request goes to. */
interface AskedNode {
  readonly id: string;
  readonly starting?: Promise<void> | undefined;
}

interface ScriptRequest {
  readonly kind: 'get' | 'set';
  readonly key: JsonValue;
  /** Null for a get. */
  readonly value: JsonValue;
}

/** What a node says: an error, or the key and value it dealt with. */
type Answer = { readonly error: string } | { readonly key: JsonValue; readonly value: JsonValue };

/** An answer without a majority, in the words of the course project. */
const noQuorumText = 'request timed out: no quorum or no leader';

/**
 * How many requests may be without an answer before the script has to wait for one. A script of
 * 100,000 lines without `--wait` would otherwise put all of them into the cluster at once.
 */
export const outstandingMax = 4_096;

export class ScriptRequests {
  readonly #run: RequestHost;
  /** Requests without an answer. `done` tells whoever waits for it. */
  readonly #pending: Map<number, { readonly request: ScriptRequest; readonly done: () => void }> =
    new Map();
  /** The ids that an answer may still come for. The tool keeps the others for ever, too. */
  readonly #outstanding: Set<number> = new Set();
  #nextId = 1;
  /** Checks whether enough was answered. Lines run one by one, so only one of them waits. */
  #onSettled: () => void = () => {};
  #isClosed = false;

  constructor(run: RequestHost) {
    this.#run = run;
  }

  /** Sends a request under the next number. Its answer is printed when it comes. */
  async send(
    node: AskedNode,
    request: ScriptRequest,
    options: { readonly wait: boolean },
  ): Promise<void> {
    const run = this.#run;
    const { waitLimitMs } = run.options;
    const isFull = this.#outstanding.size >= outstandingMax;
    if (isFull) await run.pause(waitLimitMs, this.#drainedTo(outstandingMax - 1));
    const id = this.#nextId;
    this.#nextId += 1;
    this.#outstanding.add(id);
    const answered = new Promise<void>((done) => {
      this.#pending.set(id, { request, done });
    });
    void answerOf(run, node, request).then((answer) => {
      if (answer === undefined) this.#settle(id);
      else this.answer(id, request.kind, answer);
    });
    if (!options.wait || (await run.pause(waitLimitMs, answered))) return;
    this.#warnOfLimit(`${nameOf(request.kind, id)} was`);
  }

  /** Prints an answer, and completes the request if it is the pending one of its number. */
  answer(id: number, kind: ScriptRequest['kind'], answer: Answer): void {
    if (this.#isClosed) return;
    const pending = this.#pending.get(id);
    if (pending?.request.kind !== kind) {
      const name = `${kind.toUpperCase()} response id=${id}`;
      this.#run.printer.answer('yellow', `WARNING: Received unexpected ${name}`);
      return;
    }
    this.#pending.delete(id);
    this.#print(id, pending.request, answer);
    this.#settle(id);
    pending.done();
  }

  /** Waits until nothing is pending that an answer can come for. */
  async drain(): Promise<void> {
    if (await this.#run.pause(this.#run.options.waitLimitMs, this.#drainedTo(0))) return;
    const count = this.#outstanding.size;
    this.#warnOfLimit(`${count} request${count === 1 ? ' was' : 's were'}`);
  }

  /** Nothing is printed from here on. */
  close(): void {
    this.#isClosed = true;
  }

  #drainedTo(count: number): Promise<void> {
    return new Promise((resolve) => {
      this.#onSettled = () => {
        if (this.#outstanding.size <= count) resolve();
      };
      this.#onSettled();
    });
  }

  #settle(id: number): void {
    this.#outstanding.delete(id);
    this.#onSettled();
  }

  #warnOfLimit(what: string): void {
    const { signal, waitLimitMs } = this.#run.options;
    if (signal.aborted) return;
    this.#run.printer.warning(`${what} not answered within ${waitLimitMs / 1_000} s; going on`);
  }

  #print(id: number, request: ScriptRequest, answer: Answer): void {
    const { printer } = this.#run;
    const name = nameOf(request.kind, id);
    const isGet = request.kind === 'get';
    const pair = (one: JsonValue, other: JsonValue): string =>
      `${pythonText(one)}=${pythonText(other)}`;
    if ('error' in answer) {
      const asked = isGet ? `k=${pythonText(request.key)}` : pair(request.key, request.value);
      printer.answer('red', `ERROR: ${name} failed (${asked}): ${answer.error}`);
      return;
    }
    const { key, value } = answer;
    // A get does not know the value: the tool prints the one that came on both sides.
    const expected = isGet ? value : request.value;
    if (isDeepStrictEqual([key, value], [request.key, expected])) {
      printer.answer('green', `${name} OK: ${pythonText(key)} = ${pythonText(value)}`);
      return;
    }
    const what = `response has unexpected ${isGet ? 'key' : 'values'}`;
    // The parenthesis that is not closed is not closed in the tool.
    const difference = `(got ${pair(key, value)}, expected ${pair(request.key, expected)}`;
    printer.answer('yellow', `WARNING: ${name} ${what} ${difference}`);
  }
}

/** What a node answers. Never rejects; `undefined` when nobody answers. */
export async function answerOf(
  run: RequestHost,
  node: AskedNode,
  { kind, key, value }: ScriptRequest,
): Promise<Answer | undefined> {
  // A request to a node that is starting is not lost here. It waits until the node is up.
  if (node.starting !== undefined) await node.starting;
  if (!run.isAlive(node.id)) return undefined;
  if (typeof key !== 'string') return { error: 'a key must be a string' };
  try {
    const cluster = await run.open();
    const options = { node: node.id };
    if (kind === 'set') {
      await cluster.set(key, value, options);
      return { key, value };
    }
    const found = await cluster.get(key, options);
    return found === undefined
      ? { error: `No such key: ${key}` }
      : { key, value: found as JsonValue };
  } catch (error) {
    const code = isRaftError(error) ? error.code : undefined;
    if (code === 'RAFT_NODE_DOWN' || code === 'RAFT_STOPPED') return undefined;
    if (code === 'RAFT_NO_QUORUM' || code === 'RAFT_NO_LEADER' || code === 'RAFT_TIMEOUT') {
      return { error: noQuorumText };
    }
    return { error: error instanceof Error ? error.message : String(error) };
  }
}

function nameOf(kind: ScriptRequest['kind'], id: number): string {
  return `${kind.toUpperCase()} id=${id}`;
}
