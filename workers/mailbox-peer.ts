/** The other thread of the mailbox benchmark. */
import { runMailboxPeer } from '../benchmarks/harness/mailbox-peer.js';

await runMailboxPeer();
