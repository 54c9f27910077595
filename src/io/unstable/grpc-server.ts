import type { Http2Server, ServerHttp2Session, Settings } from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import { FLOW_CONTROL_WINDOW_BYTES } from '../limits.ts';
import { isEnabled } from './switches.ts';

/** Private members of the Server of grpc-js. */
interface ServerInternals {
  commonServerOptions?: { settings?: Settings };
  http2Servers?: Map<Http2Server, unknown>;
}

function listenersOf(server: object): Http2Server[] {
  const servers = (server as ServerInternals).http2Servers;
  return servers instanceof Map ? [...servers.keys()] : [];
}

/** The servers behind the bound ports of `server`, for their sockets. Empty if they are hidden. */
export const http2ServersOf = (server: Server): readonly Http2Server[] =>
  isEnabled('grpc-sockets') ? listenersOf(server) : [];

/**
 * Raises the HTTP/2 receive window of each stream. Call it before the port is bound. grpc-js has
 * `grpc-node.flow_control_window` for clients only. With the default window, an upload waits for a
 * round trip after every 64 KiB.
 *
 * A frame may fill the window. That helps other gRPC clients: Node.js always sends 16 KiB.
 */
export function raiseStreamWindow(server: Server): void {
  if (!isEnabled('grpc-window')) return;
  const options = (server as unknown as ServerInternals).commonServerOptions;
  if (options === undefined) return;
  const bytes = FLOW_CONTROL_WINDOW_BYTES;
  options.settings = { ...options.settings, initialWindowSize: bytes, maxFrameSize: bytes };
}

/** Raises the receive window of each connection. Call it after the port is bound. */
export function raiseConnectionWindow(server: Server): void {
  if (!isEnabled('grpc-window')) return;
  for (const listener of listenersOf(server)) {
    listener.on('session', (session: ServerHttp2Session) => {
      session.setLocalWindowSize(FLOW_CONTROL_WINDOW_BYTES);
    });
  }
}
