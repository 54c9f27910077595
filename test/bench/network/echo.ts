/** The far end for `measureLink`: `echo.js HOST ECHO_PORT SINK_PORT`. */
import { createServer } from 'node:net';

const [, , host, echoPort, sinkPort] = process.argv;
createServer({ noDelay: true }, (socket) => socket.pipe(socket)).listen(Number(echoPort), host);
createServer((socket) => socket.resume()).listen(Number(sinkPort), host);
