/**
 * Opens gRPC connections from the etcd-backed store to one etcd address, configuring grpc-js for
 * TLS, HTTP proxies, keepalive and reconnection.
 */
import type { ChannelCredentials, ChannelOptions } from '@grpc/grpc-js';
import { optionError } from '../../base/options/options.ts';
import type { Certificates } from '../options.ts';
import { type ChannelSource, type GrpcChannel, LocalChannel } from '../transport/channel.ts';
import type { Target } from '../transport/protocol.ts';
import { SwitchingChannel } from '../transport/switching-channel.ts';
import type { GrpcPackage } from './grpc.ts';
import { readHttpDate } from './http-date.ts';

const channelOptions = {
  // The backoff between connection attempts. The default grows to two minutes.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  // Keepalive pings detect connections that are dead but were never closed. etcd allows one every 5
  // s.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // Give each client its own connection instead of sharing one.
  'grpc.use_local_subchannel_pool': 1,
  // Ignore service configs in DNS, which could make grpc-js retry writes.
  'grpc.service_config_disable_resolution': 1,
  // If a name resolves to several addresses, shuffle them so that a new connection may reach
  // another.
  'grpc.service_config':
    '{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}],"methodConfig":[]}',
};

/** The environment variables in which grpc-js looks for a proxy, in order. */
const proxyVariables = ['grpc_proxy', 'https_proxy', 'http_proxy'];

export class Dialer implements ChannelSource {
  /**
   * A hint for connection errors if a proxy variable is set. It omits the proxy's URL, which may
   * contain a password.
   */
  readonly proxyNote: string | undefined;
  readonly #grpc: GrpcPackage;
  readonly #target: Target;
  readonly #credentials: ChannelCredentials;
  readonly #options: ChannelOptions;
  readonly #proxyUrl: string | undefined;

  /** Throws `RAFT_INVALID_OPTION` if the credentials are unusable. */
  constructor(grpc: GrpcPackage, address: string, options: Omit<Target, 'address'>) {
    const { credentials: given, httpProxy, responseBytesMax } = options;
    // grpc-js sends the host as the TLS server name (SNI), where newer Node.js versions reject an
    // IP address. Send a dummy name instead; `tlsOf` still checks the certificate against the host.
    const host = address.replace(/^\[|\]?:\d+$/g, '');
    const isIp = process.getBuiltinModule('node:net').isIP(host) > 0;
    const name = given && isIp ? { 'grpc.ssl_target_name_override': 'etcd.invalid' } : {};
    this.#grpc = grpc;
    this.#target = { address, credentials: given, httpProxy, responseBytesMax };
    this.#credentials = given ? tlsOf(grpc, host, given) : grpc.credentials.createInsecure();
    this.#options = {
      ...channelOptions,
      ...name,
      'grpc.enable_http_proxy': Number(httpProxy),
      'grpc.max_receive_message_length': responseBytesMax ?? -1,
    };
    const variable = proxyVariables.find((one) => process.env[one]);
    this.#proxyUrl = httpProxy && variable ? process.env[variable] : undefined;
    const use = httpProxy
      ? 'is used unless no_proxy lists the host'
      : "is ignored unless 'httpProxy' is true";
    this.proxyNote = variable && `The proxy in the environment variable ${variable} ${use}.`;
  }

  /** Opens a connection that moves to a worker thread if a test installs fake timers. */
  dial(): GrpcChannel {
    return new SwitchingChannel(this.dialInThisThread(), this.#target);
  }

  readDate(signal: AbortSignal): Promise<number> {
    return readHttpDate(this.#target, this.#proxyUrl, signal);
  }

  /** Opens a connection that always stays in this thread. */
  dialInThisThread(): LocalChannel {
    const { address } = this.#target;
    return new LocalChannel(new this.#grpc.Client(address, this.#credentials, this.#options));
  }
}

function tlsOf(grpc: GrpcPackage, host: string, given: Certificates): ChannelCredentials {
  const { checkServerIdentity } = process.getBuiltinModule('node:tls');
  try {
    return grpc.credentials.createSsl(given.rootCertificate, given.privateKey, given.certChain, {
      checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
    });
  } catch (cause) {
    const message =
      `The TLS 'credentials' cannot be used (${cause}). Check that 'privateKey' is the key of the ` +
      "certificate in 'certChain'.";
    throw optionError('credentials', message, cause);
  }
}
