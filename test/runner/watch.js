/** In watch mode, ava loads this file into each process, because the source may have changed. */
import { removeOldPackage } from './package-age.js';

removeOldPackage();
