import type { Http2Server } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import type { Audit } from '../../ports/audit.ts';

/** The peer went away. A port that is only probed ends like this. */
const GONE = 'ECONNRESET';

const reasonOf = (code: string): string =>
  code === 'CERT_NOT_YET_VALID' || code === 'CERT_HAS_EXPIRED'
    ? `the certificate is not valid at this time; compare the clocks of the two machines: ${code}`
    : `no certificate of this cluster: ${code}`;

/** Notes connections that are refused because the peer has no certificate of this cluster. */
export function noteFailedHandshakes(servers: Iterable<Http2Server>, audit: Audit): void {
  for (const server of servers) {
    server.on('tlsClientError', (error: NodeJS.ErrnoException, socket: TLSSocket) => {
      // Node's types lack null, which stands for a certificate without faults.
      const fault = socket.authorizationError as Error | string | null | undefined;
      if (error.code === GONE && !fault) return;
      const reason = reasonOf(String(fault ?? error.code));
      const from = `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`;
      audit.note({ action: 'connect', outcome: 'refused', reason, who: undefined, from });
    });
  }
}
