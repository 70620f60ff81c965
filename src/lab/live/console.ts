/**
 * The dashboard's text console. It parses a line such as `set x 1`, `get x` or `watch x`, runs it
 * against the store, and returns the result as text. A command goes to any node, or to the one that
 * the user selected.
 *
 * `console-line.ts` defines the syntax. For `keys` and `watch`, a trailing star denotes a prefix.
 */

import { describe, nameAdvice } from '../../base/options/options.ts';
import { printable } from '../../base/runtime/printable.ts';
import {
  type Arguments,
  amountIn,
  invalidInput,
  quotingAdvice,
  requireKey,
  singleKey,
  splitArguments,
  splitCommand,
  valueIn,
} from './console-line.ts';
import type { LiveCluster, LiveStore } from './live-cluster.ts';
import { changeableKey, codecOf } from './store/key-changes.ts';
import { overwrite } from './store/overwrite.ts';
import { previewOf, textOf } from './store/value-text.ts';

type ConsoleStore = LiveStore & Pick<LiveCluster, 'client'>;

/** Receives a change that a watch observed. `change` is text such as `x = 1` or `x was deleted`. */
export type OnChange = (watched: string, change: string) => void;

/** A read that needs no majority, and does not delay the command for long. */
const glance = { consistency: 'stale', timeoutMs: 250 } as const;

/** The timeout for console calls, long enough to outlast an election. */
const timeoutMs = 15_000;
const keysMax = 100;
const watchesMax = 20;
/** The maximum number of characters shown for a value. */
const textLengthMax = 2_000;

const help = `get KEY
set KEY VALUE (the key keeps its TTL or lease)
delete KEY
increment KEY [NUMBER]
keys [PREFIX*]
watch KEY, watch PREFIX*
unwatch
If a key or text contains spaces, put it in double quotes.`;

interface Call extends Arguments {
  /** The node to send the call to. If `node` is absent, any node that can respond. */
  readonly at: { readonly node?: string };
}

type Command = (call: Call) => Promise<string> | string;

/** Whether a console line would modify the store. */
export function isWrite(line: string): boolean {
  return ['set', 'delete', 'increment'].includes(splitCommand(line).name);
}

export class Console implements Disposable {
  readonly #cluster: ConsoleStore;
  readonly #onChange: OnChange;
  #ending = new AbortController();
  readonly #watched = new Set<string>();
  readonly #isReadOnly: () => boolean;

  /** While `isReadOnly` returns true, the help text omits the write commands. */
  constructor(
    cluster: ConsoleStore,
    onChange: OnChange,
    { isReadOnly = () => false }: { isReadOnly?: () => boolean } = {},
  ) {
    this.#isReadOnly = isReadOnly;
    this.#cluster = cluster;
    this.#onChange = onChange;
  }

  get #help(): string {
    return help
      .split('\n')
      .filter((line) => this.#isOffered(line))
      .join('\n');
  }

  #isOffered(line: string): boolean {
    return !(this.#isReadOnly() && isWrite(line));
  }

  /**
   * Runs one line and resolves to its output. Rejects with `RAFT_INVALID_OPTION` if the line is
   * invalid, or with the error of the store call.
   */
  async run(node: string | undefined, line: string): Promise<string> {
    const { name, argumentText } = splitCommand(line);
    const command = Object.hasOwn(this.#commands, name) ? this.#commands[name] : undefined;
    if (command === undefined) {
      const names = Object.keys(this.#commands).filter((one) => this.#isOffered(one));
      throw invalidInput(`Unknown command ${describe(name)}. ${nameAdvice(name, names)}`);
    }
    const given = splitArguments(argumentText);
    if (given.rest !== '' && ['get', 'delete', 'keys', 'watch'].includes(name))
      throw invalidInput(`The ${name} command takes one key. ${quotingAdvice}`);
    if (argumentText !== '' && name === 'unwatch')
      throw invalidInput('The unwatch command takes no key, because it stops all watches.');
    return await command({ at: node === undefined ? {} : { node }, ...given });
  }

  /** Cancels all watches. The console remains usable. */
  [Symbol.dispose](): void {
    this.#ending.abort();
    this.#ending = new AbortController();
    this.#watched.clear();
  }

  readonly #commands: Readonly<Record<string, Command>> = {
    help: () => this.#help,
    get: async (call) => {
      const value = await this.#cluster.get(singleKey(call), { ...call.at, timeoutMs });
      return value === undefined ? missingText(call) : textOf(value, textLengthMax);
    },
    set: async (call) => {
      const key = changeableKey('set', singleKey(call));
      const value = valueIn(call, codecOf(this.#cluster.client));
      const options = { ...call.at, timeoutMs };
      // The page follows the write through the log, so the first attempt should be the only one.
      const isProbablyNew = await this.#cluster.get(key, glance).then(
        (old) => old === undefined,
        () => false,
      );
      const { revision } = await overwrite(this.#cluster, [key, value], {
        ...options,
        isProbablyNew,
      });
      return `OK (revision ${revision})`;
    },
    delete: async (call) => {
      const key = changeableKey('delete', singleKey(call));
      const { existed } = await this.#cluster.delete(key, { ...call.at, timeoutMs });
      return existed ? 'OK' : missingText(call);
    },
    increment: async (call) => {
      const key = changeableKey('increment', singleKey(call));
      return String(await this.#cluster.increment(key, amountIn(call), { ...call.at, timeoutMs }));
    },
    keys: ({ at, key }) => this.#list(at, key),
    watch: (call) => this.#watch(call.at, requireKey(call)),
    unwatch: () => {
      this[Symbol.dispose]();
      return 'Stopped all watches.';
    },
  };

  async #list(at: Call['at'], key: string): Promise<string> {
    const options = { ...at, timeoutMs, limit: keysMax };
    const lines: string[] = [];
    for await (const entry of this.#cluster.entries({ prefix: withoutStar(key) }, options)) {
      lines.push(`${keyText(entry.key)} = ${previewOf(entry.value)}`);
    }
    if (lines.length === keysMax) lines.push(`Showing the first ${keysMax} keys.`);
    return lines.join('\n') || 'No keys found.';
  }

  #watch(at: Call['at'], key: string): string {
    const name = at.node === undefined ? key : `${key} at ${at.node}`;
    if (this.#watched.has(name)) return `Already watching ${name}.`;
    if (this.#watched.size >= watchesMax)
      throw invalidInput(
        `The console is limited to ${watchesMax} watches. Run "unwatch" to stop them.`,
      );
    this.#watched.add(name);
    void this.#follow(name, { at, key });
    return `Watching ${name}. Changes appear in the event log.`;
  }

  async #follow(name: string, { at, key }: Pick<Call, 'at' | 'key'>): Promise<void> {
    const { signal } = this.#ending;
    const target = key.endsWith('*') ? { prefix: withoutStar(key) } : key;
    try {
      for await (const { changes } of this.#cluster.watch(target, { ...at, signal })) {
        for (const change of changes) {
          const isSet = change.type === 'set';
          const what = isSet ? `= ${previewOf(change.value)}` : 'was deleted';
          this.#onChange(`watch ${name}`, `${keyText(change.key)} ${what}`);
        }
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#watched.delete(name);
      this.#onChange(`watch ${name}`, `The watch stopped: ${(error as Error).message}`);
    }
  }
}

/** Formats a key as the user would have to type it. */
function keyText(key: string): string {
  const isPlain = /^[^\s"'“”„«‘’‚]\S*$/.test(key) && !key.endsWith('*') && printable(key) === key;
  return isPlain ? key : printable(JSON.stringify(key));
}

function missingText({ key }: Call): string {
  return `Key ${keyText(key)} does not exist.`;
}

function withoutStar(key: string): string {
  return key.replace(/\*$/, '');
}
