import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import {
  type NodeIncomingMessageLike,
  type NodeMcpRequestHandler,
  toNodeHandler,
} from '@modelcontextprotocol/node';
import type { McpServer } from '@modelcontextprotocol/server';
import { isLoopback } from '../../base/address.ts';
import { splitAddress } from '../../io/http/split-address.ts';
import { AuditLog } from '../../io/log/audit-log.ts';
import { SocketOwners } from '../../io/tcp/socket-owners.ts';
import { UserGate } from '../../io/tcp/user-gate.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { mcpOverHttp } from '../../protocols/mcp/mcp-http.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { listenReason } from '../listen-on.ts';
import { type CertificateFiles, HttpCertificate } from './http-certificate.ts';
import type { LocalUsers } from './local-users.ts';
import { sameSecret } from './same-secret.ts';

const PATH = '/mcp';
/** Each holds at most one request of 4 MiB, the limit of the SDK. */
const CONNECTIONS_MAX = 64;
/** Time in which a request must arrive. */
const REQUEST_TIMEOUT_MS = 30_000;

interface Refusal {
  readonly status: number;
  readonly reason: string;
}

interface McpListenerComponents {
  readonly logger: Logger;
  readonly timers: Timers;
  readonly newServer: () => McpServer;
}

export interface McpListenerOptions {
  readonly address: string;
  readonly token: string | undefined;
  /** Who is served without a token. */
  readonly localUsers: LocalUsers;
  /** Undefined: no TLS. */
  readonly certificate: CertificateFiles | undefined;
}

/**
 * Serves MCP over streamable HTTP at /mcp. Each request stands alone, so clients leave nothing
 * behind. Without a token, only programs of some users of this machine are served. Browsers are
 * kept out, because a foreign web page could ask them to send requests. Throws CliError.
 */
export async function listenForMcp(
  components: McpListenerComponents,
  { address, token, localUsers, certificate }: McpListenerOptions,
): Promise<Server> {
  const { logger, newServer } = components;
  const { host, port } = splitAddress(address);
  if (token === undefined && !isLoopback(host)) {
    throw usageError(
      `without a token, ${address} would give the files to everybody in the network`,
      'listen on 127.0.0.1, or name a file with a token: --token-file FILE',
    );
  }
  const audit = new AuditLog(components);
  const gate =
    token === undefined && localUsers !== 'all'
      ? new UserGate(
          { owners: new SocketOwners(), audit },
          { uids: localUsers, protocol: 'mcp', login: '--token-file' },
        )
      : undefined;
  const onerror = (error: unknown): void => logger.warn({ err: error }, 'an MCP request failed');
  const answer = toNodeHandler({ fetch: mcpOverHttp(newServer) }, { onerror });
  const server = serverFor(components, certificate, (request, response) => {
    serve(answer, request, response, { token, gate }).catch((error: unknown) => {
      onerror(error);
      if (response.headersSent) response.destroy();
      else refuse(response, { status: 500, reason: 'the request failed; see the log of ringfs mcp' });
    });
  });
  server.once('close', () => audit.close());
  server.maxConnections = CONNECTIONS_MAX;
  server.requestTimeout = REQUEST_TIMEOUT_MS;
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error) =>
      reject(new CliError(`cannot listen on ${address}: ${listenReason(error)}`, 'choose another --listen')),
    );
    server.listen({ host, port }, resolve);
  });
  return server;
}

/** Throws CliError. */
function serverFor(
  { logger, timers }: McpListenerComponents,
  files: CertificateFiles | undefined,
  onRequest: RequestListener,
): Server {
  if (files === undefined) return createServer(onRequest);
  const certificate = new HttpCertificate(files);
  const server = createHttpsServer(
    { ...certificate.current, handshakeTimeout: REQUEST_TIMEOUT_MS },
    onRequest,
  );
  server.once('listening', () => certificate.watch(timers, logger, (next) => server.setSecureContext(next)));
  return server.once('close', () => certificate.close());
}

async function serve(
  answer: NodeMcpRequestHandler,
  request: IncomingMessage,
  response: ServerResponse,
  { token, gate }: { readonly token: string | undefined; readonly gate: UserGate | undefined },
): Promise<void> {
  const reason = await gate?.refusalOf(request.socket);
  const refusal = reason === undefined ? refusalOf(request, token) : { status: 403, reason };
  if (refusal !== undefined) return refuse(response, refusal);
  // The types of the SDK are not made for exactOptionalPropertyTypes.
  await answer(request as NodeIncomingMessageLike, response);
}

function refusalOf(
  { url, method, headers }: IncomingMessage,
  token: string | undefined,
): Refusal | undefined {
  if (url?.split('?')[0] !== PATH) return { status: 404, reason: `MCP is at ${PATH}` };
  if (token !== undefined) {
    const given = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1] ?? '';
    if (!sameSecret(given, token)) {
      return { status: 401, reason: 'send the token as: Authorization: Bearer TOKEN' };
    }
  } else if (!isLocal(headers)) {
    return { status: 403, reason: 'only programs of this machine are served without a token' };
  }
  return method === 'POST' ? undefined : { status: 405, reason: 'only POST is supported' };
}

/** A foreign page can point its own host name here, or send a request with its origin. */
function isLocal({ host = '', origin }: IncomingMessage['headers']): boolean {
  const named = host.replace(/:\d+$/, '');
  if (!isLoopback(named)) return false;
  return origin === undefined || (URL.canParse(origin) && isLoopback(new URL(origin).hostname));
}

function refuse(response: ServerResponse, { status, reason }: Refusal): void {
  const headers = {
    'content-type': 'application/json',
    connection: 'close',
    ...(status === 401 ? { 'www-authenticate': 'Bearer' } : {}),
    ...(status === 405 ? { allow: 'POST' } : {}),
  };
  const error = { code: -32_000, message: reason };
  response.writeHead(status, headers).end(JSON.stringify({ jsonrpc: '2.0', error, id: null }));
}
