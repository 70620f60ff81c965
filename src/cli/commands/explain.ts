/** `balsa explain`: steps through a transcript of the Raft core (`docs/transcripts/`). */
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { builtFile } from '../../built-file.js';
import { flag, invalidValue } from '../../options/options.js';
import { setting } from '../../options/setting.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import type { Output, Terminal } from '../terminal/terminal.js';

const legend = {
  logs:
    '2/1 is the entry with index 2 and term 1. A log shows the term of each entry.\n' +
    'Its node knows that those before | are committed.\n',
  messages: 'A message with -> arrives, and one with x> is lost. Its term is in parentheses.\n',
} as const;

export const explainCommand: CommandMaker = define({
  name: 'explain',
  summary: 'step through Raft, such as Figure 8 of the paper',
  description:
    "Shows a transcript of balsa's Raft core: what happens in each step, and why. In a terminal, " +
    'Enter shows the next step. Without a name it lists the transcripts.',
  words: { '[name]': 'a transcript' },
  options: { messages: setting('also show the messages between the nodes', flag(false)) },
  examples: `
Examples:
  balsa explain figure-8
  balsa explain split-vote --messages`,
  run: async ({ messages }, terminal, name: string | undefined) => {
    const folder = builtFile('../docs/transcripts/');
    const names = readdirSync(folder).flatMap((file) => /^(.*)\.txt$/.exec(file)?.[1] ?? []);
    if (name === undefined) terminal.stdout.write(`${names.join('\n')}\n`);
    else if (!names.includes(name)) throw invalidValue('name', name, `one of ${names.join(', ')}`);
    else {
      const lines = readFileSync(new URL(`${name}.txt`, folder), 'utf8').split(/\r?\n/);
      const shown = messages ? lines : lines.filter((line) => !/^ {2}\S+ [-x]> /.test(line));
      terminal.stdout.write(legend.logs + (messages ? legend.messages : ''));
      await showSteps(
        shown
          .join('\n')
          .trim()
          .split(/\n\n(?=#)/),
        terminal,
      );
    }
  },
});

async function showSteps(steps: readonly string[], { stdout, signal }: Terminal): Promise<void> {
  const isPerson = stdout.isTerminal && process.stdin.isTTY;
  const input = isPerson ? createInterface({ input: process.stdin, signal }) : undefined;
  const typed = input?.[Symbol.asyncIterator]();
  try {
    for (const [at, step] of steps.entries()) {
      if (typed !== undefined && at > 0) {
        stdout.write(stdout.colours.dim(`\nEnter shows step ${at + 1} of ${steps.length}. `));
        if ((await typed.next()).done) return;
      }
      stdout.write(`\n${emphasized(step, stdout)}\n`);
    }
  } finally {
    input?.close();
  }
}

function emphasized(step: string, { colours }: Output): string {
  return step.replace(/^# (.*)$/gm, (_, sentence: string) => colours.bold(sentence));
}
