/**
 * Records a playback. Input logs tell when a node received a message. When it was sent follows from
 * the turn in which the sender, played back, sends it again.
 */
import type { Frame } from '../../../actor/mailbox/mailbox.js';
import type { ActorId } from '../../../actor/space.js';
import type { BootedReplica } from '../../../replica/boot.js';
import type { BeginRecord } from '../../../replica/input-log/input-log.js';
import type { StoredLog } from '../../../storage/storage.js';
import type { RecordedEvent, Recording } from '../../recording/recording.js';
import { Probe, wordsOf } from './probe.js';

/** A turn of a node that was played back. */
export interface PlayedTurn {
  readonly atMs: number;
  readonly id: string;
  readonly booted: BootedReplica;
  readonly log: StoredLog;
  readonly received: readonly Frame[];
  readonly sent: readonly Frame[];
}

/** The line of a receiver may stand before that of the sender, but not by more than this. */
const slackMs = 50;

export class PlaybackProbe {
  readonly #probe = new Probe();
  readonly #names = new Map<ActorId, string>();
  readonly #arrivals: { readonly at: number; readonly name: string }[] = [];
  /** When each living node did its last turn. */
  readonly #turnedAt = new Map<string, number>();
  #zeroMs: number | undefined;

  /** An incarnation begins. The one before has ended without a word, if its thread was killed. */
  begin({ atMs, record }: BeginRecord): void {
    this.#zeroMs ??= atMs;
    for (const { id, actor } of record.members) this.#names.set(actor, id);
    this.#bury(record.self.id);
  }

  turned({ atMs, id, booted, log, received, sent }: PlayedTurn): void {
    const at = this.#at(atMs);
    this.#turnedAt.set(id, at);
    this.#probe.look(at, { id, state: 'running', booted, log });
    for (const frame of sent) {
      const ends = this.#endsOf(frame);
      if (ends !== undefined) this.#probe.sent(at, nameOf(frame, ends), frame, ends);
    }
    for (const frame of received) {
      const ends = this.#endsOf(frame);
      if (ends !== undefined) this.#arrivals.push({ at, name: nameOf(frame, ends) });
    }
    this.#deliver(at - slackMs);
  }

  /** The node was closed, with the whole cluster: it is shown as it was. */
  end(id: string): void {
    this.#turnedAt.delete(id);
  }

  /** `seen`: what the input logs cannot know, such as faults and calls, in ms of the same clock. */
  finish(title: string, seen: readonly RecordedEvent[]): Recording {
    this.#deliver(Number.POSITIVE_INFINITY);
    for (const id of [...this.#turnedAt.keys()]) this.#bury(id);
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

  #bury(id: string): void {
    const at = this.#turnedAt.get(id);
    this.#turnedAt.delete(id);
    if (at === undefined) return;
    this.#probe.look(at, { id, state: 'down', booted: undefined, log: undefined });
  }

  #deliver(untilMs: number): void {
    const later = this.#arrivals.findIndex(({ at }) => at > untilMs);
    const due = this.#arrivals.splice(0, later < 0 ? this.#arrivals.length : later);
    for (const { at, name } of due) this.#probe.arrived(at, name);
  }

  /** `undefined` if one end is a client. */
  #endsOf({ source, destination }: Frame): readonly [string, string] | undefined {
    const [from, to] = [this.#names.get(source), this.#names.get(destination)];
    return from === undefined || to === undefined ? undefined : [from, to];
  }
}

/** The same for a message when it is sent and when it arrives. */
function nameOf(frame: Frame, [from, to]: readonly [string, string]): string {
  const { type, text } = wordsOf(frame, from, to);
  return `${from} ${to} ${type} ${frame.correlationId} ${text}`;
}
