/**
 * Implements `balsa lock NAME -- COMMAND`, which runs a command while holding a lock in the store,
 * much like flock(1).
 *
 * The command receives the lock's fencing token in `BALSA_LOCK_TOKEN`. If the lock is lost, the
 * command and its descendants are killed. `process-group.ts` manages these processes on POSIX
 * systems, and `windows-job.ts` on Windows.
 */
import type { Lock } from '../../../api/store.ts';
import { isRaftError } from '../../../base/errors.ts';
import { flag, integer, invalidValue, optional } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { platform } from '../../../base/runtime/platform.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { type CommandMaker, exitCode, failureOf } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { formatKey, parseKey, quotedFlag } from './key-argument.ts';
import { runInGroup } from './process-group.ts';
import { type OpenedTarget, openTarget, targetFlags, upgradeFlag } from './target.ts';
import { runOnWindows } from './windows-job.ts';

const dayMs = 86_400_000;

const options = {
  ...targetFlags,
  quoted: quotedFlag,
  upgrade: upgradeFlag,
  waitMs: setting(
    'give up if the lock is not free within this many milliseconds',
    optional(integer({ min: 1, max: dayMs })),
  ),
  ttlMs: setting(
    'milliseconds until the lock expires if this process dies undetected',
    integer({ min: 1, max: dayMs, default: 10_000 }),
  ),
  killAfterMs: setting(
    'milliseconds between SIGTERM and SIGKILL if the lock is lost',
    integer({ min: 0, max: dayMs, default: 2_000 }),
  ),
  waitChildren: setting(
    'release the lock when the command exits, even if its child processes are still running',
    flag(true),
  ),
};

type Flags = ValuesOf<typeof options>;

export const lockCommand: CommandMaker = define({
  name: 'lock',
  summary: 'run a command while holding a lock',
  description:
    "Waits for the lock, runs the command without a shell, and exits with the command's exit " +
    'code. The lock is held until the command and all its child processes have exited. If the ' +
    'lock is lost, they are killed. The fencing token is passed in the BALSA_LOCK_TOKEN ' +
    'environment variable, and signals are forwarded to the command.',
  words: {
    '<name>': 'the name of the lock',
    '<command...>': 'the command to run and its arguments, after --',
  },
  options,
  examples: `
Examples:
  balsa lock backup --data-dir data -- ./backup.sh --full
  balsa lock report --wait-ms 1000 --data-dir data -- sh -c 'echo $BALSA_LOCK_TOKEN'

The command runs in its own session, without a controlling terminal. It cannot open
/dev/tty, so password prompts do not work.

Signals that balsa receives are forwarded to the command and all its descendants. After
Ctrl-Z, they resume only if the lock is still held.

If the lock is lost, the command and its descendants receive SIGTERM, and then SIGKILL
after --kill-after-ms. The next holder may start before they have exited, so use the
fencing token. If balsa itself is killed, they receive SIGKILL immediately.

balsa finds the command's descendants by their process group. On Linux, it also finds
them by their session, their parent and a BALSA_JOB_* environment variable. A descendant
that balsa cannot find receives no signals, but still holds the lock for as long as it
keeps the inherited file descriptor 19 open, as with flock(1). For the differences on
Windows, see docs/operations/platforms.md.

The time limit of --wait-ms includes the request for the lock, so a few milliseconds may
be too short even if the lock is free.

Exit codes, in addition to the command's own:
  4      the lock was not free within --wait-ms
  5      the lock was lost while the command was running
  126    the command could not be executed
  127    the command was not found
  128+N  signal N killed the command, or interrupted the wait for its descendants`,
  run,
});

async function run(
  flags: Flags,
  { stderr, signal }: Terminal,
  word: string,
  [program = '', ...args]: string[],
): Promise<number> {
  const name = parseKey('the name', word, flags);
  if (program === '') throw invalidValue('the command', program, 'the name of an executable');
  const say = (text: string): void => stderr.write(`balsa: ${text}\n`);
  await using target = await openTarget(flags, 'hold', signal);
  const lock = await acquire(target, name, { ...flags, signal });
  if (lock === undefined) {
    say(`Could not acquire the lock ${formatKey(name)} within ${flags.waitMs} ms.`);
    return exitCode.unmet;
  }
  const onLost = (): void => say(`The lock ${formatKey(name)} was lost. Terminating the command.`);
  lock.signal.addEventListener('abort', onLost);
  try {
    signal.throwIfAborted();
    const env = { ...process.env, BALSA_LOCK_TOKEN: `${lock.token}` };
    const runJob: typeof runInGroup = platform.hasSignals ? runInGroup : runOnWindows;
    const ended = await runJob(program, args, {
      ...flags,
      env,
      signal: lock.signal,
      onWaiting: () => {
        if (stderr.isTerminal)
          say(
            "Waiting for the command's child processes to exit. " +
              'Use --no-wait-children to skip this wait.',
          );
      },
      mayResume: () => confirmHeld(target, lock),
    });
    if (ended.error) say(printable(`Cannot run ${program} (${ended.error.code}).`));
    return lock.signal.aborted ? exitCode.lockLost : ended.exitCode;
  } finally {
    lock.signal.removeEventListener('abort', onLost);
    // A failed release is only reported and does not change the exit code, because the work is done
    // and the lock will expire anyway.
    await lock.release().catch((error: unknown) => stderr.write(`${failureOf(error).text}\n`));
  }
}

/**
 * Checks that the lock is still held after Ctrl-Z, since a suspended process cannot renew it. If
 * that cannot be confirmed, releases the lock and resolves to false.
 */
async function confirmHeld({ store }: OpenedTarget, lock: Lock): Promise<boolean> {
  const held = await store.locks().catch(() => []);
  if (held.some(({ name, token }) => name === lock.name && token === lock.token)) return true;
  await lock.release().catch(() => undefined);
  return false;
}

/** Acquires the lock. Resolves to `undefined` if it was not free within `waitMs`. */
async function acquire(
  { store }: OpenedTarget,
  name: string,
  { waitMs, ttlMs, signal }: Flags & { readonly signal: AbortSignal },
): Promise<Lock | undefined> {
  try {
    return await store.lock(name, { ttlMs, signal, ...(waitMs && { timeoutMs: waitMs }) });
  } catch (error) {
    if (waitMs === undefined || !isRaftError(error, 'RAFT_TIMEOUT')) throw error;
    // Distinguish a busy lock from an unresponsive store: in the latter case this empty commit
    // throws.
    await store.atomic().commit({ signal });
    return undefined;
  }
}
