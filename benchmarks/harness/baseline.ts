/**
 * Starts the baseline of the throughput benchmark: the store's state machine on a single thread
 * without Raft (`solo.ts`), with the same client and the same limits as a cluster. Comparing a
 * cluster with this baseline shows what consensus costs.
 */

import { Supervisor } from '../../src/actor/supervisor/supervisor.ts';
import { createMemberTable } from '../../src/base/memory/member-table.ts';
import { moduleFile } from '../../src/built-file.ts';
import type { Client } from '../../src/client/client.ts';
import { openClient } from '../../src/client/port.ts';
import { bulkBytesOf } from '../../src/cluster/inflight-window.ts';
import { serialWindowOf } from '../../src/cluster/node-spec.ts';
import { resolveOptions } from '../../src/cluster/options.ts';
import type { ClusterOptions } from '../../src/cluster/public-options.ts';

export interface Baseline extends AsyncDisposable {
  readonly client: Client;
}

const soloWorker = moduleFile('workers/solo');

/**
 * Starts the baseline's thread and opens a client to it. Rejects with the same errors as
 * `createCluster`.
 */
export async function createBaseline(options: ClusterOptions = {}): Promise<Baseline> {
  const resolved = resolveOptions(options);
  const { sessionsMax, requestTimeoutMs, outstandingMax, entryBytesMax, valueBytesMax, seed } =
    resolved;
  const supervisor = new Supervisor({ linkOptions: { bulkBytes: bulkBytesOf(resolved) } });
  try {
    const serialWindowMax = serialWindowOf(resolved);
    const data = { sessionsMax, serialWindowMax };
    const solo = await supervisor.start({ id: 'solo', worker: soloWorker, data });
    const client = await openClient({
      guest: supervisor.openPort([solo.actor]),
      members: createMemberTable([solo]).memory,
      options: {
        requestTimeoutMs,
        outstandingMax,
        batchBytesMax: entryBytesMax,
        valueBytesMax,
        serialWindowMax,
        seed,
      },
    });
    return {
      client,
      [Symbol.asyncDispose]: async () => {
        await client.close();
        await supervisor[Symbol.asyncDispose]();
      },
    };
  } catch (error) {
    await supervisor[Symbol.asyncDispose]();
    throw error;
  }
}
