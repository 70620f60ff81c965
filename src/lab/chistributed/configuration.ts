/**
 * Reads the list of nodes for a `.chi` script from a YAML configuration file and from `NAME=VALUE`
 * overrides. The format and the error messages follow chistributed, the Python simulator whose
 * scripts balsa runs.
 */
import { readFile, stat } from 'node:fs/promises';
import { parse, YAMLParseError } from 'yaml';
import { RaftError } from '../../base/errors.ts';
import { decodeText, TextError } from '../text/line-reader.ts';
import { lookalikeIn } from '../text/typography.ts';

/** Where a configuration comes from. */
export interface ConfigurationSource {
  /**
   * The path of a YAML mapping with a `nodes` entry. Default: none, in which case `overrides` must
   * supply `nodes`.
   */
  readonly file?: string | undefined;
  /**
   * Settings of the form `NAME=VALUE`, with exactly one `=` and neither side empty. Later ones take
   * precedence. Default: none.
   */
  readonly overrides?: readonly string[] | undefined;
}

/**
 * Returns the distinct node names, in order.
 *
 * With `isStrict`, `nodes` must be a single string, as in the original chistributed. Otherwise it
 * may also be a list. `node-executable` is accepted but ignored, because balsa runs the nodes
 * itself.
 *
 * Rejects with `RAFT_INVALID_OPTION`. With `isStrict`, the message is the text that the original
 * prints after `ERROR: `.
 */
export async function readNodes(
  source: ConfigurationSource,
  { isStrict = false }: { readonly isStrict?: boolean } = {},
): Promise<string[]> {
  const overrides = (source.overrides ?? []).map(readOverride);
  const fromFile = source.file === undefined ? [] : await readEntries(source.file, { isStrict });
  const entries = new Map<string, unknown>([...fromFile, ...overrides]);
  // Strict mode prints the original's messages exactly.
  const option = isStrict ? 'nodes' : "'nodes'";
  const hint = isStrict ? '' : '. List the nodes as "nodes: a b c", or pass -c nodes="a b c".';
  const noValue = `Option ${option} must have a value${hint}`;
  if (!entries.has('nodes')) {
    const where = source.file ?? '(none given)';
    throw invalid(`Configuration file ${where} does not include required option ${option}${hint}`);
  }
  const nodes = entries.get('nodes');
  if (nodes === null || nodes === undefined) throw invalid(noValue);
  const isList = !isStrict && Array.isArray(nodes) && nodes.every((id) => typeof id === 'string');
  if (typeof nodes !== 'string' && !isList) {
    throw invalid(
      `Option ${option} must be a single string of node names separated by spaces${hint}`,
    );
  }
  const names = new Set(namesIn([nodes].flat().join(' ')));
  if (names.size === 0) throw invalid(noValue);
  return [...names];
}

/**
 * Splits a list of node names. `a b c`, `a, b, c` and `a,b,c` each give three names. Any other
 * comma is part of a name, because some projects use node names such as `100:R1,R2`.
 */
function namesIn(text: string): string[] {
  const words = text
    .split(/\s+/)
    .map((word) => word.replace(/^[,;“”‘’]+|(?<![,;“”‘’])[,;“”‘’]+$/g, ''));
  const names = words.filter((word) => word !== '');
  const isListed = names.length === 1 || /,\s|\s,/.test(text);
  return names.flatMap((name) => (isListed && !name.includes(':') ? name.split(/,+/) : name));
}

function readOverride(text: string): readonly [string, string] {
  const [name = '', value = '', ...more] = text.split('=');
  if (name !== '' && value !== '' && more.length === 0) return [name, value];
  throw invalid(`Unexpected exception Invalid configuration parameter: ${text}`);
}

async function readEntries(
  file: string,
  { isStrict }: { readonly isStrict: boolean },
): Promise<[string, unknown][]> {
  const text = await readText(file);
  let mapping: unknown;
  try {
    // The original chistributed reads YAML 1.1, where `yes` is a boolean.
    mapping = parse(withoutTabs(text), { version: '1.1', logLevel: 'error' });
  } catch (error) {
    throw invalid(`${file} is not valid YAML: ${describeYamlError(error, text)}`, error);
  }
  if (typeof mapping !== 'object' || mapping === null || Array.isArray(mapping)) {
    const hint = isStrict ? '' : ". Expected a mapping with a line such as 'nodes: a b c'.";
    throw invalid(`${file} is not valid YAML${hint}`);
  }
  return Object.entries(mapping);
}

/** Replaces tabs in indentation with spaces. YAML forbids such tabs, but editors insert them. */
function withoutTabs(text: string): string {
  return text.replace(/^[ \t]+/gm, (indent) => indent.replaceAll('\t', '    '));
}

function describeYamlError(error: unknown, text: string): string {
  if (!(error instanceof YAMLParseError)) return String(error);
  const line = error.linePos?.[0].line ?? 1;
  const lookalike = lookalikeIn(text.split('\n')[line - 1] ?? '');
  if (lookalike !== undefined) return `line ${line} has ${lookalike}.`;
  return `line ${line}: ${error.message.replace(/(?: at line \d+|\n).*/s, '')}`;
}

async function readText(file: string): Promise<string> {
  try {
    // Reading a FIFO that has no writer would block forever.
    if (!(await stat(file)).isFile()) throw new Error(`${file} is not a file`);
    return decodeText(await readFile(file));
  } catch (error) {
    if (error instanceof TextError) throw invalid(`Cannot read ${file}: ${error.message}`, error);
    const isMissing = error instanceof Error && 'code' in error && error.code === 'ENOENT';
    const why = isMissing ? 'does not exist.' : 'cannot be read.';
    throw invalid(`Unexpected exception Configuration file (${file}) ${why}`, error);
  }
}

function invalid(message: string, cause?: unknown): RaftError {
  const options = cause === undefined ? {} : { cause };
  return new RaftError('RAFT_INVALID_OPTION', message, options);
}
