import { keepAlive } from '../io/os/keep-alive.ts';
import { main } from './program.ts';

// A reader may close the pipe early, as in `ringfs status | head -1`.
process.stdout.on('error', () => {});
process.stderr.on('error', () => {});

const release = keepAlive();
void main(process.argv.slice(2)).then((status) => {
  release();
  // grpc-js cannot abort a connection attempt. To a dead machine, one would keep this process alive
  // for two minutes, hence exit(). The empty write waits until a full pipe has taken all output.
  process.stdout.write('', () => process.exit(status));
});
