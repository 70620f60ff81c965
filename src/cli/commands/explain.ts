/**
 * Implements `balsa explain`, a teaching command that steps through a Raft scenario such as Figure
 * 8 of the paper.
 *
 * Each scenario is a transcript in `docs/transcripts/`: a text file that shows, step by step, what
 * balsa's Raft core does and which messages the nodes exchange. A step begins with a `#` comment
 * line that explains it.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { flag, invalidValue } from '../../base/options/options.js';
import { setting } from '../../base/options/setting.js';
import { builtFile } from '../../built-file.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';
import type { Output, Terminal } from '../terminal/terminal.js';

const legend = {
  logs:
    '2/1 is the entry with index 2 and term 1. A log shows the term of each entry.\n' +
    'The node knows that the entries before | are committed.\n',
  members: 'A c marks an entry with a configuration, which lists the members.\n',
  messages: 'A message with -> arrives, and one with x> is lost. Its term is in parentheses.\n',
  noMessages: 'With --messages, you also see what the nodes send each other.\n',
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
      const members = shown.some((line) => /\dc\b/.test(line)) ? legend.members : '';
      terminal.stdout.write(
        legend.logs + members + (messages ? legend.messages : legend.noMessages),
      );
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

/** Prints the steps. In an interactive terminal it waits for input after each one. */
async function showSteps(steps: readonly string[], { stdout, signal }: Terminal): Promise<void> {
  const isInteractive = stdout.isTerminal && process.stdin.isTTY;
  const input = isInteractive ? createInterface({ input: process.stdin, signal }) : undefined;
  const typed = input?.[Symbol.asyncIterator]();
  try {
    let at = 0;
    while (at < steps.length) {
      stdout.write(`\n${emphasized(steps[at] ?? '', stdout)}\n`);
      at += 1;
      if (typed === undefined || at === steps.length) continue;
      const prompt = `Enter shows step ${at + 1} of ${steps.length}. Or type b (back) or q (quit): `;
      stdout.write(`\n${stdout.colours.dim(prompt)}`);
      const { done, value } = await typed.next();
      if (done) stdout.write('\n');
      if (done || /^\s*q/i.test(value)) return;
      if (/^\s*b/i.test(value)) at = Math.max(0, at - 2);
    }
  } finally {
    input?.close();
  }
}

function emphasized(step: string, { colours }: Output): string {
  return step.replace(/^# (.*)$/gm, (_, sentence: string) => colours.bold(sentence));
}
