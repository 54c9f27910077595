import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import * as z from 'zod';
import { ifReadable } from '../../io/os/if-readable.ts';
import { listenPrivately } from '../../io/os/unix-socket.ts';
import type { Logger } from '../../ports/logger.ts';
import type { SocketServer } from '../processes/serving.ts';
import { asVolumeError, invalid } from '../volume-error.ts';
import type { DockerCalls, DockerRequest } from './docker-volumes.ts';

/** A request has a name and a few options. */
const BODY_LENGTH_MAX = 65_536;
const BODY = z
  .object({ Name: z.string().optional(), Opts: z.record(z.string(), z.string()).nullish() })
  .nullable();

async function readRequest(request: IncomingMessage): Promise<DockerRequest> {
  let text = '';
  for await (const piece of request.setEncoding('utf8')) if (text.length <= BODY_LENGTH_MAX) text += piece;
  const { success, data } = BODY.safeParse(ifReadable((): unknown => JSON.parse(text.trim() || 'null')));
  if (!success || text.length > BODY_LENGTH_MAX) throw invalid('this is no request of Docker');
  return { name: data?.Name ?? '', options: data?.Opts ?? {} };
}

function send(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, {
    'content-type': 'application/vnd.docker.plugins.v1+json',
    connection: 'close',
  });
  response.end(JSON.stringify(body));
}

/** Serves a Docker engine on a Unix socket. */
export function pluginServer(calls: DockerCalls, logger: Logger): SocketServer {
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { url = '' } = request;
    const call = calls.get(url);
    if (call === undefined) return send(response, 404, { Err: `${url} is no call of a volume plugin` });
    try {
      send(response, 200, await call(await readRequest(request)));
    } catch (thrown) {
      const { code, message } = asVolumeError(thrown);
      if (code !== 'NOT_FOUND') logger.warn({ call: url }, message);
      // Docker takes every error of Get for "no such volume", and would make a local volume of that
      // name. Only a broken connection tells it that the plugin does not know.
      if (url === '/VolumeDriver.Get' && code !== 'NOT_FOUND') response.destroy();
      else send(response, 500, { Err: message });
    }
  };
  const server = createServer((request, response) => void answer(request, response));
  return {
    listen: (file) => listenPrivately(file, () => once(server.listen(file), 'listening')),
    close: () => server.close().closeAllConnections(),
  };
}
