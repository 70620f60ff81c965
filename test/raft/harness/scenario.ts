/**
 * Provides `scenario()`, a test that compares a run with its transcript in `docs/transcripts/`.
 * After changing the Raft core, regenerate the transcripts and review their diff:
 *
 *     UPDATE_SCENARIOS=1 npx ava test/raft/scenarios*.test.ts
 */
import { readFileSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { Conversation } from './conversation.ts';
import type { NetworkOptions } from './network.ts';

const folder = new URL('../../../docs/transcripts/', import.meta.url);
const { UPDATE_SCENARIOS } = process.env;

/** Raft as in the paper, without PreVote and CheckQuorum. */
export const basic: NetworkOptions = { preVote: false, checkQuorum: false };

export function scenario(
  name: string,
  options: NetworkOptions,
  play: (c: Conversation) => void,
): void {
  test(`the scenario '${name.replaceAll('-', ' ')}' matches its stored transcript`, (t) => {
    const conversation = new Conversation(options);
    play(conversation);
    const transcript = conversation.finish();
    const file = new URL(`${name}.txt`, folder);
    if (UPDATE_SCENARIOS === '1') writeFileSync(file, transcript);
    t.is(transcript, readFileSync(file, 'utf8'));
  });
}
