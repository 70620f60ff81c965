/**
 * Parses the arguments of `balsa-node`, the executable that runs one Raft node under the broker of
 * the course simulator chistributed. The broker passes the node's name, its peers and two ZeroMQ
 * endpoints. Unlike `balsa`, this parser ignores unknown arguments, because a test script may add
 * its own.
 */
import { parseArgs } from 'node:util';
import { RaftError } from '../../base/errors.ts';

export interface NodeArguments {
  readonly name: string;
  readonly pubEndpoint: string;
  readonly routerEndpoint: string;
  readonly peers: readonly string[];
  readonly debug: boolean;
}

export const nodeHelp = `Usage: balsa-node [options]

Runs one Raft node as a separate process under the chistributed simulator, whose broker starts
it with the options below. Other arguments are ignored. See docs/chistributed.md.

Options:
  --node-name NAME       the name of this node
  --pub-endpoint EP      the broker's PUB socket, such as tcp://127.0.0.1:23310
  --router-endpoint EP   the broker's ROUTER socket, such as tcp://127.0.0.1:23311
  --peer NAME            the name of another node in the cluster; repeatable
  --debug                log the node's activity to standard error

Example:
  balsa-node --node-name a --peer b --peer c \\
    --pub-endpoint tcp://127.0.0.1:23310 --router-endpoint tcp://127.0.0.1:23311
`;

const options = {
  'node-name': { type: 'string' },
  'pub-endpoint': { type: 'string' },
  'router-endpoint': { type: 'string' },
  peer: { type: 'string', multiple: true },
  debug: { type: 'boolean' },
} as const;

/** Node names are persisted in a storage field that holds this many UTF-16 code units. */
const nameLengthMax = 64;

/**
 * Parses the arguments. Throws `RAFT_INVALID_OPTION` if a required option is missing, an option has
 * no value or an empty one, or a node name is too long.
 */
export function parseNodeArguments(words: readonly string[]): NodeArguments {
  // Unknown arguments may appear anywhere, so `--` must not end option parsing.
  const args = words.filter((word) => word !== '--');
  const { values } = parseArgs({ args, options, strict: false });
  const name = textOf('--node-name', values['node-name']);
  const peers = (values.peer ?? []).map((peer) => textOf('--peer', peer));
  const long = [name, ...peers].find(({ length }) => length > nameLengthMax);
  if (long !== undefined) {
    const problem = `The node name ${long} exceeds the limit of ${nameLengthMax} characters.`;
    throw invalid('--node-name', problem);
  }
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
  throw invalid(option, `${option} ${value === undefined ? 'is required' : 'needs a value'}.`);
}

function invalid(option: string, problem: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', `${problem} See "balsa-node --help".`, {
    details: { option },
  });
}
