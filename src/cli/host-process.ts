/**
 * Lets a CLI command use a data directory that no process has open, by running the cluster's nodes
 * in a child process (the host) and connecting to it as a client. This file contains both sides:
 * `openWithChildHost` for the command, and `runHostProcess` for the child.
 *
 * The host must release the directory as soon as the user's application wants to open it. The
 * command cannot guarantee that itself: users suspend read commands or leave them blocked behind a
 * pager, and a stopped process would keep the application from starting. The child has no terminal,
 * so it can release the directory even while the command is suspended. The child exits when the
 * command does.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { Preloads } from '../actor/supervisor/preloads.ts';
import { type ErrorRecord, packError, RaftError, unpackError } from '../base/errors.ts';
import { untilAborted } from '../base/time/call-deadline.ts';
import { moduleFile } from '../built-file.ts';
import { type Operator, type OperatorOptions, openAsOperator } from '../cluster/shared/operator.ts';

/** The parameters of the child process, passed as JSON in its first argument. */
type HostParameters = Pick<OperatorOptions, 'timeoutMs' | 'mayUpgrade' | 'seed'> & {
  readonly dataDir: string;
};

/**
 * Connects to the cluster in `dataDir` like `openAsOperator`, except that this process never owns
 * the directory. If no process is running the cluster, a child process is forked to host it.
 */
export async function openWithChildHost(
  dataDir: string,
  options: OperatorOptions,
): Promise<Operator> {
  const { timeoutMs, mayUpgrade = false, seed, signal } = options;
  const exits = new Map<ChildProcess, Promise<unknown>>();
  const delegate = async (): Promise<void> => {
    const parameters: HostParameters = { dataDir, timeoutMs, mayUpgrade, seed };
    const child = fork(moduleFile('workers/directory-host'), [JSON.stringify(parameters)], {
      ...Preloads.ofThisThread().forChildProcess(),
      detached: true,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      ...{ windowsHide: true },
    });
    const end = new Promise((resolve) => child.once('exit', resolve).on('error', resolve));
    exits.set(child, end);
    void end.then(() => exits.delete(child));
    await (signal ? untilAborted(untilOpen(child), signal) : untilOpen(child));
  };
  const stopChildren = async (): Promise<void> => {
    for (const child of exits.keys()) if (child.connected) child.disconnect();
    await Promise.all([...exits.values()]);
  };
  try {
    const operator = await openAsOperator(dataDir, { ...options, delegate });
    const close = (): Promise<void> => operator.close().finally(stopChildren);
    return {
      ...operator,
      get isHost() {
        return [...exits.keys()].some(({ pid }) => pid === operator.hostPid);
      },
      get hostPid() {
        return operator.hostPid;
      },
      close,
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await stopChildren();
    throw error;
  }
}

/** Waits for the child to report that it has opened the directory, or rejects with its error. */
function untilOpen(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (cause?: unknown): void => {
      const message =
        cause instanceof Error
          ? `The child process that opens the data directory failed: ${cause.message}`
          : 'The child process that opens the data directory exited unexpectedly. Check whether ' +
            'it was killed or ran out of memory, and run the command again.';
      reject(new RaftError('RAFT_WORKER_FAILED', message));
    };
    child.once('error', fail).once('disconnect', fail);
    child.once('message', ({ error }: { readonly error?: ErrorRecord }) =>
      error ? reject(unpackError(error)) : resolve(),
    );
  });
}

/**
 * The main function of the child process. Opens the directory, reports success or the error to the
 * parent, and hosts the cluster until an application requests the directory or the parent
 * disconnects.
 */
export async function runHostProcess(): Promise<void> {
  const { dataDir, ...options } = JSON.parse(process.argv[2] ?? '') as HostParameters;
  const disconnected = new AbortController();
  process.once('disconnect', () => disconnected.abort());
  const { signal } = disconnected;
  const respond = (error?: ErrorRecord): Promise<unknown> =>
    new Promise((resolve) => process.send?.({ error }, resolve));
  try {
    if (!process.connected) return;
    await using operator = await openAsOperator(dataDir, { ...options, isRaw: true, signal });
    const lost = operator.store.once('host-lost', { signal }).catch(() => undefined);
    await respond();
    if (operator.isHost) await lost;
  } catch (error) {
    await respond(packError(error));
  }
  if (process.connected) process.disconnect?.();
}
