/**
 * Builds a dashboard recording from the playback of input logs (`balsa sim playback --html`). An
 * input log contains everything that one node received during a run on real threads.
 *
 * The logs say when each message was received, but not when it was sent. The send time is taken
 * from the loop iteration in which the replayed sender sends the message again, and the two are
 * matched by the message's contents.
 */
import type { Frame } from '../../../actor/mailbox/mailbox.ts';
import type { ActorId } from '../../../actor/space.ts';
import type { BootedReplica } from '../../../replica/boot.ts';
import type { BeginRecord } from '../../../replica/input-log/input-log.ts';
import type { StoredLog } from '../../../storage/storage.ts';
import type { RecordedEvent, Recording } from '../../recording/recording.ts';
import { describeFrame, Probe } from './probe.ts';

/** One replayed loop iteration of a node. */
export interface PlayedTurn {
  readonly atMs: number;
  readonly id: string;
  readonly booted: BootedReplica;
  readonly log: StoredLog;
  readonly received: readonly Frame[];
  readonly sent: readonly Frame[];
}

/**
 * A message's arrival may be logged before the iteration that sent it, by at most this many ms.
 * Arrivals are held back for this long so that they can be matched.
 */
const slackMs = 50;

export class PlaybackProbe {
  readonly #probe = new Probe();
  readonly #names = new Map<ActorId, string>();
  readonly #arrivals: { readonly at: number; readonly name: string }[] = [];
  /** When each running node completed its last loop iteration. */
  readonly #turnedAt = new Map<string, number>();
  #zeroMs: number | undefined;

  /**
   * Records that a node has started. If its previous thread was killed, that thread's log has no
   * end record, so the node is first marked as having gone down.
   */
  begin({ atMs, record }: BeginRecord): void {
    this.#zeroMs ??= atMs;
    for (const { id, actor } of record.members) this.#names.set(actor, id);
    this.#markDown(record.self.id);
  }

  turned({ atMs, id, booted, log, received, sent }: PlayedTurn): void {
    const at = this.#at(atMs);
    this.#turnedAt.set(id, at);
    this.#probe.inspect(at, { id, state: 'running', booted, log });
    for (const frame of sent) {
      const ends = this.#endsOf(frame);
      if (ends !== undefined) this.#probe.sent(at, messageKeyOf(frame, ends), frame, ends);
    }
    for (const frame of received) {
      const ends = this.#endsOf(frame);
      if (ends !== undefined) this.#arrivals.push({ at, name: messageKeyOf(frame, ends) });
    }
    this.#deliver(at - slackMs);
  }

  /**
   * Records that a node was closed along with the whole cluster. It stays displayed in its last
   * state.
   */
  end(id: string): void {
    this.#turnedAt.delete(id);
  }

  /**
   * Returns the finished recording. `seen` adds events that are not in the input logs, such as
   * faults and client calls, with times in ms on the same clock.
   */
  finish(title: string, seen: readonly RecordedEvent[]): Recording {
    this.#deliver(Number.POSITIVE_INFINITY);
    for (const id of [...this.#turnedAt.keys()]) this.#markDown(id);
    for (const event of seen) this.#probe.add(this.#shifted(event));
    return this.#probe.finish(title);
  }

  #shifted(event: RecordedEvent): RecordedEvent {
    const at = this.#at(event.at);
    if (event.kind === 'call') return { ...event, at, begunAt: this.#at(event.begunAt) };
    return event.kind === 'verdict'
      ? { ...event, at, since: this.#at(event.since) }
      : { ...event, at };
  }

  #at(atMs: number): number {
    return atMs - (this.#zeroMs ?? 0);
  }

  /** Marks a node as down from the time of its last loop iteration. */
  #markDown(id: string): void {
    const at = this.#turnedAt.get(id);
    this.#turnedAt.delete(id);
    if (at === undefined) return;
    this.#probe.inspect(at, { id, state: 'down', booted: undefined, log: undefined });
  }

  #deliver(untilMs: number): void {
    const later = this.#arrivals.findIndex(({ at }) => at > untilMs);
    const due = this.#arrivals.splice(0, later < 0 ? this.#arrivals.length : later);
    for (const { at, name } of due) this.#probe.arrived(at, name);
  }

  /**
   * Returns the ids of the sending and the receiving node, or `undefined` if either one is a
   * client.
   */
  #endsOf({ source, destination }: Frame): readonly [string, string] | undefined {
    const [from, to] = [this.#names.get(source), this.#names.get(destination)];
    return from === undefined || to === undefined ? undefined : [from, to];
  }
}

/** Returns a key for a message that is the same on the sender's and on the receiver's side. */
function messageKeyOf(frame: Frame, [from, to]: readonly [string, string]): string {
  const { type, text } = describeFrame(frame, from, to);
  return `${from} ${to} ${type} ${frame.correlationId} ${text}`;
}
