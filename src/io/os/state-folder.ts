import { homedir } from 'node:os';
import path from 'node:path';

/** Where the mounts of an ordinary user keep their logs and their unsent changes. */
export function userStateFolder(): string {
  return path.join(homedir(), '.local', 'state', 'ringfs');
}
