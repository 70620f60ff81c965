/**
 * A custom state machine beside the store: node examples/bring-your-own-state-machine.js
 *
 * The machine is a queue of jobs, in `job-queue-machine.ts`. Each job is handed out once, although
 * the leader dies while workers take them. At the end every node has the same queue.
 */
import { createCluster, RaftError } from 'balsa';
import type { Command, Question } from './job-queue-machine.ts';

const cluster = await createCluster({
  machines: { jobs: new URL('./job-queue-machine.js', import.meta.url) },
});
const machine = cluster.machine('jobs');
const submit = (command: Command) => machine.submit(command);
const query = (question: Question) => machine.query(question);

const jobs = Array.from({ length: 60 }, (_, at) => `job ${at}`);
await Promise.all(jobs.map((job) => submit({ kind: 'add', job })));
console.log('Waiting jobs:', await query({ kind: 'waiting' }));

// The leader dies while the jobs are taken. Whatever is sent again on the way is done once.
const taking = jobs.map((_, at) => submit({ kind: 'take', worker: `w${at % 3}` }));
const [results] = await Promise.all([Promise.all(taking), cluster.crash('leader')]);
console.log('Distinct jobs handed out:', new Set(results.map(({ result }) => result)).size);
console.log(
  'Taking a job from the empty queue returns:',
  (await submit({ kind: 'take', worker: 'w0' })).result,
);

const lists = await Promise.all(
  ['w0', 'w1', 'w2'].map((worker) => query({ kind: 'taken', worker }) as Promise<string[]>),
);
console.log('Jobs that the state machine records as taken:', lists.flat().length);

// A machine that throws rejects the call, and the state is as it was.
const refusal = await machine.submit({ kind: 'steal' }).catch((error: RaftError) => error);
console.log('An invalid command is rejected with:', refusal instanceof RaftError && refusal.code);

await cluster.waitForConverged();
console.log('All nodes have the same queue.');
await cluster.close();
