/** Notices the real work that simulated code begins, such as reading a file, and its end. */
import { createHook } from 'node:async_hooks';
import { afterDelay, type Cancel, nextTick } from '../../../base/time/real-timers.js';
import type { SimulationContext } from './context.js';

/** The fields of a request or handle of Node.js that say whether it is at work. */
interface Native {
  readonly hasRef?: () => boolean | undefined;
  readonly reading?: boolean;
  readonly buffer?: unknown;
  readonly ondone?: unknown;
}

interface Kind {
  /** Of async resources. */
  readonly types: RegExp;
  readonly what: string;
  readonly isBusy: (native: Native, wasCalled: boolean) => boolean;
}

interface Work {
  readonly isBusy: () => boolean;
  readonly wait: Disposable;
  wasCalled: boolean;
}

const request: Kind['isBusy'] = (_, wasCalled) => !wasCalled;
/** A handle that is closed has no ref. An idle socket of a pool has none either. */
const handle: Kind['isBusy'] = (native) => native.hasRef?.() === true;

const kinds: readonly Kind[] = [
  { types: /^(?:FSREQ|FILEHANDLECLOSEREQ)/, what: 'a file', isBusy: request },
  { types: /^(?:GET\w+REQWRAP|QUERYWRAP)$/, what: 'a DNS query', isBusy: request },
  { types: /^(?:TCP|PIPE)CONNECTWRAP$/, what: 'a socket', isBusy: request },
  { types: /^(?:TCP|TCPSERVER|PIPESERVER|UDP)WRAP$/, what: 'a socket', isBusy: handle },
  { types: /^HTTPCLIENTREQUEST$/, what: 'an HTTP request', isBusy: request },
  // The first `console.log` may open a pipe, which it never reads.
  { types: /^PIPEWRAP$/, what: 'a pipe', isBusy: (pipe) => !!pipe.reading && handle(pipe, false) },
  { types: /^PROCESSWRAP$/, what: 'a child process', isBusy: handle },
  { types: /^WORKER$/, what: 'a worker thread', isBusy: handle },
  { types: /^MESSAGEPORT$/, what: 'a message port', isBusy: handle },
  { types: /^ZLIB$/, what: 'zlib', isBusy: (zlib) => !!zlib.buffer },
  {
    types: /^(?!HTTP)[A-Z0-9]+REQUEST$/,
    what: 'a job of crypto',
    isBusy: (job, wasCalled) => !wasCalled && job.ondone !== undefined,
  },
];

/** No hook says that a handle has lost its ref. */
const lookEveryMs = 5;

export class RealWork {
  readonly #works = new Map<number, Work>();
  /** Enabled only while there is work, because it is called for every promise. */
  readonly #hook = createHook({ after: (id) => this.#called(id) });
  #cancel: Cancel | undefined;

  /** Looks at a resource that is being made. */
  notice(id: number, type: string, native: Native, simulationContext: SimulationContext): void {
    const kind = kinds.find(({ types }) => types.test(type));
    if (kind === undefined) return;
    const trace = deepTrace();
    // A synchronous call makes a resource, too. Only a tick later can they be told apart.
    simulationContext.stir();
    nextTick(() => {
      simulationContext.stir();
      if (!kind.isBusy(native, false)) return;
      const isBusy = (): boolean => kind.isBusy(native, work.wasCalled);
      const wait = simulationContext.outside(describe(kind.what, String(trace.stack)));
      const work: Work = { isBusy, wait, wasCalled: false };
      this.#works.set(id, work);
      this.#hook.enable();
      this.#cancel ??= afterDelay(lookEveryMs, this.#look, { ref: false });
    });
  }

  stop(): void {
    this.#works.clear();
    this.#hook.disable();
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #called(id: number): void {
    const work = this.#works.get(id);
    if (work === undefined) return;
    work.wasCalled = true;
    // By then its promises have run, and have begun the next step, such as a read after an open.
    this.#cancel?.();
    this.#cancel = afterDelay(0, this.#look, { ref: true });
  }

  readonly #look = (): void => {
    for (const [id, work] of this.#works) {
      if (work.isBusy()) continue;
      this.#works.delete(id);
      work.wait[Symbol.dispose]();
    }
    if (this.#works.size === 0) this.stop();
    else this.#cancel = afterDelay(lookEveryMs, this.#look, { ref: false });
  };
}

/** Enough to get past the frames of Node.js. */
const framesMax = 30;

function deepTrace(): Error {
  const { stackTraceLimit } = Error;
  Reflect.set(Error, 'stackTraceLimit', framesMax);
  const trace = new Error();
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return trace;
}

/** Adds the first frame that is not of Node.js, of a package, or of this folder. */
function describe(what: string, stack: string): string {
  if (stack.includes('node:internal/modules/esm/load:')) return 'an import() of a new module';
  const frames = stack.split('\n').slice(1);
  const ownFolder = /\((.*[/\\])/.exec(frames[0] ?? '')?.[1] ?? 'node_modules';
  const site = frames
    .filter((frame) => !/[( ]node:|node_modules/.test(frame) && !frame.includes(ownFolder))
    .map((frame) => /(?<![^/\\( ])([^/\\( ]+:\d+):\d+\)?$/.exec(frame)?.[1])
    .find((found) => found !== undefined);
  return site === undefined ? what : `${what} (at ${site})`;
}
