/** The permission model of Node.js. Its errors do not always say how to allow what it refuses. */

const flags: Readonly<Record<string, string>> = {
  FileSystemRead: '--allow-fs-read',
  FileSystemWrite: '--allow-fs-write',
  WorkerThreads: '--allow-worker',
};

/** The message of an error. If the permission model has refused something, it names the flag. */
export function messageWithFlag(error: unknown): string {
  const { code, message = String(error), permission, resource } = Object(error);
  const flag = code === 'ERR_ACCESS_DENIED' ? flags[permission] : undefined;
  if (flag === undefined) return message;
  const value = resource && flag !== '--allow-worker' ? `=${resource}` : '';
  return `the permission model refuses this; start Node.js with ${flag}${value}`;
}
