/** The permission model of Node.js. Its errors do not always say how to allow what it refuses. */

const flags: Readonly<Record<string, string>> = {
  FileSystemRead: '--allow-fs-read',
  FileSystemWrite: '--allow-fs-write',
  WorkerThreads: '--allow-worker',
};

/** The message of an error. If the permission model has refused something, it names the flag. */
export function messageWithFlag(error: unknown): string {
  const { code, message = String(error), permission, resource } = Object(error);
  if (code !== 'ERR_ACCESS_DENIED') return message;
  const flag = flags[permission];
  if (flag === undefined) return `${message} No flag allows it; start Node.js without --permission`;
  const what = resource && flag !== '--allow-worker' ? resource : 'this';
  return `the permission model refuses ${what}; start Node.js with ${flag}`;
}
