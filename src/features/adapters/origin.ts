/**
 * Distinguishes an adapter that a hot reload has recreated from a second, unrelated adapter, by
 * comparing the stack traces of their creation. `namespace-claim.ts` allows only the former to
 * reuse the default namespace.
 *
 * A reload evaluates a module again, and the module creates its adapter again. The call site does
 * not show this: an edit moves it, and a loop or a helper function creates two adapters at one
 * site. So an `Origin` records which evaluation of its module each stack frame belongs to:
 *
 *     any module whose text was edited        has a new script hash
 *     an ES module                            can only be evaluated again under a new URL
 *     a CommonJS module                       has a new entry in `require.cache`
 *     a module that Vite or a bundler loads   has none of these, so the same stack counts as a
 *                                             reload if it does not follow synchronously
 */
import Module from 'node:module';
import { inMicrotask } from '../../base/runtime/promises.js';

export interface Origin {
  /** The frames of the stack down to the nearest module loader, innermost first. */
  readonly frames: readonly Frame[];
  /**
   * Identifies a synchronous run of code: origins captured without an `await` in between share this
   * object.
   */
  readonly run: object;
  /** The position of each caller, including asynchronous ones, down to a module's top level. */
  readonly callers: readonly string[];
  /** Whether the stack begins at the top level of a module, and so not in a request handler. */
  readonly isStartup: boolean;
}

interface Frame {
  /** The module's name, which stays the same when it is reloaded. */
  readonly module: string;
  readonly url: string;
  readonly hash: string | undefined;
  readonly position: string;
  /** Identifies the module's evaluation. `undefined` if Node.js did not load the module itself. */
  readonly evaluation: unknown;
}

/** A stack depth that is enough to get past a framework and the application's helper functions. */
const framesMax = 30;
const bundlerFunction =
  /^(?:__webpack_require__|__require|instantiateModule|getOrInstantiateModule)/;

let run: object | undefined;

/** Captures the origin of the current call of `entry`. */
export function originOf(entry: object): Origin {
  if (run === undefined) {
    run = {};
    void inMicrotask(() => {
      run = undefined;
    });
  }
  const sites = stackOf(entry);
  const loader = sites.findIndex((site, at) => isLoader(site, sites[at - 1]));
  const isBundled = sites.some((site) => bundlerFunction.test(site.getFunctionName() ?? ''));
  const own = sites.slice(0, loader < 0 ? undefined : loader).filter((site) => urlOf(site) !== '');
  const application = sites.filter((site) => !/^(?:node:|$)/.test(urlOf(site)));
  const body = application.findIndex(isModuleBody);
  const callers = body < 0 ? application : application.slice(0, body + 1);
  return {
    frames: own.map((site) => frameOf(site, { isBundled })),
    run,
    callers: callers.map((site) => `${urlOf(site)}:${positionOf(site)}`),
    isStartup: body >= 0,
  };
}

/** Whether `next` comes from a new evaluation of a module that `earlier` came from. */
export function isReload(earlier: Origin, next: Origin): boolean {
  const isRenewed = (frame: Frame): boolean => {
    const before = earlier.frames.filter(({ module }) => module === frame.module);
    return before.length > 0 && !before.some((old) => isSameScript(old, frame));
  };
  if (next.frames.some(isRenewed)) return true;
  if (earlier.run === next.run || earlier.frames.length !== next.frames.length) return false;
  const isSameStack = next.frames.every(({ module, position, hash }, at) => {
    const old = earlier.frames[at] as Frame;
    // Without script hashes, as in Bun, a moved call may be the result of an edit.
    return old.module === module && (old.position === position || hash === undefined);
  });
  return isSameStack && next.frames.some(({ evaluation }) => evaluation === undefined);
}

/** Returns the innermost position in the application's own code, for an error message. */
export function placeOf({ frames }: Origin): string | undefined {
  const frame = frames.find(({ url }) => !/^node:|node_modules/.test(url));
  return frame && `${frame.url}:${frame.position}`;
}

function isSameScript(one: Frame, other: Frame): boolean {
  return one.url === other.url && one.hash === other.hash && one.evaluation === other.evaluation;
}

/** Whether a frame belongs to a module loader or bundler, rather than to the module's own code. */
function isLoader(site: NodeJS.CallSite, inner: NodeJS.CallSite | undefined): boolean {
  if (site.isAsync?.() || bundlerFunction.test(site.getFunctionName() ?? '')) return true;
  if (inner?.isEval() && !site.isEval() && urlOf(site) !== '') return true;
  return /^node:(?:vm|internal\/)/.test(urlOf(site));
}

function frameOf(site: NodeJS.CallSite, { isBundled }: { readonly isBundled: boolean }): Frame {
  const url = urlOf(site);
  const isNative = !isBundled && !site.isEval();
  const loaded = /^(?:file|node):/.test(url) ? url : Object(Module)._cache?.[url];
  return {
    module: moduleOf(url),
    url,
    hash: site.getScriptHash?.() || undefined,
    position: positionOf(site),
    evaluation: isNative ? loaded : undefined,
  };
}

function positionOf(site: NodeJS.CallSite): string {
  return `${site.getLineNumber()}:${site.getColumnNumber()}`;
}

function isModuleBody(site: NodeJS.CallSite): boolean {
  if (site.getFunctionName()) return false;
  return site.getEnclosingLineNumber?.() === 1 && site.getEnclosingColumnNumber?.() === 1;
}

function moduleOf(url: string): string {
  // Next.js evaluates a module once for each of its layers, and in chunks whose names change.
  if (/[/\\]\.next[/\\]/.test(url)) return '.next';
  return url.replace(/[?#].*|(?<=^webpack-internal:\/+)\(.*?\)/g, '');
}

/** Returns `''` for a built-in function such as `Array.map`. */
function urlOf(site: NodeJS.CallSite): string {
  return site.getScriptNameOrSourceURL?.() || site.getFileName() || (site.isEval() ? 'eval' : '');
}

function stackOf(entry: object): readonly NodeJS.CallSite[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const holder: { stack?: unknown } = {};
  Reflect.set(Error, 'stackTraceLimit', framesMax);
  Reflect.set(Error, 'prepareStackTrace', (_: unknown, sites: unknown) => sites);
  try {
    Error.captureStackTrace(holder, entry as () => void);
    return Array.isArray(holder.stack) ? holder.stack : [];
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}
