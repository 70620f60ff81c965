/**
 * Worker thread entry point that holds the etcd-backed store's gRPC connections. It is used while
 * the application's thread runs with fake timers, which would stall grpc-js.
 */

import { serveChannels } from '../src/etcd/transport/channel-server.ts';

await serveChannels();
