import { X509Certificate } from 'node:crypto';
import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';

export interface PeerConnection {
  readonly host: string;
  /** Undefined during the handshake. */
  readonly certificate: X509Certificate | undefined;
  close(): void;
}

const remoteOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`;

/**
 * Returns a function that lists the open connections of `servers`. It has unfinished handshakes
 * too, because those go on with the keys of their start.
 */
export function trackConnections(servers: readonly Http2Server[]): () => PeerConnection[] {
  const open = new Map<string, { readonly socket: Socket; secured?: TLSSocket }>();
  for (const server of servers) {
    server.on('connection', (socket: Socket) => {
      const remote = remoteOf(socket);
      open.set(remote, { socket });
      socket.once('close', () => open.get(remote)?.socket === socket && open.delete(remote));
    });
    server.on('secureConnection', (secured: TLSSocket) => {
      const known = open.get(remoteOf(secured));
      if (known !== undefined) known.secured = secured;
    });
  }
  return () =>
    [...open.values()].map(({ socket, secured }) => {
      // A socket that is closing has no certificate any more.
      const der: Buffer | undefined = secured?.getPeerCertificate()?.raw;
      return {
        host: socket.remoteAddress ?? '',
        certificate: der && new X509Certificate(der),
        close: () => void (secured ?? socket).destroy(),
      };
    });
}
