/** Provides `readSpan()`, which reads a range of keys from a state machine as a client does. */

import { codecs } from '../../src/api/codec.ts';
import { entriesOf } from '../../src/client/batches/responses.ts';
import { commandFlag } from '../../src/protocol/command.ts';
import type { StateMachine } from '../../src/state-machine/state-machine.ts';
import { ask } from '../protocol/batches.ts';

export interface Question {
  readonly key: string;
  readonly end: string | undefined;
  readonly revision: number;
  readonly limit: number;
  readonly isReverse: boolean;
}

/** Returns all entries in a range, read page by page, or the outcome that rejected the read. */
export function readSpan(machine: StateMachine, question: Question): unknown {
  const { revision, limit, isReverse } = question;
  const flags = isReverse ? commandFlag.isReverse : 0;
  const found: unknown[] = [];
  let { key, end } = question;
  for (;;) {
    const [page] = ask(machine, 1, { kind: 'page', key, end, args: [limit, revision], flags });
    if (page?.outcome !== 'ok' && page?.outcome !== 'done') return [page?.outcome, page?.result];
    const entries = entriesOf(page.result as Buffer, codecs.balsa);
    if (page.outcome === 'ok') return [...found, ...entries];
    const last = String(entries.pop()?.key);
    found.push(...entries);
    if (isReverse) end = last;
    else key = `${last}\0`;
  }
}
