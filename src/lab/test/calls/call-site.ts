/** Finds the line of the program that has made a call. */

/** A place in the program. All calls from one place share the object. */
export interface CallSite {
  /** Differs from that of every other place in this thread. */
  readonly id: number;
  /** `shop.js:12`. Absent if the stack has no line of the program. */
  readonly line: string | undefined;
  /** The frames of the program in the first call from there, each after a line break. */
  readonly frames: string;
}

type Entry = (...args: never[]) => unknown;

/** Enough to get past the frames of balsa and of an adapter. */
const framesMax = 16;
/** Enough to get past the frames of a large library, such as SQLite. */
const deepFramesMax = 100;
/** The number of frames that a message shows. */
const shownFrames = 3;
/** Code that is made while it runs could have any number of places. */
const sitesMax = 10_000;

const framePattern = /\n {4}at .*:\d+:\d+\)?/g;

const sites = new Map<string, CallSite>();
let lastId = 0;
let ownFolders: readonly string[] | undefined;

/** `entry` is the function that the program has called. */
export function callSiteOf(entry: Entry): CallSite {
  // Formatting a stack takes longer than a call, so each place is formatted once.
  const frame = frameOf(entry, 1) ?? frameOf(entry, framesMax);
  const key = `${frame?.getFileName()} ${frame?.getPosition()}`;
  let site = sites.get(key);
  if (site === undefined) {
    if (sites.size === sitesMax) sites.clear();
    lastId += 1;
    site = { id: lastId, ...describe(String(capture(entry, Error.prepareStackTrace))) };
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

export function currentStack(): UserStack {
  const stack = String(capture(currentStack, Error.prepareStackTrace, deepFramesMax));
  const innermost = stack.match(framePattern)?.find((frame) => !isOfPlatform(frame)) ?? '';
  return {
    frames: userFramesOf({ stack }).filter((frame) => !frame.startsWith('async ')),
    isInLibrary: !isOfProgram(innermost),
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

function frameOf(entry: Entry, depth: number): NodeJS.CallSite | undefined {
  const frames = capture(entry, (_, raw) => raw, depth);
  if (!Array.isArray(frames)) return undefined;
  return frames.find((one: NodeJS.CallSite) => isOfProgram(one.getFileName() ?? 'node:'));
}

function describe(stack: string): Omit<CallSite, 'id'> {
  const frames = (stack.match(framePattern) ?? []).filter(isOfProgram);
  const line = /(?<![^/\\( ])([^/\\( ]+:\d+):\d+\)?$/.exec(frames[0] ?? '')?.[1];
  return { line, frames: frames.join('') };
}

function isOfProgram(file: string): boolean {
  return !file.includes('node_modules') && !isOfPlatform(file);
}

/** Whether the file belongs to Node.js or to balsa. */
function isOfPlatform(file: string): boolean {
  ownFolders ??= findOwnFolders();
  return /(?:^|[( ])node:/.test(file) || ownFolders.some((folder) => file.includes(folder));
}

/** The folder `src` of balsa, as it is and after a source map. It may be outside `node_modules`. */
function findOwnFolders(): string[] {
  const [frame] = capture(capture, (_, raw) => raw) as NodeJS.CallSite[];
  const [, line = ''] = String(capture(capture, Error.prepareStackTrace)).split('\n');
  const files = [frame?.getFileName?.() ?? '', line.replace(/^.*?\(/, '')];
  return files.flatMap((file) => /^(?:file:\/\/)?(.*[/\\]src[/\\])/.exec(file)?.[1] ?? []);
}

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
