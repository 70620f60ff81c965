/**
 * Finds the inputs of a custom state machine: the modules that it loads, and the files and variables
 * that they read while they load. `machine-identity.ts` computes the identity of the code from these.
 *
 * The state machine is loaded in a throwaway thread. On any other thread, a module that something
 * else has already imported would not load again, and what it depends on would go unnoticed.
 */
import type { Inheritance } from '../../actor/supervisor/preloads.ts';
import { runTrial } from '../../actor/supervisor/trial-thread.ts';

/** What a state machine depends on once it has been created. Structured-cloneable. */
export interface MachineInputs {
  /** The paths of its modules. Its own comes first. */
  readonly modules: readonly string[];
  /** The paths of the other files that they read. */
  readonly files: readonly string[];
  /**
   * The variables that it reads, as `env:NAME`, `global:NAME`, `data:KEY` or `process:argv`. A file
   * that it reads but also changes on every load is a variable too, as `file:PATH`.
   */
  readonly variables: readonly string[];
  /** The built-in modules that they import, such as `node:fs`. Absent without module hooks. */
  readonly builtins?: readonly string[];
  /** Whether the state machine threw while loading, so that only its static imports are complete. */
  readonly isPartial: boolean;
  /** The result of `codeOf`, if the files may have changed since this thread imported them. */
  readonly code?: number;
}

/** Resolves to `undefined` if a new thread cannot even resolve and parse the modules. */
export async function probeMachine(
  url: string,
  trial: { readonly inheritance: Inheritance; readonly timeoutMs: number },
): Promise<MachineInputs | undefined> {
  const probe = (): Promise<MachineInputs | undefined> =>
    runTrial(`const url = ${JSON.stringify(url)};${probeSource}`, trial).then(
      (inputs) => inputs as MachineInputs,
      // If the module is at fault, the nodes report that.
      () => undefined,
    );
  const first = await probe();
  // A file that only the first load writes, such as a cache, is an input of every later load.
  return first && ownFilesOf(first).length > 0 ? await probe() : first;
}

/** Returns the paths of the files that the state machine changes and reads on every load. */
export function ownFilesOf({ variables }: MachineInputs): string[] {
  return variables.filter((one) => one.startsWith('file:')).map((one) => one.slice('file:'.length));
}

/**
 * The code of the throwaway thread. It is text, so that bundlers and coverage tools leave it alone.
 *
 * Every read counts that happens in the asynchronous context of the state machine's import, except
 * while a loader such as tsx resolves, reads or compiles a module. The context leaves out what the
 * timers of a preload read meanwhile. Bun has no module hooks, but lists ES modules in
 * `require.cache` too. Its loader is native, so every read counts there.
 *
 * A module that needs the application's thread throws here, but only after all static imports have
 * been resolved. An error before that point leaves a list that depends on timing, which is useless.
 */
const probeSource = `
  const [fs, module, threads, { fileURLToPath, pathToFileURL }, { resolve }, { AsyncLocalStorage }] =
    ['fs', 'module', 'worker_threads', 'url', 'path', 'async_hooks'].map((name) => process.getBuiltinModule('node:' + name));
  const loader = module.createRequire(process.execPath);
  const { cache } = loader;
  const preloaded = new Set(Object.keys(cache));
  const [modules, builtins, loaded, reads] = [new Set(), new Set(), new Set(), []];
  const nameOf = (name) => (name?.startsWith('file:') ? fileURLToPath(name) : name);
  let [loaderDepth, isPartial] = [0, false];
  const inLoader = (next, ...given) => {
    loaderDepth += 1;
    try { return next(...given); } finally { loaderDepth -= 1; }
  };
  module.registerHooks?.({
    resolve(specifier, context, next) {
      const found = inLoader(next, specifier, context);
      const parent = nameOf(context.parentURL);
      const isLoaders = loaderDepth > 0 || (preloaded.has(parent) && !modules.has(parent));
      if (!isLoaders) (module.isBuiltin(found.url) ? builtins : modules).add(nameOf(found.url));
      return found;
    },
    load(name, context, next) {
      loaded.add(nameOf(name));
      return inLoader(next, name, context);
    },
  });

  // A CommonJS loader runs inside load(), and calls _compile() to run the module's own code.
  const { load, _compile } = module.prototype;
  if (module.registerHooks) Object.assign(module.prototype, {
    load(...given) { return inLoader(() => load.apply(this, given)); },
    _compile(...given) {
      const outer = loaderDepth;
      loaderDepth = 0;
      try { return _compile.apply(this, given); } finally { loaderDepth = outer; }
    },
  });
  // Node.js would read the source maps in _compile().
  process.setSourceMapsEnabled(false);

  const context = new AsyncLocalStorage();
  const observed = (call) => context.run(true, call);
  const note = (kind, name) => {
    const isOfMachine = loaderDepth === 0 && (context.getStore() || !module.registerHooks);
    if (isOfMachine && typeof name === 'string') reads.push([kind, name]);
  };
  const watch = (kind, object) => new Proxy(object, {
    get: (target, name) => (note(kind, name), target[name]),
    has: (target, name) => (note(kind, name), name in target),
    ...(kind === 'env' && { set: (target, name, value) => Reflect.set(target, name, value) }),
  });
  const watchCalls = (kind, object, method, inputOf) => {
    const call = object[method];
    object[method] = Object.assign(function (...given) {
      note(kind, inputOf(...given));
      return call.apply(this, given);
    }, call);
  };
  const watchProperty = (kind, object, name, value = object[name]) => Reflect.defineProperty(object, name, {
    get: () => (note(kind, name), value),
    set: (assigned) => void (value = assigned),
  });
  const pathOf = (file) => (typeof file === 'string' ? resolve(file) : nameOf(file?.href));
  const isRegular = (path) => {
    try { const stats = fs.statSync(path); return stats.isFile() && stats.size > 0; } catch { return false; }
  };
  process.env = watch('env', process.env);
  watchProperty('process', process, 'argv');
  Reflect.setPrototypeOf(globalThis, watch('global', Object.getPrototypeOf(globalThis)));
  for (const [name, { value, enumerable }] of Object.entries(Object.getOwnPropertyDescriptors(globalThis))) {
    const isSetting = enumerable && typeof value !== 'function' && ![undefined, globalThis, process].includes(value);
    if (isSetting) watchProperty('global', globalThis, name);
  }
  // A write is compared with what was read, because other nodes may be changing the file too.
  const [{ readFileSync }, contents, changed] = [fs, new Map(), new Set()];
  const readPathOf = (file) => {
    const path = pathOf(file);
    if (loaderDepth > 0 || contents.has(path) || !isRegular(path)) return path;
    try { contents.set(path, readFileSync(path)); } catch {}
    return path;
  };
  const noteWrite = (method) => (file, data) => {
    const path = pathOf(file);
    const isPlain = method === 'writeFile' && (typeof data === 'string' || data instanceof Uint8Array);
    if (!isPlain || !contents.get(path)?.equals(Buffer.from(data))) changed.add(path);
  };
  for (const method of ['writeFile', 'appendFile']) {
    for (const [object, name] of [[fs, method], [fs, method + 'Sync'], [fs.promises, method]]) {
      watchCalls('write', object, name, noteWrite(method));
    }
  }
  watchCalls('data', threads, 'getEnvironmentData', String);
  for (const method of ['readFileSync', 'readFile', 'createReadStream']) watchCalls('file', fs, method, readPathOf);
  watchCalls('file', fs.promises, 'readFile', readPathOf);
  module.syncBuiltinESMExports();

  const uncaught = new Promise((_, reject) => process.on('uncaughtException', reject));
  try {
    const exported = await Promise.race([observed(() => import(url)), uncaught]);
    const made = observed(exported.createStateMachine ?? exported.default?.createStateMachine);
    made?.catch?.(() => {});
  } catch (error) {
    const isUnlinked = /^ERR_(MODULE_NOT_|PACKAGE_|UNKNOWN_FILE_|UNSUPPORTED_)/.test(error?.code);
    if (isUnlinked || error instanceof SyntaxError || !module.registerHooks) throw error;
    isPartial = true;
  }
  if (module.registerHooks === undefined) {
    modules.add(url.startsWith('file:') ? loader.resolve(nameOf(url)) : url);
    for (const path of Object.keys(cache)) {
      if (!preloaded.has(path) && !/^(data|blob|node|bun):/.test(path)) modules.add(path);
    }
  }
  // A preload may have loaded some of the modules already. The loop also visits what it adds.
  for (const path of module.registerHooks ? modules : []) {
    for (const child of cache[path]?.children ?? []) if (!module.isBuiltin(child.id)) modules.add(child.filename);
    if (loaded.has(path) || path in cache || path.startsWith('data:')) continue;
    await observed(() => import(pathToFileURL(path) + '?probe')).catch(() => {});
  }
  const own = reads.filter(([kind, path]) => kind !== 'file' || !modules.has(path));
  const isVariable = ([kind, path]) => kind !== 'file' || changed.has(path);
  const files = own.filter((read) => !isVariable(read) && isRegular(read[1])).map(([, path]) => path);
  const variables = own.filter(isVariable).map(([kind, name]) => kind + ':' + name);
  return {
    modules: [...modules], files: [...new Set(files)], variables: [...new Set(variables)],
    builtins: module.registerHooks && [...builtins], isPartial,
  };`;
