/** The runner loads this before any test, so no property runs without a seed. */
import fc from 'fast-check';
import { propertySeed } from '../support/seeds.js';

fc.configureGlobal({ seed: propertySeed() });
