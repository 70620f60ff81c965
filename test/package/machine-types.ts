/** Provides programs with a custom state machine that must compile in strict TypeScript. */
/** Programs with a custom machine, which must compile in strict TypeScript. */
const many = Array.from({ length: 60 }, (_, at) => `apply(command: { kind: ${at} }): 'r${at}';`);

export const machinePrograms: Record<string, string> = {
  'ledger.ts': `
    import type { Machine, MachineContext } from 'balsa';
    type Pay = { kind: 'pay'; cents: number; note?: string };
    type Close = { kind: 'close' };
    export type Command = Pay | Close;
    export function createStateMachine() {
      function apply(command: Pay, index: number, context: MachineContext): number;
      function apply(command: Close): string[];
      function apply(command: Command) {
        return command.kind === 'pay' ? command.cents : [''];
      }
      const query = (question: 'balance') => question.length;
      return { apply, query, snapshot: () => new Uint8Array(), restore() {} } satisfies Machine;
    }
  `,
  'typed-machine.ts': `
    import * as b from 'balsa';
    import type { Sim } from 'balsa/test';
    import type { Command, createStateMachine } from './ledger.js';
    type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
    declare const is: <A>() => <B>(value: B, isSame: Same<A, B>) => void;
    declare const cluster: b.Cluster, client: b.Client, sim: Sim, any: Command;
    const ledger = cluster.machine<typeof import('./ledger.js')>('ledger');
    is<number>()((await ledger.submit({ kind: 'pay', cents: 1 }, { once: 'k' })).result, true);
    is<string[]>()((await ledger.submit({ kind: 'close' })).result, true);
    is<number | string[]>()((await ledger.submit(any)).result, true);
    is<number>()(await ledger.query('balance', { consistency: 'stale' }), true);
    // @ts-expect-error
    ledger.submit({ kind: 'pya', cents: 1 });
    // @ts-expect-error
    ledger.submit({ kind: 'pay' });
    // @ts-expect-error
    ledger.submit({ kind: 'pay', cents: 1, ntoe: '' });
    // @ts-expect-error
    ledger.query('blance');
    // @ts-expect-error
    cluster.machine<Command>('ledger');
    const shared = await b.openStore('.', { shared: true });
    is<number>()(await shared.machine<typeof createStateMachine>('').query('balance'), true);
    is<number>()(await sim.cluster.machine<typeof createStateMachine>('').query('balance'), true);
    const named: b.TypedMachineClient<typeof createStateMachine> = client.machine<typeof createStateMachine>('');
    const plain: b.MachineClient = ledger;

    declare class Many implements b.Machine {
      ${many.join('\n')}
      query(): boolean;
      snapshot(): Uint8Array;
      restore(): void;
    }
    is<'r0'>()((await client.machine<Many>('').submit({ kind: 0 })).result, true);
    is<'r59'>()((await client.machine<Many>('').submit({ kind: 59 })).result, true);
    is<boolean>()(await client.machine<Many>('').query(null), true);
    interface Generic extends Omit<Many, 'apply'> { apply<C extends 'a' | 'b'>(command: C): { a: 1; b: 2 }[C] }
    is<1 | 2>()((await client.machine<Generic>('').submit('a')).result, true);
    interface Mixed extends Omit<Many, 'apply' | 'query'> {
      apply(command: 'first'): 1;
      ${[1, 2, 3, 4, 5].map((at) => `apply<T>(command: { echo${at}: T }): T;`).join('\n')}
      query(question: 'first'): 1;
      query(question: { page: 1; after?: string }): 2;
      query(question: { page: 1; before?: string }): 2;
      query(question: any): any;
    }
    is<1>()((await client.machine<Mixed>('').submit('first')).result, true);
    is<1>()(await client.machine<Mixed>('').query('first'), true);
    is<unknown>()((await client.machine<b.MachineFactory>('').submit(1)).result, true);
    is<b.MachineClient>()(client.machine('untyped'), true);
  `,
  'embedded-store.ts': `
    import * as b from 'balsa';
    import type { createStateMachine } from './ledger.js';
    type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
    declare const is: <A>() => <B>(value: B, isSame: Same<A, B>) => void;
    declare const shared: boolean, target: string, cluster: b.Cluster, open: b.OpenOptions;
    const machines = { ledger: new URL('./ledger.js', import.meta.url) };
    const embedded = is<b.EmbeddedStore>();
    embedded(await b.openStore(), true);
    embedded(await b.openStore(open), true);
    embedded(await b.openStore({ dataDir: target, machines }), true);
    embedded(await b.openStore({ dataDir: target, machines, shared }), true);
    embedded(await b.openStore('./data'), true);
    embedded(await b.openStore('/var/lib/shop', open), true);
    embedded(await b.openStore(':memory:'), true);
    embedded(await b.openStore(target, { machines }), true);
    embedded(await b.openStore(target, { stateMachine: machines.ledger }), true);
    embedded(await b.openStore(target, { shared }), true);
    is<b.EmbeddedStore<number>>()(await b.openStore<number>('./data'), true);
    is<b.SharedStore>()(await b.openStore('./data', { machines, shared: true }), true);
    is<b.Store>()(await b.openStore(target), true);
    is<b.Store>()(await b.openStore(target, open), true);
    is<b.Store>()(await b.openStore(target, { retry: true }), true);
    is<b.Store>()(await b.openStore(shared ? './data' : 'etcd://db'), true);
    is<b.Store>()(await b.openStore('etcd://db'), true);

    const store: b.EmbeddedStore = shared ? await b.openStore('.', { shared }) : cluster;
    is<number>()(await store.machine<typeof createStateMachine>('').query('balance'), true);
    is<b.ExportedSnapshot>()(await store.exportSnapshot('backup.balsa'), true);
    is<b.ClusterStatus>()(await store.status(), true);
    is<string>()(await store.prometheus(), true);
    is<string>()((await store.once('node-down')).nodeId, true);
    store.on('node-down', ({ nodeId }) => is<string>()(nodeId, true));
    store.onAny((event) => is<b.SharedEvent>()(event, true));
    // @ts-expect-error
    store.status().nodes;
    // @ts-expect-error
    store.on('host-lost', () => {});
  `,
  'async-machine.ts': `
    import type * as b from 'balsa';
    declare const cluster: b.Cluster;
    type With<Methods> = Omit<b.Machine, keyof Methods> & Methods;
    // @ts-expect-error
    cluster.machine<With<{ restore(bytes: Uint8Array): Promise<void> }>>('').submit(1);
    // @ts-expect-error
    cluster.machine<() => With<{ apply(by: number): number | Promise<number> }>>('').submit(1);
    // @ts-expect-error
    cluster.machine<With<{ query(): Promise<number> }>>('').query(1);
    // @ts-expect-error
    cluster.machine<With<{ snapshot(): Promise<Uint8Array> }>>('');
    // @ts-expect-error
    cluster.machine<() => Promise<b.Machine>>('');
    cluster.machine<With<{ restore(): any; apply(): { then: string }; query(): never }>>('').submit(1);
    cluster.machine<any>('').submit(1);
    const register = <State>(state: State, decode: (bytes: Uint8Array) => State): b.Machine => ({
      apply: (command, index, { random }) => random(),
      query: () => state,
      snapshot: () => [],
      restore: (bytes) => (state = decode(bytes)),
    });
    const append = <Item>(item: Item) =>
      cluster.machine<With<{ apply(item: Item): number }>>('').submit(item);
    declare class Cell<T> { apply(value: T): T; query(): T; snapshot(): Uint8Array; restore(): void }
    const put = <T>(value: T) => cluster.machine<Cell<T>>('').submit(value);
    const mock = <T>(value: T): b.TypedMachineClient<Cell<T>> => ({
      submit: async () => ({ index: 1, result: value }),
      query: async () => value,
    });
    const forward = <M extends b.Machine>(client: b.TypedMachineClient<M>) =>
      client.submit(1 as never, { once: 'k' });
  `,
  /** Uses state machines without type arguments. */
  'untyped-machine.ts': `
    import type * as b from 'balsa';
    declare const cluster: b.Cluster, own: b.MachineClient;
    const { result }: b.SubmitResult = await cluster.machine('a').submit({ any: 1 });
    const all: b.MachineClient[] = ['a'].map(cluster.machine);
    const returned: ReturnType<b.Client['machine']> = own;
    const parameters: Parameters<b.Cluster['machine']> = ['a'];
    cluster.machine('a').submit = own.submit;
    class Mock implements Pick<b.Client, 'machine'> {
      machine(name: string): b.MachineClient { return own; }
    }
    interface Narrower extends b.Client { machine(name: 'a'): b.MachineClient }
    const literal: Pick<b.Client, 'machine'> = {
      machine: (name) => ({
        submit: async (command, options) => ({ index: options?.timeoutMs ?? name.length, result: command }),
        query: async (question) => question,
      }),
    };
    const narrow: Pick<b.Cluster, 'machine'> = {
      machine: () => ({ submit: async (by: number) => ({ index: 1, result: by }), query: async () => 1 }),
    };
    const wrapped: b.Client = { ...cluster.client, machine: (name) => cluster.machine(name) };
  `,
};
