/**
 * Tests the argument handling of the `balsa` command: errors for invalid usage, help and version.
 */
import { readFile } from 'node:fs/promises';
import test from 'ava';
import { benchmarks } from '../../benchmarks/catalogue.ts';
import { runCommandLine } from '../../src/cli/command-line.ts';
import { balsa, type Ended } from './balsa.ts';
import { balsaHere, inProcess } from './in-process.ts';

const run = (args: readonly string[]): Promise<Ended> => inProcess(runCommandLine, args);

interface Refusal {
  readonly args: string;
  /** The expected error message, without the `balsa: ` prefix and the final newline. */
  readonly says: string | RegExp;
}

const seeds = 'expected an integer from 0 to 4,294,967,295';

const refused: readonly Refusal[] = [
  { args: 'strat', says: `Unknown command 'strat'. Did you mean 'start'? See "balsa --help".` },
  {
    args: 'frobnicate',
    says: /^Unknown command 'frobnicate'\. Expected one of start, .*\. See "balsa --help"\.$/,
  },
  {
    args: '--nodez 3',
    says: `Unknown option '--nodez'. Did you mean '--nodes'? See "balsa start --help".`,
  },
  { args: 'bench --secnds 1', says: /^Unknown option '--secnds'\. Did you mean '--seconds'/ },
  { args: 'start --nodes', says: `Option '--nodes' requires a value. See "balsa start --help".` },
  { args: 'start extra', says: /^Too many arguments for 'start'.* See "balsa start --help"\.$/ },
  { args: 'run', says: `Missing required argument 'file'. See "balsa run --help".` },
  { args: 'bench flood', says: /^Too many arguments for 'bench'.*|^Unknown .*'flood'/ },
  {
    args: 'start --nodes 2',
    says:
      "RAFT_INVALID_OPTION: --nodes is '2'; expected an integer from 3 to 9: " +
      'a smaller cluster cannot survive the loss of its leader',
  },
  { args: 'start --nodes 10', says: /^RAFT_INVALID_OPTION: --nodes is '10'; .* from 3 to 9/ },
  { args: 'start --seed -1', says: `RAFT_INVALID_OPTION: --seed is '-1'; ${seeds}` },
  {
    args: 'start --seed 4294967296',
    says: `RAFT_INVALID_OPTION: --seed is '4294967296'; ${seeds}`,
  },
  { args: 'start --seconds soon', says: /^RAFT_INVALID_OPTION: --seconds is 'soon'; expected a n/ },
  { args: 'run --seed x a.chi', says: `RAFT_INVALID_OPTION: --seed is 'x'; ${seeds}` },
  { args: 'bench --nodes 0', says: /^RAFT_INVALID_OPTION: --nodes is '0'; .* from 1 to 9$/ },
  { args: 'bench --nodes 3.5', says: /^RAFT_INVALID_OPTION: --nodes is '3.5'; .* from 1 to 9$/ },
  { args: 'bench --outstanding 0', says: /^RAFT_INVALID_OPTION: --outstanding is '0'; / },
  { args: 'bench --outstanding 65537', says: /^RAFT_INVALID_OPTION: --outstanding is '65537'; / },
  { args: 'bench --value-bytes 1e9', says: /^RAFT_INVALID_OPTION: --value-bytes is '1e9'; / },
  { args: 'bench --keys 0', says: /^RAFT_INVALID_OPTION: --keys is '0'; / },
  { args: 'bench --seconds 0', says: /^RAFT_INVALID_OPTION: --seconds is '0'; / },
  { args: 'bench --seconds NaN', says: /^RAFT_INVALID_OPTION: --seconds is 'NaN'; / },
  { args: 'bench --warmup -1', says: /^RAFT_INVALID_OPTION: --warmup is '-1'; / },
  {
    args: 'bench --read-ratio 1.1',
    says: /^RAFT_INVALID_OPTION: --read-ratio is '1.1'; .* 0 to 1$/,
  },
  { args: 'bench --rate 0', says: /^RAFT_INVALID_OPTION: --rate is '0'; / },
  { args: 'bench --clients 17', says: /^RAFT_INVALID_OPTION: --clients is '17'; .* 1 to 16$/ },
  {
    args: 'bench --keys 1000 --value-bytes 500000',
    says:
      "RAFT_INVALID_OPTION: 1000 keys with 500000-byte values exceed this benchmark's data " +
      'limit of 256 MiB. Reduce --keys or --value-bytes.',
  },
  {
    args: 'bench --sync-policy none',
    says: /^RAFT_INVALID_OPTION: --sync-policy none .* in memory\. Add --data-dir /,
  },
  {
    args: 'bench --data-dir --sync-policy maybe',
    says: /^RAFT_INVALID_OPTION: --sync-policy is 'maybe'; expected one of always, /,
  },
  {
    args: 'bench --data-dir /nowhere/at/all',
    says: /^RAFT_INVALID_OPTION: Cannot create a temporary directory in .* \(from --data-dir\): ENOENT: /,
  },
  { args: 'bench --peers etcd', says: /^Unknown option '--peers'/ },
  { args: 'bench etcd --rate 5', says: /^Unknown option '--rate'/ },
  { args: 'bench etcd --sync-policy none', says: /^Unknown option '--sync-policy'/ },
  {
    args: 'bench etcd --outstanding 64,0',
    says: /^RAFT_INVALID_OPTION: --outstanding is '64,0'; /,
  },
  { args: 'bench failover --kills 0', says: /^RAFT_INVALID_OPTION: --kills is '0'; / },
  { args: 'bench failover --nodes 1', says: /^RAFT_INVALID_OPTION: --nodes is '1'; .* 3 to 9/ },
  {
    args: 'bench reelection --failed 4',
    says: /^RAFT_INVALID_OPTION: --failed is 4, but a cluster of 8 nodes .* more than 3 nodes fail/,
  },
  { args: 'bench reelection --failed 0', says: /^RAFT_INVALID_OPTION: --failed is '0'; / },
  { args: 'bench reelection --trials 0', says: /^RAFT_INVALID_OPTION: --trials is '0'; / },
  {
    args: 'bench restart --keys 100000 --value-bytes 8000',
    says: /^RAFT_INVALID_OPTION: 100000 keys .* limit of 448 MiB/,
  },
  {
    args: 'bench recovery --bytes 2GiB',
    says: "RAFT_INVALID_OPTION: --bytes is '2GiB'; expected a size from 32 MiB to 1,024 MiB",
  },
  { args: 'bench recovery --bytes many', says: /^RAFT_INVALID_OPTION: --bytes is 'many'; / },
  { args: 'bench recovery --bytes -1', says: /^RAFT_INVALID_OPTION: --bytes is '-1'; / },
  { args: 'bench recovery --value-bytes 30001', says: /^RAFT_INVALID_OPTION: --value-bytes is / },
  { args: 'bench recovery --recoveries 0', says: /^RAFT_INVALID_OPTION: --recoveries is '0'; / },
  {
    args: 'bench recovery --data-dir /nowhere/at/all',
    says: /^RAFT_INVALID_OPTION: Cannot create a temporary directory in .* \(from --data-dir\): ENOENT: /,
  },
  {
    args: 'bench catch-up --nodes 2',
    says: /--nodes is '2'; .* a smaller cluster cannot survive /,
  },
  { args: 'bench catch-up --writes 0', says: /^RAFT_INVALID_OPTION: --writes is '0'; / },
  { args: 'bench catch-up --sync-policy none', says: /is in memory\. Add --data-dir/ },
  {
    args: 'bench reelection --fault rain',
    says: /^RAFT_INVALID_OPTION: --fault is 'rain'; expected one of cut, crash$/,
  },
  { args: 'bench report weather', says: /section 'weather'\. Expected one of throughput, / },
  { args: 'bench report --runs 0', says: /^RAFT_INVALID_OPTION: --runs is '0'; / },
  { args: 'delete --prefix a --prefix=b', says: /--prefix was given twice, as 'a' and 'b'/ },
  { args: 'snapshot export f --data-dir a --data-dir b', says: /--data-dir was given twice/ },
  {
    args: 'migrate --from a --to --dry-run',
    says: /--to requires a value, but is followed by '--dry-run'/,
  },
  { args: 'sim --changes replay x', says: /--changes was given before the subcommand 'replay'/ },
  { args: 'set k —json', says: /'—json' .* contains a typographic dash/ },
  { args: 'set k -–if‑absent', says: /contains a typographic dash/ },
  { args: 'delete –prefix=a', says: /contains a typographic dash/ },
  { args: 'set “my key”', says: /<key> argument '“my' .* Use straight quotes/ },
  { args: 'delete --prefix ‘a/’', says: /'‘a\/’' for --prefix .* Use straight quotes/ },
  { args: 'log verify ', says: /<directory> argument must not be empty/ },
  {
    args: 'set k v --ttl-ms 600.000',
    says: /'600.000' for --ttl-ms .* Write 600000 or 600, without a dot\.$/,
  },
  { args: 'sim replay 1.000', says: /'1.000' for seed .* without a dot\.$/ },
  { args: 'bench sizes --sizes 1,003', says: /--sizes is '1,003'/ },
  { args: 'bench sizes --sizes 1.000,3', says: /--sizes is '1.000,3'/ },
  // These are understood, and only lack a store or a file.
  ...[
    'set k —Ann --ttl-ms 600_000 --ttl-ms=600_000',
    'set k “yes” --ttl-ms 600.0',
    'set k -5',
    'set -- “k” —json',
    'delete --prefix=--quoted',
    'lock job -- ls --ttl-ms 1 --ttl-ms 2',
  ].map((args) => ({ args, says: /No store was specified/ })),
  { args: 'check --timeout 1.000 /nowhere', says: /Cannot read the history: ENOENT/ },
];

for (const { args, says } of refused) {
  test(`balsa ${args} prints a clear one-line error and exits with code 2`, async (t) => {
    const ended = await run(args.split(' '));

    t.is(ended.exitCode, 2);
    t.is(ended.stdout, '');
    t.true(ended.stderr.startsWith('balsa: '), ended.stderr);
    const said = ended.stderr.slice('balsa: '.length, -1);
    t.false(said.includes('\n'), said);
    if (typeof says === 'string') t.is(said, says);
    else t.regex(said, says);
  });
}

test('--version prints only the package version', async (t) => {
  const manifest = await readFile(new URL('../../package.json', import.meta.url), 'utf8');

  const ended = await balsa(['--version']);

  t.deepEqual(ended, { exitCode: 0, stdout: `${JSON.parse(manifest).version}\n`, stderr: '' });
});

const commands = [
  ...['', 'start', 'run', 'bench', 'bench report'],
  ...benchmarks.slice(1).map(({ name }) => `bench ${name}`),
];

for (const command of commands) {
  test(`balsa ${command} --help prints usage and examples`, async (t) => {
    const ended = await run([...command.split(' '), '--help'].filter((word) => word !== ''));

    t.is(ended.exitCode, 0);
    t.is(ended.stderr, '');
    t.regex(ended.stdout, new RegExp(`^Usage: balsa ${command}`));
    t.regex(ended.stdout, /\nExamples:\n {2}balsa /);
    t.deepEqual(
      ended.stdout.split('\n').filter((line) => line.length > 90),
      [],
    );
  });
}

test('balsa help COMMAND prints the same as balsa COMMAND --help', async (t) => {
  const [long, short] = await Promise.all([run(['help', 'run']), run(['run', '--help'])]);

  t.deepEqual(long, short);
});

test('a real balsa process exits with code 2 and prints the reason to stderr for an invalid option @slow', async (t) => {
  const ended = await balsa(['bench', '--nodes', '0']);

  t.is(ended.exitCode, 2);
  t.is(ended.stdout, '');
  t.regex(ended.stderr, /^balsa: RAFT_INVALID_OPTION: --nodes is '0'; expected .*\n$/);
});

test('an error does not repeat the password of a URL that was given as a path', async (t) => {
  for (const url of ['etcd://ann:S3cret@host', 'etcd://host?password=S3cret']) {
    const { stderr } = await balsaHere(['get', 'x', '--data-dir', url]);

    t.regex(stderr, /\*\*\*\S* does not exist/);
    t.notRegex(stderr, /S3cret/);
  }
});
