/**
 * Sets the global fast-check seed. The runner loads this first, so that no property runs unseeded.
 */
import * as fc from 'fast-check';
import { propertySeed } from '../support/seeds.ts';

fc.configureGlobal({ seed: propertySeed() });
