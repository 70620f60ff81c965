/**
 * Finds the user's code in stack traces for `simulate`, by skipping the frames of Node.js, balsa
 * and installed packages.
 *
 * `callSiteOf` identifies the source line that made a store call, which error messages show and
 * which the fault generator uses to tell calls apart. The other functions extract and format the
 * user's frames for error messages.
 */

/** A location in the application's source. All calls from the same location share one object. */
export interface CallSite {
  /** An id that is unique among the call sites in this thread. */
  readonly id: number;
  /**
   * The file and line, such as `shop.js:12`, or `undefined` if the stack has no application frame.
   */
  readonly line: string | undefined;
  /**
   * The application's stack frames at the first call from this location, each preceded by a line
   * break.
   */
  readonly frames: string;
  /** Whether the application made the call itself, and not through balsa or a library. */
  readonly isDirect: boolean;
}

type Entry = (...args: never[]) => unknown;

/** A stack depth that is enough to get past the frames of balsa and an adapter. */
const framesMax = 16;
/** A stack depth that is enough to get past the frames of a large library, such as SQLite. */
const deepFramesMax = 100;
/** The number of frames that a message shows. */
const shownFrames = 3;
/**
 * The size limit of the call site cache. Code that is generated at run time can have any number of
 * locations.
 */
const sitesMax = 10_000;

const framePattern = /\n {4}at .*:\d+:\d+\)?/g;

const sites = new Map<string, CallSite>();
let lastId = 0;
let ownDirectories: readonly string[] | undefined;

/** Returns the location from which the application called the function `entry`. */
export function callSiteOf(entry: Entry): CallSite {
  // Formatting a stack costs more than a store call, so each location is formatted only once.
  // A library's calls are told apart by the library's own location as well.
  const [caller] = framesOf(entry, 1);
  const frame = isOfApplication(caller) ? caller : framesOf(entry, framesMax).find(isOfApplication);
  const key = `${placeOf(caller)} ${caller === frame ? '' : placeOf(frame)}`;
  let site = sites.get(key);
  if (site === undefined) {
    if (sites.size === sitesMax) sites.clear();
    lastId += 1;
    const stack = String(capture(entry, Error.prepareStackTrace));
    site = { id: lastId, isDirect: caller === frame, ...describe(stack) };
    sites.set(key, site);
  }
  return site;
}

/** The part of a stack that a user needs to see. */
export interface UserStack {
  /** The frames of the user's code, innermost first. */
  readonly frames: readonly string[];
  /** Whether the innermost frame outside balsa and Node.js belongs to an installed package. */
  readonly isInLibrary: boolean;
}

/** Captures the user's frames in the current stack. */
export function currentStack(): UserStack {
  const stack = String(capture(currentStack, Error.prepareStackTrace, deepFramesMax));
  const innermost = stack.match(framePattern)?.find((frame) => !isPlatformFile(frame)) ?? '';
  return {
    frames: userFramesOf({ stack }).filter((frame) => !frame.startsWith('async ')),
    isInLibrary: !isApplicationFile(innermost),
  };
}

/** Returns the frames of the user's code in an error's stack, such as `pay (/app/shop.js:12:5)`. */
export function userFramesOf({ stack }: { readonly stack?: unknown }): string[] {
  const [, ...frames] = describe(String(stack)).frames.split('\n    at ');
  // The `async` frames at the end of a stack only lead back to the call of `simulate`.
  return frames.filter((frame, at) => at === 0 || !frame.startsWith('async '));
}

/** Formats the innermost frames for a message. Each line starts with a line break. */
export function framesText(event: string, frames: readonly string[]): string {
  return frames
    .slice(0, shownFrames)
    .map((frame, at) => (at === 0 ? `\n${event} at ${frame}` : `\n  called from ${frame}`))
    .join('');
}

function framesOf(entry: Entry, depth: number): NodeJS.CallSite[] {
  const frames = capture(entry, (_, raw) => raw, depth);
  return Array.isArray(frames) ? frames : [];
}

function isOfApplication(frame: NodeJS.CallSite | undefined): boolean {
  return isApplicationFile(frame?.getFileName() ?? 'node:');
}

function placeOf(frame: NodeJS.CallSite | undefined): string {
  return `${frame?.getFileName()} ${frame?.getPosition()}`;
}

function describe(stack: string): Pick<CallSite, 'line' | 'frames'> {
  const frames = (stack.match(framePattern) ?? []).filter(isApplicationFile);
  const line = /(?<![^/\\( ])([^/\\( ]+:\d+):\d+\)?$/.exec(frames[0] ?? '')?.[1];
  return { line, frames: frames.join('') };
}

function isApplicationFile(file: string): boolean {
  return !file.includes('node_modules') && !isPlatformFile(file);
}

/** Whether the file belongs to Node.js or to balsa. */
function isPlatformFile(file: string): boolean {
  ownDirectories ??= findOwnDirectories();
  return /(?:^|[( ])node:/.test(file) || ownDirectories.some((folder) => file.includes(folder));
}

/**
 * Returns balsa's `src` directory, both as loaded and as a source map reports it. It may be outside
 * `node_modules`.
 */
function findOwnDirectories(): string[] {
  const [frame] = capture(capture, (_, raw) => raw) as NodeJS.CallSite[];
  const [, line = ''] = String(capture(capture, Error.prepareStackTrace)).split('\n');
  const files = [frame?.getFileName?.() ?? '', line.replace(/^.*?\(/, '')];
  return files.flatMap((file) => /^(?:file:\/\/)?(.*[/\\]src[/\\])/.exec(file)?.[1] ?? []);
}

/**
 * Captures up to `depth` frames of the stack, starting at the caller of `entry`. `prepare`
 * determines the form of the result: text or raw V8 call sites.
 */
function capture(
  entry: Entry,
  prepare: typeof Error.prepareStackTrace,
  depth = framesMax,
): unknown {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const holder: { stack?: unknown } = {};
  Reflect.set(Error, 'stackTraceLimit', depth);
  Reflect.set(Error, 'prepareStackTrace', prepare);
  try {
    Error.captureStackTrace(holder, entry);
    return holder.stack;
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}
