/**
 * Worker thread entry point for the peer in the benchmark of mailboxes, the shared-memory ring
 * buffers between threads. The peer counts the messages that it receives and echoes pings.
 */
import { runMailboxPeer } from '../benchmarks/harness/mailbox-peer.ts';

await runMailboxPeer();
