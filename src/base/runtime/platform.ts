/**
 * What differs between operating systems. Code asks for a fact, and never for the name of a system.
 * It reads the fact when it needs it, so a test can put those of another system in their place.
 */

export interface Platform {
  /** For files and records that are valid on one system only. */
  readonly name: NodeJS.Platform;

  /**
   * Whether an open file blocks its name. On Windows, any program that has a file open can make its
   * renaming or removal fail, and a removed file may keep its name until it is closed.
   */
  readonly openFilesHoldNames: boolean;
  /** How a folder is opened for a sync. Windows flushes only what is open for writing. */
  readonly folderSyncMode: 'r' | 'r+';
  /** Whether `stat` and `fstat` give one device. With libuv 1.49 and 1.50, Windows 11 does not. */
  readonly statTellsDevice: boolean;
  /** Whether its usual file systems take `a` and `A` for one name. */
  readonly ignoresCase: boolean;
  /**
   * What shows that a disk is local. The types of `statfs` are fixed numbers on Linux, and
   * elsewhere only compare with that of `/`. Windows has none, but a network path looks different.
   */
  readonly tellsDisksBy: 'fixed-type' | 'type-of-root' | 'path';
  /** Whether `open` can take a lock, as on macOS and the BSDs. */
  readonly locksAtOpen: boolean;
  /** Whether the cleaner of temporary files, systemd-tmpfiles, spares those with the sticky bit. */
  readonly sparesStickyFiles: boolean;
  /**
   * What to watch for the removal of a file. Only Linux can watch a socket. Windows watches only
   * folders, reports each write to a log there, and forbids their renaming meanwhile.
   */
  readonly watches: 'file' | 'folder' | 'nothing';

  /**
   * Whether a socket is a file in a folder. Windows has named pipes instead. Every user can list
   * them and connect to them, and they go with their process.
   */
  readonly hasSocketFiles: boolean;
  /** Whether `/proc/self/fd` gives an open folder a short path, where /proc is mounted. */
  readonly hasDescriptorPaths: boolean;

  /**
   * Whether it has signals and process groups. On Windows, `kill` ends one process without calling
   * a handler, and the console itself gives Ctrl-C to all its processes.
   */
  readonly hasSignals: boolean;
  /** The shell for which a command in a message is quoted. */
  readonly shell: 'sh' | 'cmd';
  /** The command that opens an address in a browser. */
  readonly opener: readonly [string, ...string[]];
}

export function platformOf(name: NodeJS.Platform): Platform {
  const [isLinux, isMac, isWindows] = [name === 'linux', name === 'darwin', name === 'win32'];
  return {
    name,
    openFilesHoldNames: isWindows,
    folderSyncMode: isWindows ? 'r+' : 'r',
    statTellsDevice: !isWindows,
    ignoresCase: isWindows || isMac,
    tellsDisksBy: isLinux ? 'fixed-type' : isWindows ? 'path' : 'type-of-root',
    locksAtOpen: isMac || name.endsWith('bsd'),
    sparesStickyFiles: isLinux,
    watches: isLinux ? 'file' : isWindows ? 'nothing' : 'folder',
    hasSocketFiles: !isWindows,
    hasDescriptorPaths: isLinux,
    hasSignals: !isWindows,
    shell: isWindows ? 'cmd' : 'sh',
    opener: isWindows ? ['rundll32', 'url.dll,FileProtocolHandler'] : [isMac ? 'open' : 'xdg-open'],
  };
}

export const platform: Platform = platformOf(process.platform);
