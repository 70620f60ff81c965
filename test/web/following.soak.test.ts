/**
 * Tests in a browser that the dashboard shows the progress of a write made in its console, and the
 * votes of an election.
 */
import { allVoting } from '../../src/lab/recording/members.ts';
import { pageOfFile, scrubTo, showRecording, withBrowser } from './browser.ts';
import { openLive, press, run } from './live-page.ts';

const open = pageOfFile();

withBrowser(
  'a console write is shown as appended, replicated, committed and applied, even among other writes',
  async (t) => {
    const { cluster, page } = await openLive(t, open, { cluster: { size: 3 } });
    const done = page.locator('#write-steps .done');
    await press(page, 'Start clients');
    // Without its followers, the leader can only append.
    const followers = cluster.nodes.filter((id) => id !== cluster.leaderId);
    await cluster.pause(followers);

    await run(page, 'set mine 1');

    await done.first().waitFor();
    const [appended, ...more] = await done.allTextContents();
    t.deepEqual(more, []);
    cluster.resume(followers[0]);
    await done.getByText('applied on 2 of 3').waitFor();
    cluster.resume(followers[1]);
    await done.getByText('applied on 3 of 3').waitFor();
    t.deepEqual(await done.allTextContents(), [
      appended,
      'replicated to 3 of 3',
      'committed',
      'applied on 3 of 3',
    ]);
    // The entry keeps its column after the logs have moved on.
    const index = Number(appended.replace(/\D/g, ''));
    await cluster.waitForApplied(index + 60, { timeoutMs: 60_000 });
    const marked = /: set mine, term \d+, applied, written in the console/;
    await t.notThrowsAsync(page.locator('#rows td.unseen', { hasText: marked }).nth(2).waitFor());
  },
);

withBrowser('each candidate shows its vote count, and Help explains PreVote', async (t) => {
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const log = { commitIndex: 0, lastApplied: 0, firstLogIndex: 1, lastLogIndex: 0 };
  const vote = (at: number, id: string, votedFor: string, term = 2) => {
    const role = id === votedFor ? 'candidate' : 'follower';
    const rest = { state: 'running', leaderId: null, failure: null, ...log };
    return { at, kind: 'node', id, role, term, votedFor, ...rest };
  };
  const events = [
    { at: 0, ...allVoting(nodes) },
    ...[vote(0, 'n1', 'n1'), vote(0, 'n2', 'n2')],
    // Votes from an earlier term do not count.
    ...['n3', 'n4', 'n5'].map((id) => vote(0, id, 'n1', 1)),
    vote(100_000, 'n3', 'n2'),
  ];
  const page = await open(t);
  await showRecording(page, { title: 'split vote', nodes, events });
  const badges = () =>
    page.locator('.node').evaluateAll((all) => all.map((node) => node.dataset.votes ?? ''));

  await scrubTo(page, 0);
  t.deepEqual(await badges(), ['1 vote', '1 vote', '', '', '']);
  await scrubTo(page, 100_000);
  t.deepEqual(await badges(), ['1 vote', '2 votes', '', '', '']);
  await page.getByText('n1 has 1 of 5 votes (3 needed). n2 has 2 of 5 votes (3 needed).').waitFor();
  await press(page, 'Help');
  t.true(await page.getByRole('term').getByText('PreVote').isVisible());
});
