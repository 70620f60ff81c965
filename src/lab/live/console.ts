/**
 * The dashboard's text console. It parses a line such as `set x 1`, `get x` or `watch x`, runs it
 * against the store, and returns the result as text. A command goes to any node, or to the one that
 * the user selected.
 *
 * A value is parsed as JSON, or else taken as a plain string. A key that contains spaces must be in
 * double quotes. A trailing star denotes a prefix: `keys user/*`.
 */

import { RaftError, tryOrUndefined } from '../../base/errors.js';
import { describe, nameAdvice } from '../../base/options/options.js';
import { jsonText } from '../../base/print/json-text.js';
import type { LiveStore } from './live-cluster.js';

/** Receives a change that a watch observed. `change` is text such as `x = 1` or `x was deleted`. */
export type OnChange = (watched: string, change: string) => void;

/** The timeout for console calls, long enough to outlast an election. */
const timeoutMs = 15_000;
const keysMax = 100;
const watchesMax = 20;
/** The maximum number of characters shown for a value. */
const textLengthMax = 2_000;

const help = `get KEY
set KEY VALUE
delete KEY
increment KEY [NUMBER]
keys [PREFIX*]
watch KEY, watch PREFIX*
unwatch`;

interface Call {
  /** The node to send the call to. If `node` is absent, any node that can respond. */
  readonly at: { readonly node?: string };
  /** A key, or a prefix followed by a star. */
  readonly key: string;
  /** The rest of the line after the key. */
  readonly rest: string;
}

type Command = (call: Call) => Promise<string> | string;

/** Whether a console line would modify the store. */
export function isWrite(line: string): boolean {
  return ['set', 'delete', 'increment'].includes(splitCommand(line).name);
}

function splitCommand(line: string): { readonly name: string; readonly argumentText: string } {
  const text = line.trim();
  const [name = ''] = text.split(/\s/, 1);
  return { name, argumentText: text.slice(name.length).trimStart() };
}

export class Console implements Disposable {
  readonly #cluster: LiveStore;
  readonly #onChange: OnChange;
  #ending = new AbortController();
  readonly #watched = new Set<string>();
  readonly #isReadOnly: () => boolean;

  /** While `isReadOnly` returns true, the help text omits the write commands. */
  constructor(
    cluster: LiveStore,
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
    const [word = ''] = /^(?:"(?:[^"\\]|\\.)*"|\S+)/.exec(argumentText) ?? [];
    const rest = argumentText.slice(word.length).trim();
    if (rest !== '' && ['get', 'delete', 'keys', 'watch'].includes(name)) {
      throw invalidInput(
        `The ${name} command takes one key. If the key contains spaces, put it in double quotes.`,
      );
    }
    const at = node === undefined ? {} : { node };
    return await command({ at, key: word.startsWith('"') ? parseKey(word) : word, rest });
  }

  /** Cancels all watches. The console remains usable. */
  [Symbol.dispose](): void {
    this.#ending.abort();
    this.#ending = new AbortController();
    this.#watched.clear();
  }

  readonly #commands: Readonly<Record<string, Command>> = {
    help: () => this.#help,
    get: async ({ at, key }) => {
      const value = await this.#cluster.get(requireKey(key), { ...at, timeoutMs });
      return value === undefined ? `Key ${key} does not exist.` : valueText(value);
    },
    set: async ({ at, key, rest }) => {
      if (rest === '') throw invalidInput(`The value is missing. Use "set KEY VALUE".`);
      const { revision } = await this.#cluster.set(requireKey(key), parse(rest), {
        ...at,
        timeoutMs,
      });
      return `OK (revision ${revision})`;
    },
    delete: async ({ at, key }) => {
      const { existed } = await this.#cluster.delete(requireKey(key), { ...at, timeoutMs });
      return existed ? 'OK' : `Key ${key} does not exist.`;
    },
    increment: async ({ at, key, rest }) => {
      const by = rest === '' ? 1 : Number(rest);
      return String(await this.#cluster.increment(requireKey(key), by, { ...at, timeoutMs }));
    },
    keys: ({ at, key }) => this.#list(at, key),
    watch: ({ at, key }) => this.#watch(at, requireKey(key)),
    unwatch: () => {
      this[Symbol.dispose]();
      return 'Stopped all watches.';
    },
  };

  async #list(at: Call['at'], key: string): Promise<string> {
    const options = { ...at, timeoutMs, limit: keysMax };
    const lines: string[] = [];
    for await (const entry of this.#cluster.entries({ prefix: withoutStar(key) }, options)) {
      lines.push(`${entry.key} = ${valueText(entry.value)}`);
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

  async #follow(name: string, { at, key }: Omit<Call, 'rest'>): Promise<void> {
    const { signal } = this.#ending;
    const target = key.endsWith('*') ? { prefix: withoutStar(key) } : key;
    try {
      for await (const { changes } of this.#cluster.watch(target, { ...at, signal })) {
        for (const change of changes) {
          const isSet = change.type === 'set';
          const what = isSet ? `= ${valueText(change.value)}` : 'was deleted';
          this.#onChange(`watch ${name}`, `${change.key} ${what}`);
        }
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#watched.delete(name);
      this.#onChange(`watch ${name}`, `The watch stopped: ${(error as Error).message}`);
    }
  }
}

function requireKey(key: string): string {
  if (key === '')
    throw invalidInput('The key is missing. Run "help" to see the syntax of each command.');
  return key;
}

function withoutStar(key: string): string {
  return key.replace(/\*$/, '');
}

function parseKey(word: string): string {
  const key = parse(word);
  if (typeof key === 'string') return key;
  throw invalidInput(`${word} is not a valid key. A quoted key must be a JSON string.`);
}

/** Parses text as JSON, or returns it unchanged if it is not valid JSON. */
function parse(text: string): string | number | boolean | null | object {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function valueText(value: unknown): string {
  // Bigints and cyclic values have no JSON form.
  return tryOrUndefined(() => jsonText(value, { lengthMax: textLengthMax })) ?? describe(value);
}

function invalidInput(text: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', text);
}
