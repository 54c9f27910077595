import type { Http2Server, ServerHttp2Session, Settings } from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import { FLOW_CONTROL_WINDOW_BYTES } from '../limits.ts';
import { endWhenSilent } from './socket-silence.ts';

/** Private members of grpc-js's Server, without a public equivalent. */
interface ServerInternals {
  commonServerOptions?: { settings?: Settings };
  http2Servers?: Map<Http2Server, unknown>;
}

/**
 * Raises the HTTP/2 receive window of each stream of a server. grpc-js 1.14 has
 * `grpc-node.flow_control_window` for clients only. With the default of 64 KiB, an upload waits for
 * a window update after every 64 KiB and has less than half of the throughput (measured).
 *
 * A frame may fill the window. That helps other gRPC clients: Node.js always sends 16 KiB.
 *
 * Returns false if grpc-js has changed inside. Then the default windows stay, and uploads are
 * slower.
 */
export function raiseStreamWindow(server: Server): boolean {
  const options = (server as unknown as ServerInternals).commonServerOptions;
  if (options === undefined) return false;
  const bytes = FLOW_CONTROL_WINDOW_BYTES;
  options.settings = { ...options.settings, initialWindowSize: bytes, maxFrameSize: bytes };
  return true;
}

/** Raises the receive window of each connection. Call it after the port is bound. */
export function raiseConnectionWindow(server: Server): boolean {
  const servers = (server as unknown as ServerInternals).http2Servers;
  if (!(servers instanceof Map)) return false;
  for (const http2Server of servers.keys()) {
    http2Server.on('connection', endWhenSilent);
    http2Server.on('session', (session: ServerHttp2Session) => {
      session.setLocalWindowSize(FLOW_CONTROL_WINDOW_BYTES);
    });
  }
  return true;
}
