/** The page of the commands, from the definitions that parse their words. */
import type { Command } from 'commander';
import { createChistributedProgram } from '../../../src/cli/chi/chistributed-program.ts';
import { nodeHelp } from '../../../src/cli/chi/node-arguments.ts';
import { createProgram } from '../../../src/cli/command-line.ts';
import { createOutput, type Terminal } from '../../../src/cli/terminal/terminal.ts';
import { commandsOutline } from '../outline.ts';
import { type FlagRow, flagRows, isSame, sharedRows } from './flags.ts';
import type { Links } from './links.ts';
import { anchorOf, blocks, code, escaped, fenced, heading, list, outsideCode } from './markdown.ts';
import type { Writer } from './members.ts';
import { phraseTable } from './phrase-table.ts';
import { linked } from './prose.ts';

const silence = createOutput({ write: () => undefined }, {});
const terminal: Terminal = { stdout: silence, stderr: silence, signal: AbortSignal.abort() };

type CommandWriter = Omit<Writer, 'path'>;

export function commandPage(writer: CommandWriter): string {
  const program = createProgram(terminal, () => undefined);
  const tool = createChistributedProgram(terminal, () => undefined);
  const chiRows = program.commands.filter((one) => one.name() === 'chi').flatMap(flagRows);
  return blocks(
    heading(1, commandsOutline.title),
    commandsOutline.introduction,
    sectionsOf(program, writer),
    sectionsOf(tool, writer, [
      { title: 'Options of `balsa chi`', anchor: 'balsa-chi', rows: chiRows },
    ]),
    nodeSection(writer.links),
  );
}

/** Flags that several commands have, and the section that describes them. */
interface Shared {
  readonly title: string;
  readonly anchor: string;
  readonly rows: readonly FlagRow[];
}

function sectionsOf(
  command: Command,
  writer: CommandWriter,
  above: readonly Shared[] = [],
): string[] {
  const name = nameOf(command);
  const text = (help: string, what: string): string => {
    if (help === '') writer.report(`${name} ${what} has no description`);
    return sentence(help, writer.links);
  };
  const flagTable = (rows: readonly FlagRow[]): string =>
    phraseTable(
      ['Option', 'Accepts', 'Default', 'Description'],
      rows.map(([flag, accepts, standard, help]) => [flag, accepts, standard, text(help, flag)]),
    );
  const below = command.commands.filter((one) => isListed(one, command));
  const title = command.parent ? `Shared options of ${code(command.name())}` : 'Shared options';
  const shared: Shared = {
    title,
    anchor: anchorOf(title),
    rows: sharedRows(below.map((one) => unshared(flagRows(one), above))),
  };
  const scopes = [...above, shared];
  const rows = flagRows(command);
  return [
    heading(command.parent?.parent ? 3 : 2, code(name)),
    usageOf(command),
    ...paragraphsOf(command).map((paragraph) => text(paragraph, 'itself')),
    list(
      command.registeredArguments.map(
        (one) => `${code(one.name())}: ${text(one.description, one.name())}`,
      ),
    ),
    command.parent && below.length > 0
      ? `Commands: ${below.map((one) => linkTo(one)).join(', ')}.`
      : phraseTable(
          ['Command', 'Description'],
          below.map((one) => [linkTo(one), text(one.summary() || one.description(), one.name())]),
        ),
    flagTable(unshared(rows, scopes)),
    scopes.flatMap((scope) => sharedLine(rows, scope)).join(' '),
    ...afterHelp(command).map((paragraph) => helpBlock(paragraph, command, writer.links)),
    shared.rows.length === 0 ? '' : blocks(heading(3, title), flagTable(shared.rows)),
    ...below.flatMap((one) => sectionsOf(one, writer, scopes)),
  ];
}

/** A benchmark has only its question here. docs/benchmarks.md has its method. */
function paragraphsOf(command: Command): string[] {
  const paragraphs = command.description().split('\n\n');
  const isBenchmark = command.parent?.name() === 'bench' && paragraphs[0]?.endsWith('?');
  return isBenchmark ? paragraphs.slice(0, 1) : paragraphs;
}

function linkTo(command: Command): string {
  return `[${code(command.name())}](#${anchorOf(nameOf(command))})`;
}

function unshared(rows: readonly FlagRow[], scopes: readonly Shared[]): FlagRow[] {
  return rows.filter((row) => !scopes.some((scope) => scope.rows.some((one) => isSame(row, one))));
}

function sharedLine(rows: readonly FlagRow[], { title, anchor, rows: shared }: Shared): string[] {
  const flags = rows.filter((row) => shared.some((one) => isSame(row, one))).map(([flag]) => flag);
  return flags.length === 0 ? [] : [`[${title}](#${anchor}): ${flags.join(', ')}.`];
}

/** The heading says it all if a command has only options. */
function usageOf(command: Command): string {
  return command.usage() === '[options]' ? '' : code(`${nameOf(command)} ${command.usage()}`);
}

function nameOf(command: Command): string {
  return command.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
}

function isListed(command: Command, parent: Command): boolean {
  return parent.createHelp().visibleCommands(parent).includes(command);
}

/** The paragraphs that `--help` prints below the options. */
function afterHelp(command: Command): string[] {
  let printed = '';
  const writeOut = (text: string): void => {
    printed += text;
  };
  command
    .configureOutput({ writeOut })
    .configureHelp({ formatHelp: () => '' })
    .outputHelp();
  return printed.split(/\n\n+/).flatMap((part) => part.replace(/^\n+/, '').trimEnd() || []);
}

function helpBlock(paragraph: string, command: Command, links: Links): string {
  const [title = '', ...lines] = paragraph.split('\n');
  const body = lines.map((line) => line.replace(/^ {2}/, '')).join('\n');
  if (title === 'Exit codes:') {
    const rows = columnsOf(body).map(([exit, meaning]) => [exit, sentence(meaning, links)]);
    return phraseTable(['Exit code', 'Meaning'], rows);
  }
  if (/^Examples?:$/.test(title)) return examplesIn(body, command);
  if (body.startsWith('balsa ')) return blocks(withFlags(title), fenced('sh', body));
  if (!title.endsWith(':') || !lines[0]?.startsWith('  ')) return sentence(paragraph, links);
  return blocks(
    withFlags(title),
    / {2}/.test(body) ? fenced('text', body) : sentence(body, links, false),
  );
}

/** Leaves out what only repeats the heading, and what the section of a subcommand shows. */
function examplesIn(body: string, command: Command): string {
  const withExamples = command.commands.filter((one) =>
    afterHelp(one).some((part) => /^Examples?:/.test(part)),
  );
  const lines = body
    .split('\n')
    .filter((line) => !withExamples.some((one) => `${line} `.startsWith(`${nameOf(one)} `)));
  const isBare = lines.every((line) => line.replace(/ +#.*/, '') === nameOf(command));
  return isBare ? '' : fenced('sh', lines.join('\n'));
}

/** `balsa-node` parses its words without a definition, so its help is the source. */
function nodeSection(links: Links): string {
  const [, description = '', options = ''] = nodeHelp.trim().split('\n\n');
  const rows = columnsOf(options.replace(/^.*\n/, '').replace(/^ {2}/gm, ''));
  return blocks(
    heading(2, code('balsa-node')),
    sentence(description, links),
    phraseTable(
      ['Option', 'Description'],
      rows.map(([flag, help]) => [code(flag), sentence(help, links)]),
    ),
  );
}

/** The two columns of a list in a help. An indented line continues the one above it. */
function columnsOf(text: string): (readonly [string, string])[] {
  return text.split(/\n(?=\S)/).map((row) => {
    const [first = '', ...rest] = row.split(/\s{2,}/);
    return [first, rest.join(' ')];
  });
}

/** A phrase of a help as a sentence. */
function sentence(help: string, links: Links, isCapital = true): string {
  const line = help.replace(/\s*\n\s*/g, ' ').replace(/[^.?:]$/, '$&.');
  const text = isCapital
    ? line.replace(
        /^(?!balsa|etcd|ms\b)[a-z]+\b(?![.:/]\S)/,
        (word) => word[0]?.toUpperCase() + word.slice(1),
      )
    : line;
  return linked(escaped(withFlags(text)), links);
}

function withFlags(text: string): string {
  return outsideCode(text, (part) => part.replace(/(?<![\w-])--[a-z][\w-]*/g, code));
}
