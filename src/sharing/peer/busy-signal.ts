/**
 * Lets the processes that share a store wait, without polling, while one of them opens or closes
 * the data directory.
 *
 * The busy process listens on a socket named `busy`, and keeps every connection open until it has
 * finished. If it dies, the kernel closes the connections. Either way, the waiting processes wake
 * up immediately.
 */
import type { Connection } from '../../base/system/system.ts';
import { sleep } from '../../base/time/clock.ts';
import type { SocketFolder } from '../socket/socket-folder.ts';

export const busyName = 'busy';
/**
 * The longest wait. The busy process's thread may be blocked even though another of its threads is
 * already accepting clients.
 */
const sleepMsMax = 2_000;

/**
 * Marks this process as busy until the result is disposed. The caller must hold the lock on the
 * socket directory. If the socket cannot be created, the other processes poll instead.
 */
export async function signalBusy(folder: SocketFolder): Promise<Disposable> {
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

/**
 * Waits while another process is busy, for at most `sleepMsMax`, and resolves to true. Resolves to
 * false immediately if no process is busy. Never rejects.
 */
export async function sleepWhileBusy(folder: SocketFolder, signal?: AbortSignal): Promise<boolean> {
  const socket = await folder.connect(busyName).catch(() => undefined);
  if (socket === undefined) return false;
  const until = new Promise<void>((resolve) => socket.once('close', resolve).resume());
  await sleep(folder.system.clock, sleepMsMax, { until, ...(signal && { signal }) });
  socket.destroy();
  return true;
}
