/**
 * Improves the error messages of the Node.js permission model (`--permission`), which do not always
 * say which flag would allow the denied operation.
 */

const flags: Readonly<Record<string, string>> = {
  FileSystemRead: '--allow-fs-read',
  FileSystemWrite: '--allow-fs-write',
  WorkerThreads: '--allow-worker',
};

/**
 * Returns an error's message. If the permission model denied the operation, the message names the
 * flag that allows it.
 */
export function messageWithFlag(error: unknown): string {
  const { code, message = String(error), permission, resource } = Object(error);
  if (code !== 'ERR_ACCESS_DENIED') return message;
  const flag = flags[permission];
  if (flag === undefined)
    return `${message} No flag allows this operation. Start Node.js without --permission.`;
  const what = resource && flag !== '--allow-worker' ? `access to ${resource}` : 'this operation';
  return `The Node.js permission model denied ${what}. Start Node.js with ${flag}.`;
}
