/**
 * Describes the differences between operating systems as a table of capabilities.
 *
 * Other code checks a capability in `platform` and never the name of the operating system. It also
 * reads the capability at the point of use, so that tests can substitute the values of another
 * system.
 */

export interface Platform {
  /** The name of the operating system, for files and records that are valid on only one system. */
  readonly name: NodeJS.Platform;

  /**
   * Whether an open file blocks changes to its name. On Windows, any program that has a file open
   * can make renaming or deleting it fail, and a deleted file may keep its name until it is closed.
   */
  readonly openFilesHoldNames: boolean;
  /**
   * The mode in which a directory is opened for fsync. Windows flushes only handles that are open
   * for writing.
   */
  readonly folderSyncMode: 'r' | 'r+';
  /**
   * Whether `stat` and `fstat` report the same device for a file. On Windows 11 with libuv 1.49 and
   * 1.50, they do not.
   */
  readonly statReportsDevice: boolean;
  /** Whether the usual file systems are case-insensitive. */
  readonly ignoresCase: boolean;
  /**
   * How to detect that a disk is local. On Linux, `statfs` types are fixed numbers. On other Unix
   * systems, a type can only be compared with that of `/`. Windows has no types, but network paths
   * are recognizable.
   */
  readonly detectsLocalDisksBy: 'fixed-type' | 'type-of-root' | 'path';
  /** Whether `open` can acquire a file lock, as on macOS and the BSDs. */
  readonly locksAtOpen: boolean;
  /** Whether the temporary file cleaner (systemd-tmpfiles) skips files that have the sticky bit. */
  readonly sparesStickyFiles: boolean;
  /**
   * What to watch in order to detect that a file was deleted. Only Linux can watch a socket file
   * itself. Windows can watch only directories, but it then reports every write to a log in them
   * and prevents them from being renamed.
   */
  readonly watches: 'file' | 'folder' | 'nothing';

  /**
   * Whether local sockets are files in a directory. Windows uses named pipes instead, which any
   * user can list and connect to, and which disappear when their process exits.
   */
  readonly hasSocketFiles: boolean;
  /**
   * Whether `/proc/self/fd` provides a short path to an open directory, provided that /proc is
   * mounted.
   */
  readonly hasDescriptorPaths: boolean;

  /**
   * Whether the system has signals and process groups. On Windows, `kill` terminates a single
   * process without running a handler, and the console itself delivers Ctrl-C to all of its
   * processes.
   */
  readonly hasSignals: boolean;
  /** The shell whose quoting rules apply to commands shown in messages. */
  readonly shell: 'sh' | 'cmd';
  /** The command that opens an HTML file in a browser. */
  readonly opener: readonly [string, ...string[]];
}

export function platformOf(name: NodeJS.Platform): Platform {
  const [isLinux, isMac, isWindows] = [name === 'linux', name === 'darwin', name === 'win32'];
  return {
    name,
    openFilesHoldNames: isWindows,
    folderSyncMode: isWindows ? 'r+' : 'r',
    statReportsDevice: !isWindows,
    ignoresCase: isWindows || isMac,
    detectsLocalDisksBy: isLinux ? 'fixed-type' : isWindows ? 'path' : 'type-of-root',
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
