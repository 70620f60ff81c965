/** The timeout and abort signal that the job queue's methods accept. */

/**
 * The timeout and abort signal of a queue call. Both cover the whole call, however many store
 * requests it makes. An aborted call rejects with the signal's reason, which carries no write
 * outcome.
 */
export interface QueueCallOptions {
  /**
   * The timeout for the whole call, in milliseconds. When it expires, the call rejects with
   * `RAFT_TIMEOUT`. Overrides the queue's `callTimeoutMs`.
   */
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * The timeout and abort signal of a call to `queue.add`, `queue.addMany` or `queue.schedule`. The
 * timeout is named `callTimeoutMs`, because the `timeoutMs` option of these methods limits how long
 * the job itself may run.
 */
export interface AddCallOptions {
  /**
   * The timeout for the whole call, in milliseconds. When it expires, the call rejects with
   * `RAFT_TIMEOUT`. Overrides the queue's `callTimeoutMs`.
   */
  readonly callTimeoutMs?: number | undefined;
  /**
   * Aborts the call, which then rejects with the signal's reason. That reason carries no write
   * outcome to tell you whether the job was added. A job that has already been added is not
   * affected.
   */
  readonly signal?: AbortSignal | undefined;
}
