/** The calls of a run whose outcome is unknown. `settle()` is asked about each of them. */
import type { Answer } from '../../faults/request.js';
import type { UnknownOutcome } from '../../faults/unknown-outcome.js';
import type { SimClient } from '../client.js';
import type { World } from '../world.js';

/** A call that waits for `settle()`. */
export interface OpenCall {
  readonly outcome: UnknownOutcome;
  readonly client: SimClient;
  /** Ends its operation in the history. */
  readonly end: (answer: Answer) => void;
}

export interface SettleTimes {
  /** `settle()` is asked so long after a call has failed. `undefined`: never. */
  readonly afterMs: number | undefined;
  /** It is a write, and the cluster has to come to rest without one. So it waits from here on. */
  readonly untilMs: number;
}

export class UnsettledCalls {
  readonly #world: World;
  readonly #times: SettleTimes;
  readonly #open = new Set<OpenCall>();
  #asking = 0;

  constructor(world: World, times: SettleTimes) {
    this.#world = world;
    this.#times = times;
  }

  /** Whether a `settle()` is under way. */
  get isAsking(): boolean {
    return this.#asking > 0;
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
      if (this.#world.time.nowMs() < untilMs) this.ask(call);
    });
  }

  /** One try. The call stays open if a later one may find out more. */
  ask(call: OpenCall): void {
    const ended = (answer: Answer | undefined): void => {
      this.#asking -= 1;
      if (answer !== undefined) this.#end(call, answer);
    };
    this.#asking += 1;
    call.outcome.settle().then(ended, (error) => ended({ type: 'info', error: String(error) }));
  }

  /** Ends the operations that are still open with what is known of them. */
  giveUp(): void {
    for (const call of this.#open) this.#end(call, call.outcome.unsettled);
  }

  #end(call: OpenCall, answer: Answer): void {
    if (!this.#open.delete(call)) return;
    const said = answer.type === 'ok' ? 'done' : 'not done';
    this.#world.reach(answer.isSettled ? `settled as ${said}` : 'not settled');
    call.end(answer);
  }
}
