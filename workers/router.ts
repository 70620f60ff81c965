/** The thread in which the supervisor's router applies network faults. */
import { workerData } from 'node:worker_threads';
import { RouterLoop } from '../src/network/live/router-loop.js';
import { decodeMessage, frameName } from '../src/replica/wire.js';

new RouterLoop(workerData, { kindOf: frameName, contentOf: decodeMessage }).run();
