/**
 * The arguments that the broker of chistributed starts a node with. Unlike `balsa`, this program
 * ignores unknown arguments: they belong to the script.
 */
import { parseArgs } from 'node:util';
import { RaftError } from '../../base/errors.js';

export interface NodeArguments {
  readonly name: string;
  readonly pubEndpoint: string;
  readonly routerEndpoint: string;
  readonly peers: readonly string[];
  readonly debug: boolean;
}

export const nodeHelp = `Usage: balsa-node [options]

Runs one Raft node as a process of its own. The broker of chistributed starts it with these
options. It ignores all other arguments. See docs/chistributed/balsa-node.md.

Options:
  --node-name NAME       name of this node
  --pub-endpoint EP      PUB socket of the broker, such as tcp://127.0.0.1:23310
  --router-endpoint EP   ROUTER socket of the broker, such as tcp://127.0.0.1:23311
  --peer NAME            another node of the cluster; repeatable
  --debug                report on standard error what the node does
`;

const options = {
  'node-name': { type: 'string' },
  'pub-endpoint': { type: 'string' },
  'router-endpoint': { type: 'string' },
  peer: { type: 'string', multiple: true },
  debug: { type: 'boolean' },
} as const;

/** Node names are kept in the storage, in a field of this many UTF-16 code units. */
const nameLengthMax = 64;

/** Throws `RAFT_INVALID_OPTION` for an option that is missing, empty, or has no value. */
export function parseNodeArguments(words: readonly string[]): NodeArguments {
  // Unknown words may stand anywhere, so `--` ends nothing.
  const args = words.filter((word) => word !== '--');
  const { values } = parseArgs({ args, options, strict: false });
  const name = textOf('--node-name', values['node-name']);
  const peers = (values.peer ?? []).map((peer) => textOf('--peer', peer));
  const long = [name, ...peers].find(({ length }) => length > nameLengthMax);
  if (long !== undefined) throw invalid('--node-name', `is longer than ${nameLengthMax}: ${long}`);
  return {
    name,
    pubEndpoint: textOf('--pub-endpoint', values['pub-endpoint']),
    routerEndpoint: textOf('--router-endpoint', values['router-endpoint']),
    peers: [...new Set(peers)].filter((peer) => peer !== name),
    debug: values.debug !== undefined,
  };
}

function textOf(option: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw invalid(option, value === undefined ? 'is missing' : 'has no value');
}

function invalid(option: string, found: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', `${option} ${found}; see balsa-node --help`, {
    details: { option },
  });
}
