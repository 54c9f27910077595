import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { ChannelCredentials } from '@grpc/grpc-js';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { channelCredentials } from '../grpc/credentials.ts';
import { isEnabled } from './switches.ts';

export interface SocketHooks {
  readonly onSocket: (socket: Socket) => void;
  /** This side has accepted the certificate of the server. */
  readonly onSecured: (socket: TLSSocket) => void;
}

/** grpc-js would wait for ever if this side closes a socket during its TLS handshake. */
const closing = (socket: Socket): Promise<never> =>
  new Promise((_resolve, reject) => {
    // An error of the handshake says more, and so comes first.
    socket.once('close', () => setImmediate(reject, new Error('Socket closed')));
  });

/**
 * Credentials that report each socket, through an internal method that grpc-js calls for it. Each
 * connection uses the keys of its time. Undefined if the sockets stay hidden.
 */
export function watchedCredentials(
  { onSocket, onSecured }: SocketHooks,
  keys: TlsKeys | undefined,
): ChannelCredentials | undefined {
  if (!isEnabled('grpc-sockets')) return undefined;
  const credentials = channelCredentials(keys);
  if (typeof credentials._createSecureConnector !== 'function') return undefined;
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...args) => {
    const connector = create(...args);
    return {
      connect: async (socket) => {
        onSocket(socket);
        const handshake = channelCredentials(keys)
          ._createSecureConnector(...args)
          .connect(socket);
        const result = await Promise.race([handshake, closing(socket)]);
        if (result.socket instanceof TLSSocket) onSecured(result.socket);
        return result;
      },
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  };
  return credentials;
}
