/** Tests the JSON report of `balsa sim playback`, which replays a cluster's recorded inputs. */
import { join } from 'node:path';
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsaHere } from '../in-process.ts';

test.serial(
  'sim playback --json counts the input logs, and reports no divergence from the recording @slow',
  async (t) => {
    const recordTo = join(directoryOf(t), 'inputs');
    const cluster = await createCluster({ recordTo });
    await cluster.set('a', 1).finally(() => cluster.close());

    const { exitCode, stdout } = await balsaHere(['sim', 'playback', recordTo, '--json']);

    t.is(exitCode, 0);
    const report = JSON.parse(stdout);
    t.like(report, { tapes: 3, tapesCutOff: 0, departure: null });
    for (const name of ['turns', 'frames', 'elections', 'commitIndex'])
      t.true(report[name] > 0, name);
    t.is(typeof report.digests, 'number');
  },
);
