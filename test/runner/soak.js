/** Runs ava with `BALSA_SOAK=1`. The shell of Windows cannot set a variable before a command. */
import { spawnSync } from 'node:child_process';

const words = ['node_modules/ava/entrypoints/cli.js', ...process.argv.slice(2)];
const env = { ...process.env, BALSA_SOAK: '1' };
process.exitCode = spawnSync(process.execPath, words, { env, stdio: 'inherit' }).status ?? 1;
