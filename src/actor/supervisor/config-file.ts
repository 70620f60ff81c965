/**
 * Reads the Node.js configuration file (`--config-file`) that this process was started with.
 *
 * Node.js applies the file's options to the process and to every thread that inherits its options,
 * but lists them in neither `process.execArgv` nor `NODE_OPTIONS`. `preloads.ts` needs them to start
 * a thread that has the same options without the preloads.
 */
import { readFileSync, statSync } from 'node:fs';

type Options = Readonly<Record<string, boolean | number | string | readonly string[]>>;

/** The parts of a configuration file that affect threads. Node.js has already validated it. */
interface Config {
  readonly nodeOptions?: Options;
  readonly permission?: Options;
  /** Alternative configurations for different major versions of Node.js. */
  readonly configs?: readonly { readonly nodeVersion: number; readonly config: Config }[];
}

/**
 * Matches a flag that names a configuration file. In `process.execArgv`, Node.js has rewritten the
 * flags that stand for the default file, `node.config.json`, to this form.
 */
export const configFileFlag: RegExp = /^--(?:experimental-)?config-file=(.+)$/s;

/**
 * Returns the options that Node.js took from the configuration file, as command-line flags. Returns
 * none if `execArgv` names no file, or if the file cannot be read again, for example because it was
 * a pipe.
 */
export function configFileFlags(execArgv: readonly string[]): string[] {
  const path = execArgv.flatMap((word) => configFileFlag.exec(word)?.[1] ?? []).at(-1);
  try {
    if (path === undefined || !statSync(path).isFile()) return [];
    // Like Node.js, `TextDecoder` skips a byte order mark.
    return flagsOf(JSON.parse(new TextDecoder().decode(readFileSync(path))));
  } catch {
    return [];
  }
}

function flagsOf({ nodeOptions, permission, configs }: Config): string[] {
  const major = Number.parseInt(process.versions.node, 10);
  const versioned = configs?.find(({ nodeVersion }) => nodeVersion === major);
  if (versioned !== undefined) return flagsOf(versioned.config);
  const applied = startedWithNodeOptions() ? undefined : nodeOptions;
  // The `permission` namespace implies `--permission`, unless the file turns that off.
  const options = { ...(permission && { permission: true }), ...applied, ...permission };
  return Object.entries(options).flatMap(([name, value]) => {
    if (typeof value === 'boolean') return value ? `--${name}` : `--no-${name}`;
    return [value].flat().map((one) => `--${name}=${one}`);
  });
}

/**
 * Whether `NODE_OPTIONS` was set when the process started, even to an empty string. Node.js then
 * ignores the file's `nodeOptions`. An `--env-file` or the application may have set the variable
 * later, and only Linux shows the original environment.
 */
function startedWithNodeOptions(): boolean {
  try {
    return `\0${readFileSync('/proc/self/environ', 'latin1')}`.includes('\0NODE_OPTIONS=');
  } catch {
    return process.env['NODE_OPTIONS'] !== undefined;
  }
}
