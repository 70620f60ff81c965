/**
 * Tests actors against a model. Each test generates random programs, which are sequences of steps
 * in which a supervisor, its children and a guest (an actor that the supervisor did not start)
 * exchange messages amid crashes, restarts, full mailboxes and oversized messages. The model in
 * `programs/model.ts` defines which results each message may have.
 */
import { seedsOf } from '../support/seeds.ts';
import { sized, times } from '../support/soak.ts';
import { runProgram } from './programs/program.ts';

sized(
  'random programs for actors in one thread produce only results that the model allows',
  async (t) => {
    const seen = new Set<string>();
    for (const seed of seedsOf('generated actors', { quick: 2, full: 2_000 })) {
      for (const kind of await runProgram(seed, 'inline', 15)) seen.add(kind);
    }

    const wanted = [
      'answer',
      'error',
      'false',
      'RAFT_NODE_DOWN unknown',
      'RAFT_OVERLOADED rejected',
      'RAFT_VALUE_TOO_LARGE rejected',
      'RAFT_VALUE_TOO_LARGE unknown',
    ];
    t.deepEqual(
      wanted.filter((kind) => !seen.has(kind)),
      [],
      'the seeds reach every main kind of result',
    );
  },
);

for (const placement of ['hosted', 'threads'] as const) {
  const where = placement === 'hosted' ? 'that share a worker' : 'with a worker each';
  sized(
    `random programs for actors ${where} produce only results that the model allows @slow`,
    async (t) => {
      for (const seed of seedsOf('generated actors', { quick: 2, full: 200 })) {
        await t.notThrowsAsync(runProgram(seed, placement, times(10, 20)));
      }
    },
  );
}
