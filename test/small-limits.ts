/** Tiny internal bounds, drawn from a seed. */
export { drawLimits, type SmallValues } from '../src/lab/sim/swarm/draw-limits.js';
