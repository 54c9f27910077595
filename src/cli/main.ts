import { fstatSync, writeFileSync } from 'node:fs';
import { keepAlive } from '../io/os/keep-alive.ts';
import { warn } from '../text/terminal-text.ts';
import { main, OUTPUT_CLOSED } from './program.ts';

const { stdout, stderr } = process;

// A reader may close the pipe early, as in `ringfs status | head -1`.
stdout.on('error', () => {});
stderr.on('error', () => {});

/** The first write to the file of standard output that failed. */
let outputError: Error | undefined;

// A disk that becomes full takes a part of a write, which the stream of Node.js does not notice.
if (!stdout.isTTY && isFileOrDevice(stdout.fd)) {
  stdout._write = (data: Uint8Array, _encoding, done): void => {
    try {
      writeFileSync(stdout.fd, data);
    } catch (error) {
      outputError ??= error as Error;
      done(outputError);
      return;
    }
    done();
  };
}

function isFileOrDevice(fd: number): boolean {
  const found = fstatSync(fd);
  return found.isFile() || found.isCharacterDevice();
}

/** The exit status of a command that has returned `status`. */
function withOutputError(status: number): number {
  if (outputError === undefined) return status;
  warn(`the output is incomplete: ${outputError.message}`);
  return status === 0 || status === OUTPUT_CLOSED ? 1 : status;
}

const release = keepAlive();
void main(process.argv.slice(2)).then((returned) => {
  release();
  const status = withOutputError(returned);
  // grpc-js cannot abort a connection attempt. To a dead machine, one would keep this process alive
  // for two minutes, hence exit(). An empty write waits until a full pipe has taken all output.
  stdout.write('', () => stderr.write('', () => process.exit(status)));
});
