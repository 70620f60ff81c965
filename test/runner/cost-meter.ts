/**
 * Measures the CPU time of each test file in a process, and appends it to the file that
 * `BALSA_COSTS` names.
 */
import { appendFileSync, readFileSync } from 'node:fs';

const tests = new URL('../../test/', import.meta.url);

/** Returns this process's CPU time, which on Linux includes children that have exited. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  if (process.platform !== 'linux') return (user + system) / 1e6;
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
  // cutime and cstime of proc(5), in hundredths of a second.
  return (user + system) / 1e6 + (Number(fields[13]) + Number(fields[14])) / 100;
}

/**
 * Guesses which file declared a test, because AVA does not report it. The guess is the file that
 * contains the most three-word sequences of the title, or `undefined` if no file contains any.
 */
export function fileOf(title: string, texts: ReadonlyMap<string, string>): string | undefined {
  const words = title.split(' ');
  const runs = words.slice(2).map((_, at) => words.slice(at, at + 3).join(' '));
  let best: { file?: string; count: number } = { count: Math.floor(runs.length / 3) };
  for (const [file, text] of texts) {
    const count = runs.filter((run) => text.includes(run)).length;
    if (count > best.count) best = { file, count };
  }
  return best.file;
}

export class CostMeter {
  readonly #output = process.env['BALSA_COSTS'];
  readonly #secondsByTitle = new Map<string, number>();
  #beganAt = 0;

  /** The paths are below test/. */
  constructor(files: readonly string[]) {
    const output = this.#output;
    if (output === undefined) return;
    process.on('exit', () => appendFileSync(output, this.#lines(files)));
  }

  begin(): void {
    if (this.#output !== undefined) this.#beganAt = cpuSeconds();
  }

  end(hookTitle: string): void {
    if (this.#output === undefined) return;
    this.#secondsByTitle.set(hookTitle.replace(/^.*? for /, ''), cpuSeconds() - this.#beganAt);
  }

  /** Formats the costs. Startup, hooks and shared suites are attributed to the whole group. */
  #lines(files: readonly string[]): string {
    let rest = cpuSeconds();
    const texts = new Map(files.map((file) => [file, readFileSync(new URL(file, tests), 'utf8')]));
    const costs = new Map<string, number>();
    for (const [title, seconds] of this.#secondsByTitle) {
      const file = fileOf(title, texts);
      if (file === undefined) continue;
      costs.set(file, (costs.get(file) ?? 0) + seconds);
      rest -= seconds;
    }
    const [first = ''] = files;
    costs.set(files.length === 1 ? first : `${first.replace(/[^/]*$/, '')} (shared code)`, rest);
    return Array.from(costs, ([file, seconds]) => `${seconds.toFixed(1)} test/${file}\n`).join('');
  }
}
