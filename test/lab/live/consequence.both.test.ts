/**
 * Tests the prompt that the dashboard shows before it injects a fault, and checks its prediction
 * against what a real cluster then does.
 */

import { Prng } from '../../../src/base/prng.ts';
import { createCluster } from '../../../src/index.ts';
import { faultsOf } from '../../../src/lab/live/active-faults.ts';
import { Broadcaster } from '../../../src/lab/live/broadcaster.ts';
import { Controls } from '../../../src/lab/live/controls.ts';
import { confirmationFor } from '../../../src/lab/recording/fault-confirmation.ts';
import { leadersOf } from '../../../src/lab/recording/headline.ts';
import { Projector } from '../../../src/lab/recording/scene.ts';
import { directoryOf } from '../../support/directory.ts';
import { trials } from '../../support/seeds.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';

function sceneOf(nodes: string[], ...events: object[]) {
  const states = nodes.map((id, at) => {
    return { kind: 'node', id, state: 'running', role: at === 0 ? 'leader' : 'follower', term: 1 };
  });
  const all = [...states, ...events].map((event) => ({ at: 0, ...event }));
  return new Projector(all, nodes).sceneAt(0);
}

test('the confirmation prompt for a fault says whether writes will stop, wait or continue', (t) => {
  const three = ['n1', 'n2', 'n3'];
  const fault = { kind: 'fault', fault: 'f', nodes: ['n3'], links: [], isCut: false };
  const cut = (a: string, b: string) => ({ order: 'link', between: [a, b], fault: 'cut' });
  const pause = (node: string) => ({ order: 'pause', node });
  const learner = { kind: 'members', nodes: three, voters: ['n1', 'n2'], learners: ['n3'] };
  const cases = [
    [sceneOf(['n1']), [pause('n1')], /STOP/],
    [sceneOf(['n1']), [{ order: 'isolate', node: 'n1' }], /keep working/],
    [sceneOf(three), [pause('n1')], /new leader/],
    [sceneOf(three), [pause('n2')], /keep working/],
    [sceneOf(three), [{ order: 'isolate', node: 'n1' }], /new leader/],
    [sceneOf(three), [cut('n1', 'n2')], /^Cut the link n1 – n2\? .*keep working/],
    [sceneOf(three), [cut('n1', 'n2'), cut('n1', 'n3'), cut('n2', 'n3')], /^Cut 3 links\? .*STOP/],
    [sceneOf(three), [{ order: 'disk', node: 'n1', fault: 'slow' }], /slow down or time out/],
    [sceneOf(three, fault), [pause('n2')], /keep working/],
    [sceneOf(three, { ...fault, isDiskLost: true }), [pause('n2')], /STOP/],
    [sceneOf(three, learner), [pause('n2')], /STOP/],
    [sceneOf(three, learner), [pause('n3')], /keep working/],
  ];
  const cures = [{ order: 'heal' }, { order: 'restart', node: 'n1' }, { order: 'pace', hopMs: 0 }];

  for (const [scene, orders, expected] of cases) t.regex(confirmationFor(orders, scene), expected);
  for (const order of cures) t.is(confirmationFor([order], sceneOf(three)), undefined);
});

for (let seed = 1; seed <= trials(4, 12); seed += 1) {
  soak(
    `writes continue through random faults until the dashboard warns that they will stop (seed ${seed})`,
    async (t) => {
      const prng = new Prng(seed);
      const size = [3, 5, 2, 1][seed % 4];
      await using cluster = await createCluster({ size, threads: 0, dataDir: directoryOf(t) });
      using broadcaster = new Broadcaster(cluster, { isAlwaysRecording: true, onEmpty: () => {} });
      await using controls = new Controls(cluster, broadcaster);
      const recording = new Projector([], cluster.nodes);
      using _viewing = broadcaster.show((events) => recording.add(events));
      const scene = () => recording.sceneAt(recording.endsAt);

      for (let question = ''; !question.includes('STOP');) {
        await until(() => cluster.set('k', 1).catch(() => false));
        // The recording is a little behind the cluster.
        await until(
          () =>
            `${[...scene().faults.keys()].sort()}` ===
              `${[...faultsOf(cluster.faults, cluster.status()).keys()].sort()}` &&
            leadersOf(scene().nodes).length > 0,
        );
        const running = cluster
          .status()
          .nodes.filter((one) => one.state === 'running' && !one.diskFaults);
        const node = prng.pick(running).id;
        const other = prng.pick(cluster.nodes);
        const order = prng.pick([
          ...['pause', 'crash', 'isolate'].map((name) => ({ order: name, node })),
          ...['full', 'failing'].map((fault) => ({ order: 'disk', node, fault })),
          ...(other === node ? [] : [{ order: 'link', between: [node, other], fault: 'cut' }]),
        ]);
        question = confirmationFor([order], scene());
        t.log(question);
        t.like(await controls.execute(order), { isDone: true });
      }

      await t.throwsAsync(cluster.set('k', 2, { timeoutMs: 1_500 }));
    },
  );
}
