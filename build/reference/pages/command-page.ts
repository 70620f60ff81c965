/** The page of the commands, from the definitions that parse their words. */
import type { Command, Option as Flag } from 'commander';
import { createTool } from '../../../src/cli/chi/chistributed-program.js';
import { nodeHelp } from '../../../src/cli/chi/node-arguments.js';
import { createProgram } from '../../../src/cli/command-line.js';
import { ValueFlag } from '../../../src/cli/define-command.js';
import { createOutput, type Terminal } from '../../../src/cli/terminal/terminal.js';
import { choiceInWords, rangeInWords, valueInWords } from '../options/wording.js';
import { commandsOutline } from '../outline.js';
import type { Links } from './links.js';
import {
  anchorOf,
  blocks,
  code,
  escaped,
  fenced,
  heading,
  outsideCode,
  table,
} from './markdown.js';
import type { Writer } from './members.js';
import { linked } from './prose.js';

const silence = createOutput({ write: () => undefined }, {});
const terminal: Terminal = { stdout: silence, stderr: silence, signal: AbortSignal.abort() };

type CommandWriter = Omit<Writer, 'path'>;

export function commandPage(writer: CommandWriter): string {
  const program = createProgram(terminal, () => undefined);
  const tool = createTool(terminal, () => undefined);
  return blocks(
    heading(1, commandsOutline.title),
    commandsOutline.introduction,
    sectionsOf(program, writer),
    sectionsOf(tool, writer),
    nodeSection(writer.links),
  );
}

function sectionsOf(command: Command, writer: CommandWriter): string[] {
  const name = nameOf(command);
  const text = (help: string, what: string): string => {
    if (help === '') writer.report(`${name} ${what} has no description`);
    return sentence(help, writer.links);
  };
  const below = command.commands.filter((one) => isListed(one, command));
  const flags = command.options.filter(({ hidden }) => !hidden);
  return [
    heading(command.parent?.parent ? 3 : 2, code(name)),
    fenced('text', `${name} ${command.usage()}`),
    ...command
      .description()
      .split('\n\n')
      .map((paragraph) => text(paragraph, 'itself')),
    table(
      ['Command', 'Description'],
      below.map((one) => [
        `[${code(nameOf(one))}](#${anchorOf(nameOf(one))})`,
        text(one.summary() || one.description(), one.name()),
      ]),
    ),
    table(
      ['Argument', 'Description'],
      command.registeredArguments.map((one) => [
        code(one.name()),
        text(one.description, one.name()),
      ]),
    ),
    table(
      ['Option', 'Accepts', 'Default', 'Description'],
      flags.map((flag) => {
        const help = flag instanceof ValueFlag ? flag.setting.help : flag.description;
        const [rest, stated] = splitDefault(help);
        const standard =
          defaultOf(flag) ?? stated ?? (flag.isBoolean() || flag.negate ? '' : 'not set');
        return [code(flag.flags), acceptedBy(flag), standard, text(rest, flag.flags)];
      }),
    ),
    ...afterHelp(command).map((paragraph) => helpBlock(paragraph, writer.links)),
    ...below.flatMap((one) => sectionsOf(one, writer)),
  ];
}

function nameOf(command: Command): string {
  return command.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
}

function isListed(command: Command, parent: Command): boolean {
  return parent.createHelp().visibleCommands(parent).includes(command);
}

function acceptedBy(flag: Flag): string {
  if (!(flag instanceof ValueFlag)) return '';
  const { expected } = flag.setting;
  return (
    rangeInWords(flag.attributeName(), expected) ?? choiceInWords(expected, '') ?? escaped(expected)
  );
}

function defaultOf(flag: Flag): string | undefined {
  if (flag.mandatory) return 'required';
  const setting = flag instanceof ValueFlag ? flag.setting : undefined;
  const value = setting ? setting.default : flag.defaultValue;
  if (setting?.defaultInWords) return setting.defaultInWords;
  if (value === undefined) return undefined;
  return typeof value === 'number' && setting
    ? valueInWords(flag.attributeName(), value)
    : code(`${value}`);
}

/** A help may tell a default that no value stands for. */
function splitDefault(help: string): [rest: string, stated: string | undefined] {
  const match = / \(default: (.*)\)$|[;,] (?:by default|default:?) (.*)$/.exec(help);
  return [help.slice(0, match?.index), match?.[1] ?? match?.[2]];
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

function helpBlock(paragraph: string, links: Links): string {
  const [title = '', ...lines] = paragraph.split('\n');
  const body = lines.map((line) => line.replace(/^ {2}/, '')).join('\n');
  if (title === 'Exit codes:') {
    const rows = columnsOf(body).map(([exit, meaning]) => [exit, sentence(meaning, links)]);
    return table(['Exit code', 'Meaning'], rows);
  }
  if (/^Examples?:$/.test(title)) return fenced('sh', body);
  if (body.startsWith('balsa ')) return blocks(withFlags(title), fenced('sh', body));
  if (!title.endsWith(':') || !lines[0]?.startsWith('  ')) return sentence(paragraph, links);
  return blocks(
    withFlags(title),
    / {2}/.test(body) ? fenced('text', body) : sentence(body, links, false),
  );
}

/** `balsa-node` parses its words without a definition, so its help is the source. */
function nodeSection(links: Links): string {
  const [usage = '', description = '', options = ''] = nodeHelp.trim().split('\n\n');
  const rows = columnsOf(options.replace(/^.*\n/, '').replace(/^ {2}/gm, ''));
  return blocks(
    heading(2, code('balsa-node')),
    fenced('text', usage.replace('Usage: ', '')),
    sentence(description, links),
    table(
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
