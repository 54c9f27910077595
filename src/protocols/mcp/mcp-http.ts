import {
  createMcpHandler,
  isLegacyRequest,
  type McpServer,
  WebStandardStreamableHTTPServerTransport,
} from '@modelcontextprotocol/server';

/** Answers one HTTP request of any revision of the protocol. Each request stands alone. */
export function mcpOverHttp(newServer: () => McpServer): (request: Request) => Promise<Response> {
  const current = createMcpHandler(newServer, { legacy: 'reject' });
  return async (request) => {
    if (!(await isLegacyRequest(request))) return await current.fetch(request);
    // The SDK would answer the revisions up to 2025 with an event stream. Scripts expect JSON.
    const server = newServer();
    const transport = new WebStandardStreamableHTTPServerTransport({ enableJsonResponse: true });
    request.signal.addEventListener('abort', () => void server.close());
    await server.connect(transport);
    return await transport.handleRequest(request).finally(() => server.close());
  };
}
