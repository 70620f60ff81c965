/** Generates the random steps of each round of an actor program: messages, bursts and faults. */
import type { Dice } from '../../generated/dice.ts';
import type { Send } from '../fixtures/party.ts';

export const children: string[] = ['a', 'b'];
export const parties: string[] = ['supervisor', 'guest', ...children];

export type Step =
  | { readonly kind: 'send'; readonly sends: Send[] }
  | { readonly kind: 'crash' | 'stop' | 'restart' | 'pause' | 'resume'; readonly id: string }
  | { readonly kind: 'disconnect' | 'reopen-guest' | 'yield' | 'hold' };

const kinds = [
  'crash',
  'stop',
  'restart',
  'pause',
  'resume',
  'disconnect',
  'reopen-guest',
] as const;

/** Half of the rounds have no fault, so that the model can demand an exact result. */
export function drawRound(dice: Dice, ringBytes: number): Step[] {
  if (dice.chance(0.15)) return drawLastResponses(dice, ringBytes);
  const isCalm = dice.chance(0.5);
  return dice.times([1, 3, 6, 12], (): Step => {
    if (dice.chance(0.15)) return { kind: 'yield' };
    if (isCalm || dice.chance(0.7)) return drawSends(dice, ringBytes, isCalm);
    const kind = dice.pick(kinds);
    return kind === 'disconnect' || kind === 'reopen-guest'
      ? { kind }
      : { kind, id: dice.pick(children) };
  });
}

/** A child dies while the supervisor has not yet read its responses. */
function drawLastResponses(dice: Dice, ringBytes: number): Step[] {
  const id = dice.pick(children);
  const sends = dice.times([1, 3], () => drawSends(dice, ringBytes, true, 'supervisor', id));
  const kind = dice.pick(['crash', 'stop'] as const);
  return [{ kind: 'hold' }, ...sends, { kind: 'yield' }, { kind, id }];
}

function drawSends(
  dice: Dice,
  ringBytes: number,
  isCalm: boolean,
  from = dice.pick(parties),
  to = dice.pick(parties.filter((party) => party !== from)),
): Step {
  const count = dice.pick([1, 1, 1, 2, 5, 60]);
  // A message may take half of the ring. No size is so close to that limit that overhead matters.
  const size = (): number =>
    dice.chance(dice.taste('large', [0.05, 0.2, 0.6]) / (ringBytes > 2 ** 20 ? count : 1))
      ? dice.pick([ringBytes / 8, ringBytes / 4, ringBytes / 2, ringBytes])
      : 10;
  // Only a child is restarted. The supervisor and the guest would throw in the test's thread.
  const mayDie = !isCalm && children.includes(to);
  const drawSend = (): Send => {
    const method = dice.pick(['ask', 'ask', 'tell'] as const);
    const { limit } = method === 'ask' ? dice.some({ limit: () => dice.pick(limits) }) : {};
    const acts: Send['act'][] = ['return', 'function'];
    if (method === 'ask' || mayDie) acts.push('throw', 'throw', 'throw-rejected');
    if (method === 'ask' ? to !== 'supervisor' : mayDie) acts.push('unknown');
    if (method === 'tell' || limit) acts.push('never');
    if (mayDie) acts.push('exit');
    return {
      serial: dice.serial(),
      method,
      from,
      to,
      act: dice.chance(count > 5 ? 0.1 : 0.5) ? dice.pick(acts) : 'return',
      timing: dice.pick(['sync', 'sync', 'microtask', 'later']),
      request: dice.chance(0.02) ? 'function' : dice.chance(0.5) ? size() : 10,
      response: size(),
      limit: limit as Send['limit'],
    };
  };
  return { kind: 'send', sends: Array.from({ length: count }, drawSend) };
}

const limits = ['timeout', 'aborted', 'abort'];
