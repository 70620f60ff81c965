/**
 * The error for a failure of an external process or helper thread that a benchmark uses (a "peer"),
 * such as etcd, Redis or a child process that did not start or has died. `balsa bench` prints its
 * message without a stack trace and exits with 1.
 */
export class PeerFailure extends Error {
  override readonly name = 'PeerFailure';
}
