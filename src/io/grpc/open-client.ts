import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { Client } from '@grpc/grpc-js';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { processKeys } from '../tls/process-keys.ts';
import { watchedCredentials } from '../unstable/grpc-client.ts';
import { CLIENT_OPTIONS, pingTimeout } from './channel-options.ts';
import { type CallStatus, connectionProblem } from './connection-problem.ts';
import { followingCredentials } from './credentials.ts';
import type { Traffic } from './pending-calls.ts';
import { endWhenSilent } from './socket-silence.ts';

/**
 * grpc-js may begin its next attempt before it reports the failure of the last one. So what that
 * one has seen counts for this long. An older certificate says nothing of the server's clock.
 */
const FAILED_ATTEMPT_MS_MAX = 60_000;

export interface OpenClient {
  readonly client: Client;
  readonly traffic: () => Traffic;
  /** Whether the kernel of the server has accepted a connection that is still open. */
  readonly isAccepted: () => boolean;
  /** Why a call has failed with `error`, in a few words. */
  problem(error: CallStatus): Promise<string>;
  /** Closes the client and all of its sockets. */
  destroy(): void;
}

/**
 * A client of one server, which can destroy its sockets. If a peer accepts a connection and then
 * stays silent, as a stopped process does, grpc-js leaves the socket open when the client is
 * closed. Each attempt would leave one more. grpc-js passes each socket through the credentials, so
 * these note it here.
 */
export function openClient(target: string, keys: TlsKeys | undefined = processKeys()): OpenClient {
  const sockets = new Set<Socket>();
  let destroyed = false;
  let reached: string | undefined;
  let serverValidFromMs: number | undefined;
  let securedMs = 0;
  const onSocket = (socket: Socket): void => {
    const { remoteAddress, remotePort } = socket;
    reached = remoteAddress && `[${remoteAddress}]:${remotePort}`;
    if (performance.now() - securedMs > FAILED_ATTEMPT_MS_MAX) serverValidFromMs = undefined;
    if (destroyed) socket.destroy();
    sockets.add(socket);
    endWhenSilent(socket);
    socket.once('close', () => sockets.delete(socket));
  };
  const onSecured = (socket: TLSSocket): void => {
    securedMs = performance.now();
    // A socket that is closed already has no certificate any more.
    const validFromMs = Date.parse(socket.getPeerX509Certificate()?.validFrom ?? '');
    serverValidFromMs = Number.isNaN(validFromMs) ? undefined : validFromMs;
  };
  const credentials = watchedCredentials({ onSocket, onSecured }, keys) ?? followingCredentials(keys);
  const client = new Client(target, credentials, { ...CLIENT_OPTIONS, ...pingTimeout() });
  return {
    client,
    problem: (error) => connectionProblem(error, { keys, reached, serverValidFromMs }),
    traffic: () => {
      let sentBytes = 0;
      let receivedBytes = 0;
      for (const socket of sockets) {
        sentBytes += socket.bytesWritten;
        receivedBytes += socket.bytesRead;
      }
      return { sentBytes, receivedBytes };
    },
    isAccepted: () => sockets.size > 0,
    destroy: () => {
      destroyed = true;
      client.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
