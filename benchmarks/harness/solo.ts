/**
 * The same store on one thread without consensus: what the benchmark compares with. The client,
 * its frames, the state machine and the answers are those of a replica; only Raft is not there.
 */

import { runActor } from '../../src/actor/actor.js';
import type { ActorContext, Behavior } from '../../src/actor/behavior.js';
import type { Frame } from '../../src/actor/mailbox/mailbox.js';
import { clientFrame, leaderHintBytes, readHeaderBytes } from '../../src/protocol/frames.js';
import type { StoreOptions } from '../../src/replica/boot.js';
import { answerRead } from '../../src/replica/read-answer.js';
import { originOf, Replies } from '../../src/replica/replies.js';
import { StateMachine } from '../../src/state-machine/state-machine.js';

/** Its links have the rings of the actor runtime's default. */
const entryBytesMax = 2 ** 20;

/** Ends only with the thread. */
export function runSolo(): Promise<void> {
  return runActor<StoreOptions>((context) => new Solo(context));
}

class Solo implements Behavior {
  readonly #context: ActorContext<StoreOptions>;
  readonly #machine: StateMachine;
  readonly #replies: Replies;
  #lastApplied = 0;

  constructor(context: ActorContext<StoreOptions>) {
    this.#context = context;
    this.#machine = new StateMachine(context.data);
    const exchange = {
      channel: (to: number) => context.link(to),
      hold: (source: number) => context.mailbox.hold(source),
      unhold: (source: number) => context.mailbox.unhold(source),
    };
    this.#replies = new Replies(exchange, () => true);
    for (const peer of context.peers()) this.linkAttached(peer);
  }

  turn(): boolean {
    const { mailbox } = this.#context;
    const frames = mailbox.drain(this.#receive);
    mailbox.release();
    this.#replies.flush();
    return frames > 0;
  }

  linkAttached(peer: number): void {
    const body = Buffer.alloc(leaderHintBytes);
    body.writeUInt32LE(this.#context.id, 0);
    this.#replies.send(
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
      this.#machine.apply(frame, place, this.#replies.forBatches([origin], entryBytesMax));
    } else if (frame.kind === clientFrame.read) {
      const batch = { bytes: frame.bytes, start: frame.start + readHeaderBytes, end: frame.end };
      const options = { index: this.#lastApplied, entryBytesMax };
      answerRead(this.#machine, { ...origin, batch }, options, this.#replies);
    }
  };
}
