/**
 * The event trace of a simulator run. Every delivered frame, loop iteration of a node, fault and
 * call is mixed into a running hash, the _digest_. Two runs with the same digest behaved
 * identically, which is how tests verify that the simulator is deterministic.
 *
 * On request, the trace also emits readable lines (`balsa sim replay --trace`).
 */

import { clientFrame } from '../../protocol/frames.ts';
import type { Message } from '../../raft/index.ts';
import { decodeMessage, frameName } from '../../replica/wire.ts';
import type { SimFrame } from './inbox.ts';
import type { SimNode } from './node.ts';

export class Trace {
  readonly #sink: ((line: string) => void) | undefined;
  #high = 0x811c9dc5;
  #low = 0x9e3779b9;
  #events = 0;

  /** `sink` receives the readable lines. Without it, only the digest is computed. */
  constructor(sink?: (line: string) => void) {
    this.#sink = sink;
  }

  /** The hash of all events so far, as 16 hexadecimal digits. */
  get digest(): string {
    return hex(this.#high) + hex(this.#low);
  }

  get events(): number {
    return this.#events;
  }

  /** Records the delivery of a frame. */
  arrived(nowMs: number, frame: SimFrame, nameOf: (actor: number) => string): void {
    this.#record(nowMs);
    this.#mix(frame.source * 0x10000 + frame.destination);
    this.#mix(frame.kind);
    const { bytes, start, end } = frame;
    // A message between nodes is identified by its first words. Client frames are padded with
    // arbitrary leftover bytes, so only their length and correlation id are hashed.
    if (frame.kind < clientFrame.write) {
      for (let at = start; at + 4 <= end && at < start + 56; at += 4) {
        this.#mix(bytes.readInt32LE(at));
      }
    }
    this.#mix(frame.correlationId);
    this.#mix(end - start);
    if (this.#sink === undefined) return;
    const source = nameOf(frame.source);
    const destination = nameOf(frame.destination);
    const message = decodeMessage(frame, source, destination);
    const what = message === undefined ? `${frame.correlationId}` : describeMessage(message);
    this.#line(nowMs, `${source} > ${destination}  ${frameName(frame.kind)} ${what}`);
  }

  /** Records any other event, given as text. The text is hashed, so it must be deterministic. */
  record(nowMs: number, text: string): void {
    this.#record(nowMs);
    for (let at = 0; at < text.length; at += 1) this.#mix(text.charCodeAt(at));
    this.#line(nowMs, text);
  }

  /** Emits a line for the reader without affecting the digest. */
  remark(nowMs: number, text: string): void {
    this.#line(nowMs, text);
  }

  /** Records that a node has completed a loop iteration. No line is emitted. */
  turned(nowMs: number, node: number, commitIndex: number, currentTerm: number): void {
    this.#record(nowMs);
    this.#mix(node);
    this.#mix(commitIndex);
    this.#mix(currentTerm);
  }

  #record(nowMs: number): void {
    this.#events += 1;
    const ms = Math.floor(nowMs);
    this.#mix(ms);
    this.#mix((nowMs - ms) * 2 ** 31);
  }

  #mix(word: number): void {
    this.#high = Math.imul(this.#high ^ word, 0x01000193);
    this.#low = Math.imul(this.#low ^ (this.#high >>> 15) ^ word, 0x85ebca6b);
  }

  #line(nowMs: number, text: string): void {
    this.#sink?.(`${nowMs.toFixed(3).padStart(12)}  ${text}`);
  }
}

/**
 * Formats a Raft message's fields as `name=value` pairs, omitting its kind, sender and receiver.
 */
export function describeMessage(message: Message): string {
  const { kind, from: _from, to: _to, ...fields } = message;
  const parts = Object.entries(fields).map(([name, value]) => {
    return `${name}=${Array.isArray(value) ? `[${value.length}]` : String(value)}`;
  });
  return parts.join(' ');
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0');
}

/** The number of entries at the end of a log whose terms `nodeText` shows. */
const termsMax = 16;

/**
 * Describes a node's state in one line, such as `n1 is leader in term 3, commit 4, applied 4, log 1
 * to 5: terms 1 2 2 3 3`.
 */
export function nodeText(node: SimNode): string {
  const { id, booted } = node;
  if (booted === undefined) return `${id} is down`;
  const { raft, replica } = booted;
  const { role, currentTerm, commitIndex, lastLogIndex } = raft;
  const terms: string[] = [];
  let first = lastLogIndex + 1;
  while (first > 1 && terms.length < termsMax) {
    const term = raft.termAt(first - 1);
    if (term === undefined) break;
    terms.unshift(String(term));
    first -= 1;
  }
  const paused = node.isPaused ? ', paused' : '';
  const log =
    terms.length === 0 ? 'empty' : `${first} to ${lastLogIndex}: terms ${terms.join(' ')}`;
  const progress = `commit ${commitIndex}, applied ${replica.lastApplied}`;
  return `${id} is ${role} in term ${currentTerm}${paused}, ${progress}, log ${log}`;
}
