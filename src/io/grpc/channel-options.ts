import { type ChannelOptions, logVerbosity, setLogVerbosity } from '@grpc/grpc-js';
import {
  CONNECTION_PING_INTERVAL_MS,
  CONNECTION_SILENCE_MS,
  FLOW_CONTROL_WINDOW_BYTES,
  MESSAGE_BYTES_MAX,
  SESSION_MEMORY_MIB_MAX,
  STREAMS_PER_CONNECTION_MAX,
} from '../limits.ts';
import { isEnabled } from '../unstable/switches.ts';

// grpc-js would also print errors to standard error, past the log.
if (process.env['GRPC_VERBOSITY'] === undefined) setLogVerbosity(logVerbosity.NONE);

const CHANNEL_OPTIONS: ChannelOptions = {
  'grpc.max_receive_message_length': MESSAGE_BYTES_MAX,
  'grpc.max_send_message_length': MESSAGE_BYTES_MAX,
  'grpc-node.flow_control_window': FLOW_CONTROL_WINDOW_BYTES,
  'grpc-node.max_session_memory': Number.MAX_SAFE_INTEGER,
  // The answers to HTTP/2 pings show that an idle peer lives.
  'grpc.keepalive_time_ms': CONNECTION_PING_INTERVAL_MS,
  'grpc.keepalive_permit_without_calls': 1,
  // Otherwise grpc-js asks DNS for TXT records of each name, also of the one that a server binds.
  'grpc.service_config_disable_resolution': 1,
};

/** On a slow link, the answer to a ping can wait behind data for a long time. */
const PING_TIMEOUT_MS = 60_000;

/** `endWhenSilent` notices a dead peer early. Without the sockets, only the pings can do that. */
export const pingTimeout = (): ChannelOptions => ({
  'grpc.keepalive_timeout_ms': isEnabled('grpc-sockets') ? PING_TIMEOUT_MS : CONNECTION_SILENCE_MS,
});

export const SERVER_OPTIONS: ChannelOptions = {
  ...CHANNEL_OPTIONS,
  'grpc.max_concurrent_streams': STREAMS_PER_CONNECTION_MAX,
  // In megabytes, like `maxSessionMemory` of node:http2.
  'grpc-node.max_session_memory': SESSION_MEMORY_MIB_MAX,
};

/** Each connection of a client has its own socket, and the caller reconnects. */
export const CLIENT_OPTIONS: ChannelOptions = {
  ...CHANNEL_OPTIONS,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc.enable_http_proxy': 0,
  // Certificates name no hosts, and an IP address is not allowed as a server name.
  'grpc.ssl_target_name_override': 'ringfs',
};
