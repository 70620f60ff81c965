/** Provides a way for a transaction's callback to act as an unrelated, concurrent caller. */
export { outside as elsewhere } from '../../src/api/call-context.js';
