/**
 * The top level of the `balsa` command-line tool: registers all commands and runs the requested
 * one.
 *
 * A call goes from `main.ts` to `runCommandLine`, which supplies the default command,
 * and then to `runProgram` (`command.ts`), which checks the arguments, lets Commander dispatch
 * them, and maps errors to exit codes. Each command is a `CommandMaker` built with `define`
 * (`define-command.ts`), which parses and validates its flags. A command writes its output to a
 * `Terminal` and resolves to an exit code. Commands that work on a data directory open it through
 * `open-directory.ts`.
 */
import { Command } from 'commander';
import { chiCommand } from './chi/chi.ts';
import { runCommand } from './chi/run.ts';
import { type CommandContext, type CommandMaker, exitCode, runProgram } from './command.ts';
import { benchCommand } from './commands/bench/bench.ts';
import { cacheCommand } from './commands/cache/cache.ts';
import { chaosCommand } from './commands/chaos/chaos.ts';
import { checkCommand } from './commands/check.ts';
import { compileCommand } from './commands/compile.ts';
import { dashboardCommand } from './commands/dashboard.ts';
import { explainCommand } from './commands/explain.ts';
import { logCommand } from './commands/log/log.ts';
import { memberCommand } from './commands/member/member.ts';
import { migrateCommand } from './commands/migrate/migrate.ts';
import { queueCommand } from './commands/queue/queue.ts';
import { snapshotCommand } from './commands/snapshot.ts';
import { startCommand } from './commands/start/start.ts';
import { statusCommand } from './commands/status/status.ts';
import { deleteCommand } from './commands/store/delete.ts';
import { getCommand } from './commands/store/get.ts';
import { keysCommand } from './commands/store/keys.ts';
import { lockCommand } from './commands/store/lock.ts';
import { setCommand } from './commands/store/set.ts';
import { watchCommand } from './commands/store/watch.ts';
import { topCommand } from './commands/top/top.ts';
import { unlockCommand } from './commands/unlock.ts';
import { groupedCommands } from './help-layout.ts';
import { reportCommand } from './report/report.ts';
import { simCommand } from './sim/sim.ts';
import type { Terminal } from './terminal/terminal.ts';
import { reportUsageErrors } from './usage-error.ts';
import { version } from './version.ts';

/** The command that runs when the arguments name none. */
const defaultCommand = 'start';

/**
 * Commands that only display something. A closed output pipe counts as success for them, because
 * the reader got what it wanted, as in `balsa keys | head`.
 */
const displayCommands: readonly unknown[] = [
  'start',
  'dashboard',
  'top',
  'explain',
  'keys',
  'watch',
];

/** Runs the command that `args` names and resolves to its exit code. Never rejects. */
export async function runCommandLine(
  args: readonly string[],
  context: CommandContext,
): Promise<number> {
  const words = withCommand(args);
  const code = await runProgram(words, context, createProgram);
  return code === exitCode.brokenPipe && displayCommands.includes(words[0]) ? exitCode.ok : code;
}

/** Makes the arguments begin with a command: `balsa --nodes 5` becomes `balsa start --nodes 5`. */
function withCommand(args: readonly string[]): readonly string[] {
  const [first] = args;
  const isForProgram = first !== undefined && ['-h', '--help', '-V', '--version'].includes(first);
  return first === undefined || (first.startsWith('-') && !isForProgram)
    ? [defaultCommand, ...args]
    : args;
}

/** The commands, under their headings in `balsa --help`. */
const groups: Readonly<Record<string, readonly CommandMaker[]>> = {
  'Explore Raft:': [startCommand, dashboardCommand, topCommand, explainCommand],
  'Test and measure:': [simCommand, chaosCommand, checkCommand, benchCommand, reportCommand],
  'Run chistributed scripts:': [runCommand, chiCommand],
  'Read and write a store:': [
    getCommand,
    setCommand,
    deleteCommand,
    keysCommand,
    watchCommand,
    lockCommand,
    queueCommand,
    cacheCommand,
  ],
  'Operate a store:': [
    statusCommand,
    memberCommand,
    logCommand,
    snapshotCommand,
    migrateCommand,
    unlockCommand,
  ],
  'Other:': [compileCommand],
};

/**
 * Builds the Commander program with all commands. `end` receives the exit code of the command that
 * ran.
 */
export function createProgram(terminal: Terminal, end: (exitCode: number) => void): Command {
  const program = new Command('balsa')
    .description(
      'Runs a Raft cluster on worker threads, to explore, test and benchmark Raft or to store data.',
    )
    .version(version(), '-V, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.stdout.write(text),
      writeErr: (text) => terminal.stderr.write(text),
    })
    // Without the arguments of each command, its summary fits on one line.
    .configureHelp({
      subcommandTerm: (command) => command.name(),
      ...groupedCommands(Object.keys(groups)),
    })
    .addHelpText('after', examples);
  for (const [heading, makers] of Object.entries(groups)) {
    program.commandsGroup(heading);
    for (const add of makers) add(program, terminal, end);
  }
  program.helpCommand('help [command]', 'print the help of a command');
  reportUsageErrors(program, terminal.stderr);
  return program;
}

const examples = `
Examples:
  balsa                                # the same as balsa start
  balsa dashboard --open
  balsa explain figure-8
  balsa sim --seeds 1..1000
  balsa chaos --nemesis all --history history.jsonl
  balsa check history.jsonl
  balsa run examples/chistributed/tour.chi
  balsa get user/7 --data-dir data
  balsa help queue                     # the options and examples of a command

Exit codes:
  0    the command finished, and every check passed
  1    something failed, or a check did not pass
  2    the command line is invalid, or names something that cannot be used
  3    the result is unknown, as when a check runs out of time or memory
  4    the key or job was not found, a condition failed, or a lock timed out
  130  interrupted by Ctrl-C (other signals: 128 plus the signal number)`;
