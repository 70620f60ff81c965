/** Provides a parser for the output of the server-sent events recipe. */
import assert from 'node:assert/strict';

export interface SentEvent {
  readonly type: string;
  readonly id: string;
  readonly entries: readonly { readonly key: string; readonly value?: unknown }[];
}

/** One event, without the empty line after it. */
export function eventOf(text: string): SentEvent {
  const [, type, id, data] = /^event: (\w+)\nid: (\d+)\ndata: ([^\r\n]*)$/.exec(text) ?? [];
  assert.ok(data, `an event is malformed: ${text}`);
  return { type, id, entries: JSON.parse(data) };
}
