/**
 * Lists the public names outside the library: CLI commands, flags, script commands, HTTP routes and
 * metrics.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { sections } from '../../benchmarks/report/sections.ts';
import { runChistributed } from '../../src/cli/chi/chistributed-program.ts';
import { nodeHelp } from '../../src/cli/chi/node-arguments.ts';
import { createCluster } from '../../src/index.ts';
import { commands } from '../../src/lab/chistributed/commands/commands.ts';
import { balsaHere, inProcess } from '../cli/in-process.ts';

export async function programNames(root: string): Promise<string[]> {
  const { bin } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const server = readFileSync(join(root, 'src/lab/live/server.ts'), 'utf8');
  const routes = server.matchAll(/\['(\/[^']*)', '([A-Z]+)'\]/g);
  await using cluster = await createCluster({ size: 1 });
  const metrics = (await cluster.prometheus()).matchAll(/^# TYPE (\S+)/gm);
  return [
    ...Object.keys(bin).map((name) => `command ${name}`),
    ...(await commandNames([])),
    ...flagsIn((await inProcess(runChistributed, ['--help'])).stdout, 'balsa-chistributed'),
    ...flagsIn(nodeHelp, 'balsa-node'),
    ...[...sections.keys()].map((name) => `section balsa bench report ${name}`),
    ...[...commands].flatMap(([name, { options = [] }]) => [
      `script ${name}`,
      ...options
        .flatMap(({ short, long }) => [short ?? [], long].flat())
        .map((flag) => `script ${name} ${flag}`),
    ]),
    ...Array.from(routes, ([, path, method]) => `route ${method} ${path}`),
    ...Array.from(metrics, ([, name]) => `metric ${name}`),
  ];
}

/** Lists the names in the help of a command and of its subcommands. */
async function commandNames(words: readonly string[]): Promise<string[]> {
  const { stdout: help } = await balsaHere([...words, '--help']);
  const command = ['balsa', ...words].join(' ');
  const names = [`command ${command}`, ...flagsIn(help, command)];
  for (const { term } of rowsOf(help, 'Commands')) {
    const [name = ''] = term.split(' ');
    if (name !== 'help') names.push(...(await commandNames([...words, name])));
  }
  return names;
}

/** Each flag, and each word that it accepts as its value. */
function flagsIn(help: string, command: string): string[] {
  return rowsOf(help, 'Options').flatMap(({ term, text }) => {
    const flags = term.match(/(?<![\w-])-[\w-]+/g) ?? [];
    const words = /\(one of ([\w-]+(?:, [\w-]+)*)/.exec(text)?.[1]?.split(', ') ?? [];
    const all = [...flags, ...words.map((word) => `${flags.at(-1)} ${word}`)];
    return all.map((flag) => `flag ${command} ${flag}`);
  });
}

/** Returns the two columns of one section of a help text. */
function rowsOf(help: string, title: string): { term: string; text: string }[] {
  const section = help.split(`\n${title}:\n`)[1]?.split('\n\n')[0];
  // The headings of the command groups are indented less than the rows.
  const rows = section?.split(/\n(?= {1,2}\S)/).filter((row) => row.startsWith('  ')) ?? [];
  return rows.map((row) => {
    const [term = '', ...rest] = row.trim().split(/\s{2,}/);
    return { term, text: rest.join(' ') };
  });
}
