/**
 * Observes the _late inputs_ of a custom state machine: the modules, files, environment variables
 * and arguments that its methods use only when they run, and that loading it therefore does not reveal.
 *
 * The methods are synchronous, so they can load a module only with `require`, which reports to a
 * diagnostics channel, and read a file only with `readFileSync`, which is wrapped.
 */
import { resolve } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import type { Machine } from '../../protocol/custom-machine.ts';
import { importOnNode } from './machine-module.ts';
import { checksumOfFile, checksumOfModule, ModuleGraph, pathOf } from './module-graph.ts';

interface RequireEvent {
  readonly id: string;
  readonly parentFilename?: string;
}

const fs = process.getBuiltinModule('node:fs');
/** The checksums of the modules that each state machine has loaded late on this thread, by path. */
const modulesByUrl = new Map<string, Map<string, number>>();

export class LateInputs {
  /** The observer whose state machine is running. */
  static #current: LateInputs | undefined;
  static #isInstalled = false;
  static #exporting: Promise<void> | undefined;
  static #env:
    | { readonly real: NodeJS.ProcessEnv; readonly watched: NodeJS.ProcessEnv }
    | undefined;

  /** The checksums of the modules and files that have been used so far, by path. */
  readonly files: Map<string, number>;
  readonly #modules: Map<string, number>;
  /** The files that the state machine changes whenever it loads, and that are not its code. */
  readonly #ownFiles: ReadonlySet<string>;
  /** The calls of `require` that need not be followed again. */
  readonly #required = new Set<string>();
  /** The outermost `require` in progress, if it is followed. */
  #graph: ModuleGraph | undefined;
  #requireDepth = 0;
  #variables = 0;
  #isInSnapshot = false;
  #argv: { readonly real: string[]; readonly watched: string[] } | undefined;

  /**
   * On the application's thread, `process.env` is replaced only during the state machine's calls. On
   * a node's own thread it stays replaced, which also covers a module that keeps a reference to it.
   */
  constructor(
    url: string,
    {
      isOwnThread,
      ownFiles,
    }: { readonly isOwnThread: boolean; readonly ownFiles: readonly string[] },
  ) {
    this.#ownFiles = new Set(ownFiles);
    this.#modules = modulesByUrl.getOrInsertComputed(url, () => new Map());
    this.files = new Map(this.#modules);
    if (isOwnThread) process.env = LateInputs.#watched(process.env);
    if (!LateInputs.#isInstalled) LateInputs.#install();
  }

  /** Lets `import { readFileSync }` see the wrapper. Call it once an observer exists. */
  static observeNamedImports(): Promise<void> {
    LateInputs.#exporting ??= syncBuiltinExports();
    return LateInputs.#exporting;
  }

  /** Returns a checksum of the variables that `apply` has read since the last call, or 0. */
  takeVariables(): number {
    const sum = this.#variables;
    this.#variables = 0;
    return sum;
  }

  /** Creates the state machine, and returns an equivalent one whose calls are observed. */
  watch(create: () => Machine): Machine {
    const machine = this.#ignoringVariables(create);
    const { name, version, replays } = machine;
    return {
      ...({ name, version, replays } as Partial<Machine>),
      apply: (command, index, context) => this.#run(() => machine.apply(command, index, context)),
      query: (query) => this.#ignoringVariables(() => machine.query(query)),
      snapshot: () => this.#ignoringFiles(() => machine.snapshot()),
      restore: (bytes, from) => this.#ignoringVariables(() => machine.restore(bytes, from)),
    };
  }

  #run<Result>(call: () => Result): Result {
    const { env, argv } = process;
    process.env = LateInputs.#watched(env);
    process.argv = this.#watchedArguments(argv);
    LateInputs.#current = this;
    try {
      return call();
    } finally {
      LateInputs.#current = undefined;
      process.env = env;
      process.argv = argv;
    }
  }

  /** A replay repeats only the calls of `apply`, so only its variables can be compared. */
  #ignoringVariables<Result>(call: () => Result): Result {
    const before = this.#variables;
    try {
      return this.#run(call);
    } finally {
      this.#variables = before;
    }
  }

  /** A file that `snapshot` reads is a copy of the state, such as a database's temporary export. */
  #ignoringFiles<Result>(call: () => Result): Result {
    this.#isInSnapshot = true;
    try {
      return this.#ignoringVariables(call);
    } finally {
      this.#isInSnapshot = false;
    }
  }

  #watchedArguments(real: string[]): string[] {
    if (this.#argv?.real === real) return this.#argv.watched;
    const get = (_: string[], name: string | symbol): unknown => {
      // The first two arguments are paths.
      this.#variables = crc32(JSON.stringify(real.slice(2)), this.#variables);
      return Reflect.get(real, name);
    };
    this.#argv = { real, watched: new Proxy(real, { get }) };
    return this.#argv.watched;
  }

  #beginRequire({ id, parentFilename }: RequireEvent): void {
    this.#requireDepth += 1;
    if (this.#requireDepth > 1 || this.#required.has(`${parentFilename} ${id}`)) return;
    this.#graph = new ModuleGraph();
  }

  #endRequire({ id, parentFilename = process.execPath }: RequireEvent): void {
    const { createRequire, isBuiltin } = process.getBuiltinModule('node:module');
    const graph = this.#requireDepth === 1 ? this.#graph : undefined;
    if (graph !== undefined) {
      graph[Symbol.dispose]();
      this.#graph = undefined;
      this.#required.add(`${parentFilename} ${id}`);
      const root = tryOrUndefined(() => createRequire(parentFilename).resolve(id));
      for (const path of root === undefined || isBuiltin(root) ? [] : graph.filesFrom([root])) {
        this.files.set(path, this.#modules.getOrInsertComputed(path, checksumOfModule));
      }
    }
    this.#requireDepth -= 1;
  }

  #noteFile(file: unknown): void {
    const path =
      typeof file === 'string' ? resolve(file) : file instanceof URL && pathOf(file.href);
    if (!path || this.#isInSnapshot || this.#requireDepth > 0 || this.files.has(path)) return;
    if (this.#ownFiles.has(path)) return;
    const stats = tryOrUndefined(() => fs.statSync(path));
    // Devices and the files in /proc, which have no size, differ on every read.
    if (stats === undefined || stats.size > 0) this.files.set(path, checksumOfFile(path));
  }

  static #watched(real: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
    const known = LateInputs.#env;
    if (known !== undefined && (known.real === real || known.watched === real))
      return known.watched;
    const watched = new Proxy(real, {
      get: (_, name) => {
        const value = Reflect.get(real, name);
        const current = LateInputs.#current;
        if (current !== undefined && typeof value === 'string') {
          current.#variables = crc32(`${String(name)}=${value}`, current.#variables);
        }
        return value;
      },
      set: (_, name, value) => Reflect.set(real, name, value),
    });
    LateInputs.#env = { real, watched };
    return watched;
  }

  static #install(): void {
    LateInputs.#isInstalled = true;
    const { subscribe } = process.getBuiltinModule('node:diagnostics_channel');
    subscribe('tracing:module.require:start', (event) => {
      if (LateInputs.#current) LateInputs.#current.#beginRequire(event as RequireEvent);
    });
    subscribe('tracing:module.require:end', (event) => {
      if (LateInputs.#current) LateInputs.#current.#endRequire(event as RequireEvent);
    });
    const read = new Proxy(fs.readFileSync, {
      apply: (target, self, given) => {
        if (LateInputs.#current) LateInputs.#current.#noteFile(given[0]);
        return Reflect.apply(target, self, given);
      },
    });
    Reflect.set(fs, 'readFileSync', read);
  }
}

/**
 * Node.js can only update the named exports of all built-in modules at once, which would publish
 * fake timers beyond their removal. The timer modules therefore have their current exports meanwhile.
 */
async function syncBuiltinExports(): Promise<void> {
  const ids = ['node:timers', 'node:timers/promises'];
  const namespaces = await Promise.all(ids.map(importOnNode));
  using mocks = new DisposableStack();
  for (const [at, id] of ids.entries()) {
    const module = process.getBuiltinModule(id) as Record<string, unknown>;
    for (const [name, exported] of Object.entries(namespaces[at] as object)) {
      const current = module[name];
      if (name === 'default' || current === exported) continue;
      Reflect.set(module, name, exported);
      mocks.defer(() => void Reflect.set(module, name, current));
    }
  }
  process.getBuiltinModule('node:module').syncBuiltinESMExports();
}
