/**
 * The client behind the `get` and `set` commands of `.chi` scripts. It sends each request to the
 * node that the script names, unaffected by partitions.
 *
 * As in the original chistributed simulator, both kinds of request are numbered from one counter,
 * and responses are matched by number alone and printed as soon as they arrive.
 */
import { isDeepStrictEqual } from 'node:util';
import { isRaftError } from '../../../base/errors.ts';
import type { Printer } from '../printer.ts';
import { type JsonValue, pythonText } from '../python.ts';
import type { ScriptCluster } from '../runtime.ts';

/** The part of a script's `Run` that requests need. */
interface RequestHost {
  readonly options: { readonly waitLimitMs: number; readonly signal: AbortSignal };
  readonly printer: Printer;
  open(): Promise<ScriptCluster>;
  isAlive(nodeId: string): boolean;
  pause(limitMs: number, until?: Promise<unknown>): Promise<boolean>;
}

/** The node that a request goes to. */
interface TargetNode {
  readonly id: string;
  readonly starting?: Promise<void> | undefined;
}

interface ScriptRequest {
  readonly kind: 'get' | 'set';
  readonly key: JsonValue;
  /** Null for a get. */
  readonly value: JsonValue;
}

/** A node's response: an error, or the key and value that it read or wrote. */
type NodeResponse =
  { readonly error: string } | { readonly key: JsonValue; readonly value: JsonValue };

/** The error when there is no majority, worded as in chistributed's course project. */
const noQuorumText = 'request timed out: no quorum or no leader';

/**
 * The most requests that may be outstanding before the script has to wait for a response. Without a
 * limit, a script of 100,000 lines without `--wait` would submit them all to the cluster at the
 * same time.
 */
export const outstandingMax = 4_096;

export class ScriptRequests {
  readonly #run: RequestHost;
  /**
   * The requests that have no response yet, by id. `done` wakes a command that is waiting for one.
   */
  readonly #pending: Map<number, { readonly request: ScriptRequest; readonly done: () => void }> =
    new Map();
  /**
   * The ids that may still get a response. Requests that never will remain in `#pending` forever,
   * as in the original.
   */
  readonly #outstanding: Set<number> = new Set();
  #nextId = 1;
  /**
   * Called when a request settles, to wake a waiting line. Lines run one at a time, so at most one
   * is waiting.
   */
  #onSettled: () => void = () => {};
  #isClosed = false;

  constructor(run: RequestHost) {
    this.#run = run;
  }

  /** Sends a request with the next id. Its response is printed when it arrives. */
  async send(
    node: TargetNode,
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
    const responded = new Promise<void>((done) => {
      this.#pending.set(id, { request, done });
    });
    void executeRequest(run, node, request).then((response) => {
      if (response === undefined) this.#settle(id);
      else this.respond(id, request.kind, response);
    });
    if (!options.wait || (await run.pause(waitLimitMs, responded))) return;
    this.#warnOfLimit(nameOf(request.kind, id));
  }

  /**
   * Prints a response, and completes the pending request with that id. Prints a warning instead if
   * there is no such request of that kind.
   */
  respond(id: number, kind: ScriptRequest['kind'], response: NodeResponse): void {
    if (this.#isClosed) return;
    const pending = this.#pending.get(id);
    if (pending?.request.kind !== kind) {
      const name = `${kind.toUpperCase()} response id=${id}`;
      this.#run.printer.response('yellow', `WARNING: Received unexpected ${name}`);
      return;
    }
    this.#pending.delete(id);
    this.#print(id, pending.request, response);
    this.#settle(id);
    pending.done();
  }

  /** Waits, for up to `waitLimitMs`, until no request can still get a response. */
  async drain(): Promise<void> {
    if (await this.#run.pause(this.#run.options.waitLimitMs, this.#drainedTo(0))) return;
    const count = this.#outstanding.size;
    this.#warnOfLimit(`${count} request${count === 1 ? '' : 's'}`);
  }

  /** Stops printing responses. */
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
    const problem = `${what} got no response within ${waitLimitMs / 1_000} s.`;
    this.#run.printer.warning(`${problem} Continuing without waiting any longer.`);
  }

  #print(id: number, request: ScriptRequest, response: NodeResponse): void {
    const { printer } = this.#run;
    const name = nameOf(request.kind, id);
    const isGet = request.kind === 'get';
    const pair = (one: JsonValue, other: JsonValue): string =>
      `${pythonText(one)}=${pythonText(other)}`;
    if ('error' in response) {
      const asked = isGet ? `k=${pythonText(request.key)}` : pair(request.key, request.value);
      printer.response('red', `ERROR: ${name} failed (${asked}): ${response.error}`);
      return;
    }
    const { key, value } = response;
    // A get has no expected value, so the original uses the received one on both sides.
    const expected = isGet ? value : request.value;
    if (isDeepStrictEqual([key, value], [request.key, expected])) {
      printer.response('green', `${name} OK: ${pythonText(key)} = ${pythonText(value)}`);
      return;
    }
    const what = `response has unexpected ${isGet ? 'key' : 'values'}`;
    // The missing closing parenthesis reproduces the original's output.
    const difference = `(got ${pair(key, value)}, expected ${pair(request.key, expected)}`;
    printer.response('yellow', `WARNING: ${name} ${what} ${difference}`);
  }
}

/**
 * Executes a request at a node. Resolves to its response, or to `undefined` if the node is down and
 * gives none. Never rejects.
 */
export async function executeRequest(
  run: RequestHost,
  node: TargetNode,
  { kind, key, value }: ScriptRequest,
): Promise<NodeResponse | undefined> {
  // A request to a node that is still starting waits until the node is up, instead of being lost.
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
