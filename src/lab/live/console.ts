/**
 * The dashboard's text console. It parses a line such as `set x 1`, `get x` or `watch x`, runs it
 * against the store, and returns the result as text. A command goes to any node, or to the one that
 * the user selected.
 *
 * A value is parsed as JSON, or else taken as a plain string. A key that contains spaces must be in
 * double quotes. A trailing star denotes a prefix: `keys user/*`.
 */

import { RaftError, tryOrUndefined } from '../../base/errors.js';
import { describe } from '../../base/options/options.js';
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
      .filter((line) => !(this.#isReadOnly() && isWrite(line)))
      .join('\n');
  }

  /**
   * Runs one line and resolves to its output. Rejects with `RAFT_INVALID_OPTION` if the line is
   * invalid, or with the error of the store call.
   */
  async run(node: string | undefined, line: string): Promise<string> {
    const { name, argumentText } = splitCommand(line);
    const command = Object.hasOwn(this.#commands, name) ? this.#commands[name] : undefined;
    if (command === undefined)
      throw invalidInput(`there is no '${name}'; the commands are\n${this.#help}`);
    const [word = ''] = /^(?:"(?:[^"\\]|\\.)*"|\S+)/.exec(argumentText) ?? [];
    const rest = argumentText.slice(word.length).trim();
    if (rest !== '' && ['get', 'delete', 'keys', 'watch'].includes(name)) {
      throw invalidInput(`${name} takes one key; put one with spaces in double quotes`);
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
      return value === undefined ? `${key} is not there` : valueText(value);
    },
    set: async ({ at, key, rest }) => {
      if (rest === '') throw invalidInput(`set ${key} needs a value`);
      const { revision } = await this.#cluster.set(requireKey(key), parse(rest), {
        ...at,
        timeoutMs,
      });
      return `done, revision ${revision}`;
    },
    delete: async ({ at, key }) => {
      const { existed } = await this.#cluster.delete(requireKey(key), { ...at, timeoutMs });
      return existed ? 'done' : `${key} was not there`;
    },
    increment: async ({ at, key, rest }) => {
      const by = rest === '' ? 1 : Number(rest);
      return String(await this.#cluster.increment(requireKey(key), by, { ...at, timeoutMs }));
    },
    keys: ({ at, key }) => this.#list(at, key),
    watch: ({ at, key }) => this.#watch(at, requireKey(key)),
    unwatch: () => {
      this[Symbol.dispose]();
      return 'done';
    },
  };

  async #list(at: Call['at'], key: string): Promise<string> {
    const options = { ...at, timeoutMs, limit: keysMax };
    const lines: string[] = [];
    for await (const entry of this.#cluster.entries({ prefix: withoutStar(key) }, options)) {
      lines.push(`${entry.key} = ${valueText(entry.value)}`);
    }
    if (lines.length === keysMax) lines.push(`These are the first ${keysMax}.`);
    return lines.join('\n') || 'there are none';
  }

  #watch(at: Call['at'], key: string): string {
    const name = at.node === undefined ? key : `${key} at ${at.node}`;
    if (this.#watched.has(name)) return `${name} is watched already`;
    if (this.#watched.size >= watchesMax)
      throw invalidInput(`${watchesMax} watches are open already`);
    this.#watched.add(name);
    void this.#follow(name, { at, key });
    return 'changes appear under "What happened"';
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
      this.#onChange(`watch ${name}`, `ended: ${(error as Error).message}`);
    }
  }
}

function requireKey(key: string): string {
  if (key === '') throw invalidInput('the key is missing');
  return key;
}

function withoutStar(key: string): string {
  return key.replace(/\*$/, '');
}

function parseKey(word: string): string {
  const key = parse(word);
  if (typeof key === 'string') return key;
  throw invalidInput(`${word} is no key`);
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
