/**
 * The receiving thread of the mailbox benchmark, which measures the shared-memory ring buffers
 * between actors (threads). It counts "flood" frames, which measure throughput, and echoes "ping"
 * frames, which measure round-trip time.
 */
import { type ActorContext, type Behavior, type Frame, runActor } from '../../src/actor/index.ts';

/** The kinds of frame that the two threads exchange. */
export const floodKind = 1;
export const pingKind = 2;

/** Runs the actor until its thread is terminated. */
export function runMailboxPeer(): Promise<void> {
  return runActor((context: ActorContext): Behavior => {
    const { mailbox } = context;
    let flooded = 0;
    const receive = (frame: Frame): void => {
      if (frame.kind === floodKind) flooded += 1;
      else
        context
          .link(frame.source)
          ?.send('bulk', pingKind, frame.bytes.subarray(frame.start, frame.end));
    };
    return {
      turn() {
        const frames = mailbox.drain(receive, { framesMax: 8_192 });
        mailbox.release();
        return frames > 0;
      },
      control: { flooded: () => flooded },
    };
  });
}
