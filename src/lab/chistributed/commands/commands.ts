/**
 * The table of commands in `.chi` scripts, with each command's options and handler.
 *
 * chistributed is a Python simulator from a distributed systems course at the University of
 * Chicago. Its scripts start nodes, send them requests and inject faults. balsa runs the same
 * scripts and prints the same text, including Python's error messages (`PythonError`).
 *
 * Some commands come from the original (`originalCommand`, `rawTextCommand`), and the others are
 * balsa's extensions (`extensionCommand`). The handlers for `get`, `set`, `wait`, `seed` and `quit`
 * are also here.
 */

import { PythonError } from '../python.ts';
import type { Run } from '../run.ts';
import { showLogs } from './logs.ts';
import { sendMessage } from './message.ts';
import {
  createPartition,
  delay,
  drop,
  failNode,
  recoverNode,
  removePartition,
  showPartitions,
  showQueue,
} from './network-commands.ts';
import { crash, pause, restart, resume, showLeader, showStatus, start } from './node-commands.ts';
import type { OptionSpec, ParsedOptions } from './options.ts';

type Act = (run: Run, options: ParsedOptions) => unknown;
type ActOnText = (run: Run, text: string) => unknown;

export type Command = {
  /**
   * Whether the original chistributed has this command. Scripts meant for both tools must avoid the
   * others.
   */
  readonly isInOriginal: boolean;
} & (
  | { readonly options: readonly OptionSpec[]; readonly act: Act }
  /**
   * If `options` is absent, the handler receives the rest of the line unparsed. With a list of
   * options, even an empty one, the line is parsed.
   */
  | { readonly options?: undefined; readonly act: ActOnText }
);

const nodeId: OptionSpec = { short: '-n', long: '--node_id', takes: 'text' };
const key: OptionSpec = { short: '-k', long: '--key', takes: 'text' };
const value: OptionSpec = { short: '-v', long: '--value', takes: 'text' };
const time: OptionSpec = { short: '-t', long: '--time', takes: 'number' };
const rate: OptionSpec = { short: '-r', long: '--rate', takes: 'number' };
const seed: OptionSpec = { short: '-s', long: '--seed', takes: 'number' };
const wait: OptionSpec = { long: '--wait', takes: 'nothing' };
const noWait: OptionSpec = { long: '--no-wait', takes: 'nothing' };
const deliver: OptionSpec = { short: '-d', long: '--deliver', takes: 'nothing' };
const name: OptionSpec = { short: '-n', long: '--name', takes: 'text' };
const side1: OptionSpec = { short: '-p', long: '--partition', takes: 'text' };
const side2: OptionSpec = { short: '-2', long: '--partition2', takes: 'text' };
const verbose: OptionSpec = { short: '-v', long: '--verbose', takes: 'nothing' };
const failedToo: OptionSpec = { short: '-f', long: '--include-failed-nodes', takes: 'nothing' };

export const commands: ReadonlyMap<string, Command> = new Map([
  ['start', originalCommand([nodeId, noWait], start)],
  ['get', originalCommand([nodeId, key, wait], (run, options) => request(run, 'get', options))],
  [
    'set',
    originalCommand([nodeId, key, value, wait], (run, options) => request(run, 'set', options)),
  ],
  ['wait', originalCommand([time], sleep)],
  ['fail_node', originalCommand([nodeId], failNode)],
  ['recover_node', originalCommand([nodeId, deliver], recoverNode)],
  ['create_partition', originalCommand([name, side1, side2], createPartition)],
  ['remove_partition', originalCommand([name, deliver], removePartition)],
  ['show_queue', originalCommand([verbose], showQueue)],
  ['show_partitions', originalCommand([failedToo], showPartitions)],
  ['crash', extensionCommand([nodeId], crash)],
  ['restart', extensionCommand([nodeId], restart)],
  ['pause', extensionCommand([nodeId], pause)],
  ['resume', extensionCommand([nodeId], resume)],
  ['delay', extensionCommand([nodeId, time], delay)],
  ['drop', extensionCommand([nodeId, rate], drop)],
  ['leader', extensionCommand([wait], showLeader)],
  ['status', extensionCommand([], showStatus)],
  ['logs', extensionCommand([nodeId], showLogs)],
  ['seed', extensionCommand([seed], showSeed)],
  ['send_msg', rawTextCommand(sendMessage)],
  ['load', rawTextCommand((run, file) => run.script.load(file, { isRelative: false }))],
  ['_relative_load', rawTextCommand((run, file) => run.script.load(file, { isRelative: true }))],
  ['quit', rawTextCommand(quit)],
]);

/** Commands of the original that would run external programs. balsa recognizes and rejects them. */
export const rejectedCommands: ReadonlySet<string> = new Set(['shell', 'edit', 'py', 'pyscript']);

function originalCommand(options: readonly OptionSpec[], act: Act): Command {
  return { isInOriginal: true, options, act };
}

function extensionCommand(options: readonly OptionSpec[], act: Act): Command {
  return { isInOriginal: false, options, act };
}

function rawTextCommand(act: ActOnText): Command {
  return { isInOriginal: true, act };
}

function quit(run: Run): void {
  run.ended = 'quit';
}

async function request(run: Run, kind: 'get' | 'set', options: ParsedOptions): Promise<void> {
  const node = run.nodeOf(options);
  if (node === undefined) return;
  const [key, value] = [options.texts.get('key') ?? null, options.texts.get('value') ?? null];
  await run.requests.send(node, { kind, key, value }, { wait: options.flags.has('wait') });
}

/** The longest sleep that Python accepts, in seconds. A longer one raises an `OverflowError`. */
const sleepSecondsMax = 2 ** 63 / 1e9;

async function sleep(run: Run, { numbers }: ParsedOptions): Promise<void> {
  const seconds = numbers.get('time');
  if (seconds === undefined) {
    const text = "'NoneType' object cannot be interpreted as an integer";
    throw new PythonError('TypeError', text);
  }
  if (Number.isNaN(seconds)) {
    throw new PythonError('ValueError', 'Invalid value NaN (not a number)');
  }
  if (Math.abs(seconds) > sleepSecondsMax) {
    throw new PythonError('OverflowError', 'timestamp out of range for platform time_t');
  }
  if (seconds < 0) throw new PythonError('ValueError', 'sleep length must be non-negative');
  await run.pause(seconds * 1_000);
}

const seedMax = 2 ** 32 - 1;

/** Handles `seed`: prints the cluster's seed, or sets it if `-s` is given. */
async function showSeed(run: Run, { numbers }: ParsedOptions): Promise<void> {
  const wanted = numbers.get('seed');
  if (wanted === undefined) {
    const cluster = await run.open();
    run.printer.line(`Seed: ${cluster.options.seed}`);
  } else if (!(Number.isInteger(wanted) && wanted >= 0 && wanted <= seedMax)) {
    run.printer.error(`The seed command needs -s N, where N is an integer from 0 to ${seedMax}.`);
  } else if (!run.reseed(wanted)) {
    run.printer.error(
      'The seed cannot be changed once the cluster exists. Make "seed -s" the first command.',
    );
  }
}
