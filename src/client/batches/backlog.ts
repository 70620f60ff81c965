/**
 * The store client's congestion control. A `Backlog` estimates how far one node has got with this
 * client's reads, or with its writes, so that a slow node is not sent even more work.
 *
 * A node works through an _attempt_ (one transmission of a request) even if the client has
 * _abandoned_ it, because the call timed out or was sent again. A client that kept sending would
 * therefore fill the node with work that nobody waits for, and every new call would time out behind
 * it, long after the overload had ended. Two rules prevent that:
 *
 * - An attempt is not resent while responses to earlier attempts keep arriving. It is not lost, but
 *   waiting for its turn.
 * - Once an abandoned attempt has had no response for `resendMs`, nothing more is sent until the
 *   node catches up. Calls wait in the client instead, where a timeout costs the node nothing.
 *
 * Attempts are numbered in the order in which they are sent. A node handles them in roughly that
 * order, so a response to one attempt also shows that the earlier ones were handled or lost. If all
 * abandoned attempts were lost, no response is coming, so a silent node gets one _probe_ at a time.
 */

export class Backlog {
  /** The run of the node that this backlog describes. A restart discards the node's work. */
  readonly incarnation: number;
  /** The number of the newest attempt that got a response. */
  #responded = 0;
  #respondedAtMs = Number.NEGATIVE_INFINITY;
  /** The number of the newest abandoned attempt. The node is behind while it exceeds `#responded`. */
  #abandoned = 0;
  /** While the node is behind, the time at which the oldest abandoned attempt was sent. */
  #behindSinceMs = 0;
  #probedAtMs = Number.NEGATIVE_INFINITY;

  constructor(incarnation: number) {
    this.incarnation = incarnation;
  }

  /** Records a response or a rejection, even if nobody is waiting for it. */
  recordResponse(attempt: number, nowMs: number): void {
    if (attempt > this.#responded) this.#responded = attempt;
    this.#respondedAtMs = nowMs;
  }

  /** Records that the client has stopped waiting for an attempt. */
  abandon(attempt: number, sentAtMs: number): void {
    if (attempt <= this.#responded) return;
    const isBehind = this.#abandoned > this.#responded;
    this.#behindSinceMs = isBehind ? Math.min(this.#behindSinceMs, sentAtMs) : sentAtMs;
    this.#abandoned = Math.max(this.#abandoned, attempt);
  }

  /**
   * Returns the time at which the node last made progress towards an attempt, or `-Infinity` if it
   * has already responded to a later one.
   */
  progressAtMs(attempt: number): number {
    return attempt > this.#responded ? this.#respondedAtMs : Number.NEGATIVE_INFINITY;
  }

  /** Whether only probes may be sent. */
  isCongested(nowMs: number, resendMs: number): boolean {
    return this.#abandoned > this.#responded && nowMs - this.#behindSinceMs >= resendMs;
  }

  /** Whether the node has sent no response for `intervalMs`. */
  isSilent(nowMs: number, intervalMs: number): boolean {
    return nowMs - this.#respondedAtMs >= intervalMs;
  }

  /** Returns true at most once per `intervalMs`. The caller then sends a probe. */
  takeProbe(nowMs: number, intervalMs: number): boolean {
    if (nowMs - this.#probedAtMs < intervalMs) return false;
    this.#probedAtMs = nowMs;
    return true;
  }
}
