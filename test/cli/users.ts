/** Runs programs as non-root users for tests of file permissions, which do not apply to root. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext } from 'ava';
import type { OpenOptions } from '../../src/index.ts';
import type { User } from './balsa.ts';

const file = fileURLToPath(new URL('./fixtures/opens-store.ts', import.meta.url));
const isRoot = process.geteuid?.() === 0;

/** Two users of one group. */
export const ann: User = { uid: 20_001, gid: 20_000 };
export const bob: User = { uid: 20_002, gid: 20_000 };
/** Only root can act as them, and only if they can read the installation. */
export const hasUsers: boolean = isRoot && spawnSync('test', ['-r', file], ann).status === 0;
/** A user to whom file permissions apply, or `undefined` if none is available. */
export const ordinary: User | undefined = hasUsers ? ann : isRoot ? undefined : {};

/**
 * Creates a folder that all users can write. It is deleted after the test's processes have exited.
 */
export function commonFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'balsa-test-'));
  chmodSync(folder, 0o777);
  t.teardown(() => {
    execFileSync('chmod', ['-R', 'u+rwX', folder]);
    rmSync(folder, { recursive: true });
  });
  return folder;
}

export interface Program {
  /** How many programs have opened the store so far. */
  readonly starts: number;
  signal(name: NodeJS.Signals): void;
  close(): Promise<void>;
  kill(): Promise<void>;
}

/** Starts a program that opens the store. If that fails, rejects with the program's output. */
export async function programOf(
  t: ExecutionContext,
  user: User,
  options: OpenOptions,
  mode: 'lock' | '' = '',
): Promise<Program> {
  const child = spawn(process.execPath, [file, JSON.stringify(options), mode], user);
  const ended = once(child, 'close');
  const after = async (_action: unknown): Promise<void> => void (await ended);
  const kill = (): Promise<void> => after(child.kill('SIGKILL'));
  t.teardown(kill);
  let said = '';
  child.stderr.on('data', (text) => {
    said += text;
  });
  const [line] = await Promise.race([once(child.stdout, 'data'), ended.then(() => [])]);
  if (line === undefined) throw new Error(said);
  return {
    starts: Number(/\d+/.exec(String(line))),
    signal: (name) => void child.kill(name),
    close: () => after(child.stdin.end()),
    kill,
  };
}
