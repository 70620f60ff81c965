/** The configuration of chistributed: which nodes there are. */
import { readFile, stat } from 'node:fs/promises';
import { parse, YAMLParseError } from 'yaml';
import { RaftError } from '../../base/errors.js';
import { decodeText, TextError } from '../text/line-reader.js';
import { lookalikeIn } from '../text/typography.js';

/** Where a configuration comes from. */
export interface ConfigurationSource {
  /** A YAML mapping with an entry `nodes`. Default: none, so `overrides` must have it. */
  readonly file?: string | undefined;
  /** `NAME=VALUE`, exactly one `=`, neither side empty; a later one wins. Default: none. */
  readonly overrides?: readonly string[] | undefined;
}

/**
 * The names of the nodes, in order, each once.
 *
 * With `isStrict` they must be one string, as in the tool. Otherwise they may be a list, too.
 * `node-executable` is accepted and ignored: nodes are hosted here. Rejects with
 * `RAFT_INVALID_OPTION` and a message that is the tool's text after `ERROR: `.
 */
export async function readNodes(
  source: ConfigurationSource,
  { isStrict = false }: { readonly isStrict?: boolean } = {},
): Promise<string[]> {
  const overrides = (source.overrides ?? []).map(readOverride);
  const fromFile = source.file === undefined ? [] : await readEntries(source.file, { isStrict });
  const entries = new Map<string, unknown>([...fromFile, ...overrides]);
  if (!entries.has('nodes')) {
    const where = source.file ?? '(none given)';
    throw invalid(`Configuration file ${where} does not include required option nodes`);
  }
  const nodes = entries.get('nodes');
  if (nodes === null || nodes === undefined) throw invalid('Option nodes must have a value');
  const isList = !isStrict && Array.isArray(nodes) && nodes.every((id) => typeof id === 'string');
  if (typeof nodes !== 'string' && !isList) {
    throw invalid('Option nodes must be one string: names separated by white space');
  }
  const names = new Set(namesIn([nodes].flat().join(' ')));
  if (names.size === 0) throw invalid('Option nodes must have a value');
  return [...names];
}

/**
 * `a b c`, `a, b, c` and `a,b,c` are three names. Other commas belong to a name: some projects
 * call a node `100:R1,R2`.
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
    // The tool reads YAML 1.1, where `yes` is a boolean.
    mapping = parse(withoutTabs(text), { version: '1.1', logLevel: 'error' });
  } catch (error) {
    throw invalid(`${file} is not valid YAML: ${faultOf(error, text)}`, error);
  }
  if (typeof mapping !== 'object' || mapping === null || Array.isArray(mapping)) {
    const hint = isStrict ? '' : ": expected a line such as 'nodes: a b c'";
    throw invalid(`${file} is not valid YAML${hint}`);
  }
  return Object.entries(mapping);
}

/** YAML forbids tabs before a line, but editors put them there. */
function withoutTabs(text: string): string {
  return text.replace(/^[ \t]+/gm, (indent) => indent.replaceAll('\t', '    '));
}

function faultOf(error: unknown, text: string): string {
  if (!(error instanceof YAMLParseError)) return String(error);
  const line = error.linePos?.[0].line ?? 1;
  const lookalike = lookalikeIn(text.split('\n')[line - 1] ?? '');
  if (lookalike !== undefined) return `line ${line} has ${lookalike}`;
  return `line ${line}: ${error.message.replace(/(?: at line \d+|\n).*/s, '')}`;
}

async function readText(file: string): Promise<string> {
  try {
    // A FIFO that nobody writes to would hold its reader for ever.
    if (!(await stat(file)).isFile()) throw new Error(`${file} is not a file`);
    return decodeText(await readFile(file));
  } catch (error) {
    if (error instanceof TextError) throw invalid(`${file}: ${error.message}`, error);
    const isMissing = error instanceof Error && 'code' in error && error.code === 'ENOENT';
    const why = isMissing ? 'does not exist.' : 'cannot be read.';
    throw invalid(`Unexpected exception Configuration file (${file}) ${why}`, error);
  }
}

function invalid(message: string, cause?: unknown): RaftError {
  const options = cause === undefined ? {} : { cause };
  return new RaftError('RAFT_INVALID_OPTION', message, options);
}
