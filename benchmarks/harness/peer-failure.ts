/**
 * The error for a failure of an external process or helper thread that a benchmark uses (a "peer"),
 * such as etcd, Redis or a child process that did not start or has died. `balsa bench` prints its
 * message without a stack trace and exits with 1.
 */
export class PeerFailure extends Error {
  override readonly name = 'PeerFailure';
}

/** Describes how a child process ended, such as `exit code 1` or `signal SIGKILL`. */
export function exitText(code: unknown, signalName: string | null | undefined): string {
  return signalName ? `signal ${signalName}` : `exit code ${code}`;
}
