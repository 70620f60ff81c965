/** The compiler deletes nothing, so a test that was moved or removed would stay in dist/. */
import { rmSync } from 'node:fs';

rmSync('dist/test', { recursive: true, force: true });
