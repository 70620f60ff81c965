/** The result of any benchmark, as JSON and as text. */
import { Help } from 'commander';
import type { Result } from '../../../../benchmarks/harness/benchmark.js';
import type { DiskFigures } from '../../../../benchmarks/harness/disk.js';
import type { Durability } from '../../../../benchmarks/harness/settings.js';
import { count, counted, micros, rounded } from '../../../base/format/figures.js';
import type { Table } from '../../../base/format/table.js';
import { alignedLines, withoutEmpty } from '../../../base/format/table.js';
import { printable } from '../../../base/runtime/printable.js';
import type { LoadVerdict } from '../../../lab/load/verdict.js';
import { describeMachine } from '../../../lab/measure/machine.js';
import type { Output } from '../../terminal/terminal.js';

/** The policy in force, for a benchmark that has this option and runs on disk. */
export function syncPolicyOf(options: Partial<Durability>): Partial<Durability> {
  const isOnDisk = 'syncPolicy' in options && options.dataDir !== undefined;
  return isOnDisk ? { syncPolicy: options.syncPolicy ?? 'always' } : {};
}

/** The result, and where it comes from. */
export function reportOf(result: Result, commit: string | undefined): object {
  const { skipped } = result;
  if (skipped !== undefined) return { skipped };
  const machine = { ...result.machine, ...describeMachine() };
  return { ...result, machine, commit, command: commandText() };
}

export function commandText(): string {
  return ['balsa', ...process.argv.slice(2)].join(' ');
}

/** One line. Figures are rounded, but options are not: a loss rate may be 0.0001. */
export function jsonLine(report: object): string {
  const configs = new Set<unknown>();
  function replace(this: unknown, name: string, value: unknown): unknown {
    if (name === 'config') configs.add(value);
    return configs.has(this) ? value : rounded(name, value);
  }
  return `${JSON.stringify(report, replace)}\n`;
}

const lineWidth = 90;

interface Presentation {
  readonly question: string;
  readonly table: Table;
  /** Lines below the table, and at the end. */
  readonly remarks?: readonly string[];
  readonly footer?: readonly string[];
}

/** For people: the question with all options, the figures, and what else the result has. */
export function textOf(
  { question, table, remarks = [], footer = [] }: Presentation,
  { config, ...result }: { readonly config: object } & Result,
  { colours }: Output,
): string {
  const { disk, errors = {}, verified } = result;
  const { head, rows } = withoutEmpty(table);
  // A single row is easier to read as a list.
  const [first = [], ...list] = head.map((name, at) => [name, rows[0]?.[at] ?? '']);
  const failed = Object.entries(errors).map(
    ([code, times]) => `errors    ${printable(code)} ${count(times)}`,
  );
  const paint = verified?.problem === undefined ? colours.green : colours.red;
  const lines = [
    colours.bold(question),
    ...wrapped(configText(config)),
    '',
    ...alignedLines(rows.length === 1 ? { head: first, rows: list } : { head, rows }),
    '',
    ...remarks,
    ...(disk === undefined ? [] : [`disk      ${diskText(disk)}`]),
    ...('virtualTime' in config && config.virtualTime ? [] : [`machine   ${machineText()}`]),
    ...failed,
    ...(verified === undefined ? [] : [`verified  ${paint(verdictText(verified, config))}`]),
    ...footer,
  ];
  return lines.map((line) => (line === '' ? '\n' : `  ${line}\n`)).join('');
}

export function wrapped(text: string): string[] {
  return new Help().boxWrap(printable(text), lineWidth).split('\n');
}

/** `nodes 3, keys 100`. */
export function configText(config: object): string {
  const given = Object.entries(config).filter(([, value]) => value !== undefined);
  return given.map(([name, value]) => `${name} ${value}`).join(', ');
}

export function machineText(): string {
  const { cpu, cores, node } = describeMachine();
  return `${cpu}, ${counted(cores, 'core')}, Node.js ${node}`;
}

function diskText({ fileSystem, syncMicros }: DiskFigures): string {
  const { p50, p99 } = syncMicros;
  const warning = fileSystem === 'tmpfs' ? ' (memory: nothing there is durable)' : '';
  const alone = `4 KiB written and synced in ${micros(p50)} (p50), ${micros(p99)} (p99)`;
  return `${fileSystem}${warning}; by itself ${alone}`;
}

export function verdictText(verdict: LoadVerdict, config: { readonly workload?: unknown }): string {
  const { acknowledged, lost, ghosts, digestsEqual } = verdict;
  const ghostly = ghosts > 0 ? `, ${count(ghosts)} REJECTED BUT DONE` : '';
  const digests = `${digestsEqual ? 'equal' : 'DIFFERENT'} digests on all nodes`;
  const writes = `${count(acknowledged)} acknowledged writes, ${count(lost)} lost${ghostly}`;
  // Nobody knows what a custom workload has written.
  return config.workload === undefined ? `${writes}; ${digests}` : digests;
}
