/**
 * Executes one line of a `.chi` script: looks up the command, parses its options, runs it, and
 * prints any error. As in the original chistributed simulator, whose scripts and output balsa
 * reproduces, a failed line does not stop the run.
 */
import { isRaftError } from '../../base/errors.ts';
import { lookalikeIn } from '../text/typography.ts';
import { type Command, commands, rejectedCommands } from './commands/commands.ts';
import { parseOptions, usageLines } from './commands/options.ts';
import { readLine, splitWords, withoutQuotes } from './line.ts';
import { PythonError } from './python.ts';
import type { Run } from './run.ts';
import type { ScriptLine } from './script.ts';

/** Executes one line. Errors caused by the line are printed, and do not reject the promise. */
export async function execute(run: Run, { text: raw, where }: ScriptLine): Promise<void> {
  const { printer, options } = run;
  printer.where = where;
  try {
    const line = readLine(raw);
    if (line === undefined) return;
    if (line.kind === 'refused') {
      printer.error(`The line was skipped, because balsa does not support ${line.reason}.`);
      return;
    }
    const { name, argumentText } = line;
    run.commandCount += name === 'quit' ? 0 : 1;
    const command = commands.get(name);
    if (command !== undefined && (command.isInOriginal || !options.isStrict)) {
      await act(run, name, command, argumentText);
    } else if (rejectedCommands.has(name)) {
      printer.error(`balsa does not support chistributed's ${name} command.`);
    } else printer.rejection(`*** Unknown syntax: ${name} ${argumentText}`);
  } catch (error) {
    report(run, error);
  } finally {
    printer.where = undefined;
  }
}

async function act(run: Run, name: string, command: Command, text: string): Promise<void> {
  if (command.options === undefined) {
    await command.act(run, text);
    return;
  }
  const { printer } = run;
  const options = parseOptions(command.options, text);
  const usage = usageLines(name, command.options);
  for (let asked = 0; asked < options.helpCount; asked += 1) printer.lines(usage);
  const [stray] = options.words;
  if (options.refused !== undefined) {
    printer.rejection(options.refused);
    printer.lines(usage);
  } else if (stray !== undefined && !command.isInOriginal) {
    // balsa's own commands reject stray words, so that `drop a` does not drop the messages of all
    // nodes.
    printer.error(
      `The ${name} command was skipped, because its argument ${stray} does not belong to an ` +
        `option. Run "${name} --help" to list the options.`,
    );
  } else if (options.helpCount === 0) {
    reportLookalikes(run, text, stray);
    if (faultCommands.includes(name)) recordStrayNode(run, options.words);
    await command.act(run, options);
  }
}

/**
 * The commands that are checked for stray node names. In other commands, such a word may be part of
 * a value or an argument for a node.
 */
const faultCommands: readonly string[] = ['fail_node', 'recover_node', 'create_partition'];

/**
 * Records a mistake if a node name belongs to no option. For example, `fail_node -n a b` does not
 * affect b.
 */
function recordStrayNode({ nodes, printer }: Run, words: readonly string[]): void {
  const id = words.find((word) => nodes.has(word));
  if (id !== undefined)
    printer.recordSilentMistake(
      `Node ${id} was ignored, because it is not the value of an option.`,
    );
}

/**
 * Reports curly quotes and similar lookalike characters. The original recognizes only straight
 * quotes, so `-v “two words”` stores `“two`.
 */
function reportLookalikes({ printer }: Run, text: string, stray: string | undefined): void {
  const unquoted = splitWords(text).filter((word) => withoutQuotes(word) === word);
  const lookalike = lookalikeIn(unquoted.join(' '));
  if (lookalike === undefined) return;
  if (stray === undefined) printer.warning(`${printer.where}: The line has ${lookalike}.`);
  else printer.warnOfMistake(`The word ${stray} was ignored, because the line has ${lookalike}.`);
}

function report({ options, printer }: Run, error: unknown): void {
  if (!(error instanceof Error)) throw error;
  if (options.debug && error.stack !== undefined) printer.trace(error.stack);
  const type = error instanceof PythonError ? error.type : error.name;
  if (type === 'ValueError') printer.error(`Invalid syntax: ${error.message}`);
  else if (isRaftError(error, 'RAFT_INVALID_SCRIPT')) printer.error(error.message);
  else printer.exception(type, error.message);
}
