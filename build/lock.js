/** One build at a time: the processes of several tests may ask for the package at once. */
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** No build takes so long. Another process has got the id of one that was killed. */
const ageMaxMs = 300_000;

/**
 * @param {string} folder
 * @param {string} pid
 */
function isHeld(folder, pid) {
  try {
    return (
      process.kill(Number(pid), 0) && Date.now() - statSync(`${folder}/${pid}`).mtimeMs < ageMaxMs
    );
  } catch {
    return false;
  }
}

/**
 * A process writes a file with its id, and has the lock if it then finds none of a living other.
 * @param {string} folder
 * @returns {Promise<void>}
 */
export async function lockUntilExit(folder) {
  const own = String(process.pid);
  const release = () => rmSync(`${folder}/${own}`, { force: true });
  mkdirSync(folder, { recursive: true });
  process.on('exit', release);
  for (;;) {
    writeFileSync(`${folder}/${own}`, '');
    if (!readdirSync(folder).some((pid) => pid !== own && isHeld(folder, pid))) return;
    release();
    await sleep(50 + 100 * Math.random());
  }
}
