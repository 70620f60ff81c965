/** Deprecated fields of `balsa bench --json`. Each repeats a field that has another name. */
import type { Result } from '../../../../benchmarks/harness/benchmark.js';
import { warmupOf } from '../../../../benchmarks/harness/settings.js';

type Config = Readonly<Record<string, unknown>>;

/** The report of the benchmark `name`, with the deprecated names beside their successors. */
export function withAliases(name: string, config: Config, result: Result): Result {
  const { verified, disk } = result;
  const failover = verified && name === 'failover' && { ...verified, undead: verified.ghosts };
  const time = config as Parameters<typeof warmupOf>[0];
  return {
    config: {
      ...config,
      ...('warmup' in config && { warmupSeconds: warmupOf(time) }),
      ...(name === 'etcd' && { peer: name }),
    },
    seed: config['seed'],
    ...(disk && { fileSystem: disk.fileSystem }),
    ...result,
    ...(failover && { verified: failover }),
  };
}
