import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';
import { CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX } from '../limits.ts';

export interface ConnectionLimits {
  readonly all: number;
  readonly perAddress: number;
}

const LIMITS: ConnectionLimits = { all: CONNECTIONS_MAX, perAddress: CONNECTIONS_PER_ADDRESS_MAX };

/**
 * Closes connections beyond the limits at once, because each may hold unfinished messages in
 * memory.
 */
export function limitConnections(servers: readonly Http2Server[], limits = LIMITS): void {
  const byAddress = new Map<string, number>();
  for (const http2Server of servers) {
    http2Server.maxConnections = limits.all;
    http2Server.on('connection', (socket: Socket) => {
      const address = socket.remoteAddress ?? '';
      const count = (byAddress.get(address) ?? 0) + 1;
      byAddress.set(address, count);
      socket.once('close', () => {
        const left = (byAddress.get(address) ?? 1) - 1;
        if (left === 0) byAddress.delete(address);
        else byAddress.set(address, left);
      });
      if (count > limits.perAddress) socket.destroy();
    });
  }
}
