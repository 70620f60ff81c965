/** `npm run surface`: adds new public names to surface.txt. It never removes one. */
import { writeFileSync } from 'node:fs';
import { compareSurface, listFile } from './surface.ts';

const { gone, unlisted, merged } = await compareSurface();
writeFileSync(listFile, `${merged.join('\n')}\n`);
for (const name of unlisted) process.stdout.write(`added: ${name}\n`);
for (const name of gone) process.stderr.write(`gone, and still listed: ${name}\n`);
if (gone.length > 0) process.exitCode = 1;
