/**
 * Tracks the calls of a simulator run that failed with an unknown outcome, such as a write that
 * timed out. The error of such a call has a `settle()` method, which finds out whether the write
 * was applied.
 *
 * The call stays open in the history until `settle()` gives a result, which is then recorded as its
 * response. The linearizability checker thereby verifies `settle()` too.
 */
import type { OperationResponse } from '../../faults/request.ts';
import type { UnknownOutcome } from '../../faults/unknown-outcome.ts';
import type { SimClient } from '../client.ts';
import type { World } from '../world.ts';

/** A call whose outcome is not known yet. */
export interface OpenCall {
  readonly outcome: UnknownOutcome;
  readonly client: SimClient;
  /** Records the completion of the call in the history. */
  readonly end: (response: OperationResponse) => void;
}

export interface SettleTimes {
  /** How long after a call fails its `settle()` is called. `undefined` means never. */
  readonly afterMs: number | undefined;
  /**
   * From this time on, `settle()` is no longer called automatically. It makes a write, and the
   * cluster must be able to converge without one.
   */
  readonly untilMs: number;
}

export class UnsettledCalls {
  readonly #world: World;
  readonly #times: SettleTimes;
  readonly #open = new Set<OpenCall>();
  #settlingCount = 0;

  constructor(world: World, times: SettleTimes) {
    this.#world = world;
    this.#times = times;
  }

  /** Whether any `settle()` is in progress. */
  get isSettling(): boolean {
    return this.#settlingCount > 0;
  }

  /** The calls that are not settled yet. */
  get open(): readonly OpenCall[] {
    return [...this.#open];
  }

  add(call: OpenCall): void {
    const { afterMs, untilMs } = this.#times;
    if (afterMs === undefined) {
      call.end(call.outcome.unsettled);
      return;
    }
    this.#open.add(call);
    call.client.clock.setTimer(afterMs, () => {
      if (this.#world.time.nowMs() < untilMs) this.trySettle(call);
    });
  }

  /**
   * Calls `settle()` once. The call stays open if a later attempt could find out more. If
   * `settle()` rejects, the call is recorded as `info`, the history's term for an unknown outcome.
   */
  trySettle(call: OpenCall): void {
    const ended = (response: OperationResponse | undefined): void => {
      this.#settlingCount -= 1;
      if (response !== undefined) this.#end(call, response);
    };
    this.#settlingCount += 1;
    call.outcome.settle().then(ended, (error) => ended({ type: 'info', error: String(error) }));
  }

  /** Completes all calls that are still open, with their outcome recorded as unknown. */
  giveUp(): void {
    for (const call of this.#open) this.#end(call, call.outcome.unsettled);
  }

  #end(call: OpenCall, response: OperationResponse): void {
    if (!this.#open.delete(call)) return;
    const said = response.type === 'ok' ? 'done' : 'not done';
    this.#world.countCoverage(response.isSettled ? `settled as ${said}` : 'not settled');
    call.end(response);
  }
}
