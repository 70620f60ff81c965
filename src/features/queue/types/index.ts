/**
 * The public types of the job queue (`balsa/queue`), in one file per concept. The user guide is
 * docs/guide/queues.md.
 */
export type * from './aliases.js';
export type * from './call-options.js';
export type * from './job.js';
export type * from './metrics.js';
export type * from './new-job.js';
export type * from './queue.js';
export type * from './schedule.js';
export type * from './stored-job.js';
export type * from './worker.js';
