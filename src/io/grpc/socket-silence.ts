import type { Socket } from 'node:net';
import { CONNECTION_SILENCE_MS } from '../limits.ts';

const CHECK_INTERVAL_MS = 500;

/** One timer serves all connections, so that each does not wake the process by itself. */
const watched = new Map<Socket, { heardBytes: number; quietChecks: number }>();
let timer: NodeJS.Timeout | undefined;

function checkAll(): void {
  for (const [socket, state] of watched) {
    if (socket.bytesRead !== state.heardBytes) {
      state.heardBytes = socket.bytesRead;
      state.quietChecks = 0;
    } else if (++state.quietChecks * CHECK_INTERVAL_MS >= CONNECTION_SILENCE_MS) socket.destroy();
  }
}

/**
 * Ends a connection if its peer has sent no byte for CONNECTION_SILENCE_MS. A living peer answers
 * the HTTP/2 pings of this side, and sends window updates while it reads a large message. On a slow
 * link, the answer to one ping can wait behind data for longer.
 *
 * Silence is counted in checks, not taken from a clock. So a stall of this process does not count
 * as silence.
 */
export function endWhenSilent(socket: Socket): void {
  if (watched.size === 0) timer = setInterval(checkAll, CHECK_INTERVAL_MS).unref();
  // The first check may come at once, so it does not count.
  watched.set(socket, { heardBytes: socket.bytesRead, quietChecks: -1 });
  socket.once('close', () => {
    watched.delete(socket);
    if (watched.size === 0) clearInterval(timer);
  });
}
