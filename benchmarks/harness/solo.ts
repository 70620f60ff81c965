/**
 * The server side of the benchmark baseline (`baseline.ts`): the store on a single thread, without
 * consensus.
 *
 * This actor poses as a Raft leader to a regular client, and applies each write to the state
 * machine as soon as it arrives. The client, the frames, the state machine and the responses are
 * the same as with a real replica. Only Raft and its log are missing.
 */

import { runActor } from '../../src/actor/actor.ts';
import type { ActorContext, Behavior } from '../../src/actor/behavior.ts';
import type { Frame } from '../../src/actor/mailbox/mailbox.ts';
import { clientFrame, leaderHintBytes, readHeaderBytes } from '../../src/protocol/frames.ts';
import type { StoreOptions } from '../../src/replica/boot.ts';
import { respondToRead } from '../../src/replica/read-response.ts';
import { originOf, Responses } from '../../src/replica/responses.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';

/** The entry size limit, the same as a cluster's default. */
const entryBytesMax = 2 ** 20;

/** Runs the actor until its thread is terminated. */
export function runSolo(): Promise<void> {
  return runActor<StoreOptions>((context) => new Solo(context));
}

class Solo implements Behavior {
  readonly #context: ActorContext<StoreOptions>;
  readonly #machine: StateMachine;
  readonly #responses: Responses;
  #lastApplied = 0;

  constructor(context: ActorContext<StoreOptions>) {
    this.#context = context;
    this.#machine = new StateMachine(context.data);
    const exchange = {
      channel: (to: number) => context.link(to),
      hold: (source: number) => context.mailbox.hold(source),
      unhold: (source: number) => context.mailbox.unhold(source),
    };
    this.#responses = new Responses(exchange, () => true);
    for (const peer of context.peers()) this.linkAttached(peer);
  }

  turn(): boolean {
    const { mailbox } = this.#context;
    const frames = mailbox.drain(this.#receive);
    mailbox.release();
    this.#responses.flush();
    return frames > 0;
  }

  /** Sends a new client a leader hint that names this actor as the leader. */
  linkAttached(peer: number): void {
    const body = Buffer.alloc(leaderHintBytes);
    body.writeUInt32LE(this.#context.id, 0);
    this.#responses.send(
      { actor: peer, incarnation: 0, requestId: 0 },
      'control',
      clientFrame.leaderHint,
      body,
    );
  }

  readonly #receive = (frame: Frame): void => {
    const origin = originOf(frame);
    if (frame.kind === clientFrame.write) {
      this.#lastApplied += 1;
      const place = { index: this.#lastApplied, term: 1 };
      this.#machine.apply(frame, place, this.#responses.batchResponder([origin], entryBytesMax));
    } else if (frame.kind === clientFrame.read) {
      const batch = { bytes: frame.bytes, start: frame.start + readHeaderBytes, end: frame.end };
      const options = { index: this.#lastApplied, entryBytesMax };
      respondToRead(this.#machine, { ...origin, batch }, options, this.#responses);
    }
  };
}
