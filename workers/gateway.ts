/**
 * Worker thread entry point for the gateway, the actor that listens on a local socket so that other
 * processes can use this process's cluster.
 */
import { runGateway } from '../src/sharing/gateway/gateway.ts';

runGateway();
