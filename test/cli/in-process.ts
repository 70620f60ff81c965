/** Runs a command line in the test's own process, which is much faster than spawning `balsa`. */
import type { CommandContext } from '../../src/cli/command.ts';
import { runCommandLine } from '../../src/cli/command-line.ts';
import { createOutput } from '../../src/cli/terminal/terminal.ts';
import type { Ended } from './balsa.ts';

/** Runs `balsa` with these arguments and no standard input. */
export function balsaHere(args: readonly string[]): Promise<Ended> {
  return inProcess(runCommandLine, args);
}

type Program = (args: readonly string[], context: CommandContext) => Promise<number>;

export async function inProcess(program: Program, args: readonly string[]): Promise<Ended> {
  const texts = { stdout: '', stderr: '' };
  const output = (name: 'stdout' | 'stderr') => {
    const write = (text: string | Uint8Array): void => {
      texts[name] += text;
    };
    return createOutput({ write }, {});
  };
  const { signal } = new AbortController();
  const terminal = { stdout: output('stdout'), stderr: output('stderr'), signal };
  const interruption = { exitCode: undefined };
  return { exitCode: await program(args, { terminal, interruption }), ...texts };
}
