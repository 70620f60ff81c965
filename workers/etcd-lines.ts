import { serveLines } from '../src/etcd/transport/line-server.js';

await serveLines();
