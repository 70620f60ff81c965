/**
 * The public types of the job queue (`balsa/queue`), in one file per concept. The user guide is
 * docs/guide/queues.md.
 */
export type * from './call-options.ts';
export type * from './job.ts';
export type * from './metrics.ts';
export type * from './new-job.ts';
export type * from './queue.ts';
export type * from './schedule.ts';
export type * from './stored-job.ts';
export type * from './worker.ts';
