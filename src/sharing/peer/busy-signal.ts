/**
 * Lets processes sleep while another one opens or closes the directory.
 *
 * That one listens on the socket `busy` meanwhile, and keeps each connection until it has finished.
 * If it dies, the kernel closes them. Either way the others wake up at once, and need not poll.
 */
import type { Connection } from '../../base/system/system.js';
import { sleep } from '../../base/time/clock.js';
import type { SocketFolder } from '../socket/socket-folder.js';

export const busyName = 'busy';
/** The thread of that process may be blocked while its gateway serves. */
const sleepMsMax = 2_000;

/** Only the holder of the lock of the folder may call it. Without a socket, the others poll. */
export async function showBusy(folder: SocketFolder): Promise<Disposable> {
  const sleepers = new Set<Connection>();
  const keep = (socket: Connection): void => {
    sleepers.add(socket);
    socket.on('error', () => {}).on('close', () => sleepers.delete(socket));
    socket.resume();
  };
  const listener = await folder.listen(busyName, keep).catch(() => undefined);
  const end = (): void => {
    exit[Symbol.dispose]();
    folder.removeWithDrafts(busyName);
    listener?.[Symbol.dispose]();
    for (const socket of sleepers) socket.destroy();
  };
  const exit = folder.system.atExit('stop', end);
  return { [Symbol.dispose]: end };
}

/** Resolves to false at once if no process is busy. Never rejects. */
export async function sleepWhileBusy(folder: SocketFolder, signal?: AbortSignal): Promise<boolean> {
  const socket = await folder.connect(busyName).catch(() => undefined);
  if (socket === undefined) return false;
  const until = new Promise<void>((resolve) => socket.once('close', resolve).resume());
  await sleep(folder.system.clock, sleepMsMax, { until, ...(signal && { signal }) });
  socket.destroy();
  return true;
}
