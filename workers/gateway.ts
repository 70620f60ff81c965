/** The thread of the gateway, through which other processes reach a cluster. */
import { runGateway } from '../src/sharing/gateway/gateway.js';

runGateway();
