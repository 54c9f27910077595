/** Formats of the names and addresses of servers. */

const ADDRESS = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9_]([A-Za-z0-9._-]{0,252}[A-Za-z0-9_.])?):(\d{1,5})$/;
const LOOPBACK = /^(localhost|127(\.\d{1,3}){3}|\[::1\]|::1)(:\d+)?$/i;
const SERVER_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/** `host:port` or `[v6]:port`, as gRPC accepts it. */
export function isAddress(text: string): boolean {
  const port = Number(ADDRESS.exec(text)?.[3]);
  return port >= 1 && port <= 65_535;
}

/** Whether only this machine can connect to a host, given with or without its port. */
export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address);
}

/** An address to listen on, at which no other machine can reach a server. */
export function isWildcard(address: string): boolean {
  return /^(0\.0\.0\.0|\[[0:]+\]):\d+$/.test(address);
}

/** The name of a server, which is also the name of its block node. */
export function isServerId(text: string): boolean {
  return SERVER_ID.test(text);
}
