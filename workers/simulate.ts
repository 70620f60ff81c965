/**
 * Worker thread entry point for the pool behind `balsa sim`. Each task runs the deterministic
 * cluster simulation for a range of seeds, and returns a report for each, stopping at the first
 * violation.
 */
export { runSeeds as default } from '../src/lab/sim/simulation.ts';
