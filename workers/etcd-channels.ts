import { serveChannels } from '../src/etcd/transport/channel-server.js';

await serveChannels();
