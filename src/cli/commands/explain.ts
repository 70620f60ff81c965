/**
 * Implements `balsa explain`, a teaching command that steps through a Raft scenario such as Figure
 * 8 of the paper.
 *
 * Each scenario is a transcript in `docs/transcripts/`: a text file that shows, step by step, what
 * balsa's Raft core does and which messages the nodes exchange. The first line is its title,
 * and each step begins with `#` lines that explain it.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { describe, flag, nameAdvice, optionError } from '../../base/options/options.ts';
import { setting } from '../../base/options/setting.ts';
import { packageFile } from '../../built-file.ts';
import type { CommandMaker } from '../command.ts';
import { define } from '../define-command.ts';
import type { Output, Terminal } from '../terminal/terminal.ts';

/** The lines of the legend. Each is shown only if the transcript contains its notation. */
const legend: readonly (readonly [notation: RegExp, line: string])[] = [
  [/^ {2}index/m, "The tables show each entry's term. Entries to the left of | are committed."],
  [/\*/, 'A * marks what changed since the previous table.'],
  [/ -\*/, 'A - marks an entry that was discarded.'],
  [/\dc\b/, 'A c marks a configuration entry, which lists the members.'],
  [/^ {2}n\d +s\b/m, 'An s marks an entry that is only in the snapshot.'],
  [/\d\/\d/, '2/1 means the entry with index 2 and term 1.'],
  [/ [-x]> /, "-> is a delivered message, x> a lost one, and (2) the message's term."],
];

const messageLine = /^ {2}\S+ [-x]> /;
/** Matches an event such as "n2 committed up to index 3". The past tense also fits a plural. */
const eventLine = /^ {2}(n\d+) (\w+ed .*)$/;

export const explainCommand: CommandMaker = define({
  name: 'explain',
  summary: 'step through a Raft scenario, such as Figure 8',
  description:
    "Shows what balsa's Raft core does in a scenario, step by step, and explains why. In a " +
    'terminal, press Enter for the next step. Without a name, lists the available transcripts.',
  words: { '[name]': 'the transcript to show' },
  options: { messages: setting('also show the messages between the nodes', flag(false)) },
  examples: `
Examples:
  balsa explain
  balsa explain figure-8
  balsa explain split-vote --messages`,
  run: async ({ messages }, terminal, name: string | undefined) => {
    const { stdout } = terminal;
    const transcripts = readTranscripts();
    if (name === undefined) {
      const width = Math.max(...Array.from(transcripts.keys(), ({ length }) => length));
      for (const [one, [title]] of transcripts) stdout.write(`${one.padEnd(width)}  ${title}\n`);
      return;
    }
    const [title, ...lines] = transcripts.get(name) ?? [];
    if (title === undefined) {
      const advice = nameAdvice(name, [...transcripts.keys()]);
      throw optionError('name', `Unknown transcript ${describe(name)}. ${advice}`);
    }
    const shown = messages ? lines : lines.filter((line) => !messageLine.test(line));
    const text = mergeEvents(shown).join('\n').trim();
    const notes = legend.flatMap(([notation, line]) => (notation.test(text) ? line : []));
    if (!messages) notes.push('Add --messages to see what the nodes send each other.');
    stdout.write(`${stdout.colours.bold(title)}\n\n${stdout.colours.dim(notes.join('\n'))}\n`);
    await showSteps(text.split(/\n\n(?=#)/), terminal);
  },
});

/** Returns the lines of each transcript, by name. */
function readTranscripts(): Map<string, string[]> {
  const folder = packageFile('docs/transcripts/');
  const names = readdirSync(folder).flatMap((file) => /^(.*)\.txt$/.exec(file)?.[1] ?? []);
  return new Map(
    names.map((name) => [
      name,
      readFileSync(new URL(`${name}.txt`, folder), 'utf8').split(/\r?\n/),
    ]),
  );
}

/** Joins adjacent lines that say the same about different nodes: "n2, n3 and n4 committed …". */
function mergeEvents(lines: readonly string[]): string[] {
  const merged: string[] = [];
  let ids: string[] = [];
  for (const [at, line] of lines.entries()) {
    const [, id, event] = eventLine.exec(line) ?? [];
    if (id !== undefined && event === eventLine.exec(lines[at + 1] ?? '')?.[2]) ids.push(id);
    else {
      merged.push(ids.length === 0 ? line : `  ${ids.join(', ')} and ${id} ${event}`);
      ids = [];
    }
  }
  return merged;
}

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
      const prompt = `Press Enter for step ${at + 1} of ${steps.length}, or type b (back) or q (quit): `;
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

/** Makes the explanation bold, and colours the table cells that changed. */
function emphasized(step: string, { colours }: Output): string {
  return step
    .replace(/[\w-]+\*/g, (cell) => colours.yellow(cell))
    .replace(/^# (.*)$/gm, (_, sentence: string) => colours.bold(sentence));
}
