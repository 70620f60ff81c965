/**
 * Worker thread entry point for the router, which applies injected network faults, such as delay
 * and loss, to messages between nodes. It has its own thread so that a busy application cannot hold
 * messages up.
 */
import { workerData } from 'node:worker_threads';
import { RouterLoop } from '../src/network/live/router-loop.ts';
import { decodeMessage, frameName } from '../src/replica/wire.ts';

new RouterLoop(workerData, { kindOf: frameName, contentOf: decodeMessage }).run();
